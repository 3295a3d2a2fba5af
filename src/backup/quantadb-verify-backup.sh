#!/usr/bin/env bash
#
# quantadb-verify-backup [NAME]
#	Restores the newest backup as a test, for "quantadb-backup verify"; see docs/operate/verify-backups.md.
#
# shellcheck source=src/backup/quantadb-backup.sh
. "$(dirname "$(realpath "$0")")/quantadb-backup" || exit

megabytes() { echo $((($(stat -f -c "$2 * %S" "$1")) >> 20)); }	# directory; %a for free space, or %b for the size

# Prints the megabytes of memory that a copy can take.  A control group's usage includes its cache, so it says nothing.
spare_memory() {
	local group amount divisor
	group=$(sed -n 's/^0:://p' /proc/self/cgroup)
	{
		sed -n 's/^MemAvailable: *\([0-9]*\).*/\1 2048/p' /proc/meminfo
		sed 's/$/ 4194304/' /sys/fs/cgroup/{memory.max,"$group"/memory.max,memory/memory.limit_in_bytes} 2>/dev/null || true
	} | while read -r amount divisor; do [ "$amount" = max ] || echo $((amount / divisor)); done | sort -n | sed -n 1p
}

# Sets reserve, the megabytes that must stay free, and room, those that the copy can take.
measure_room() {
	local free memory
	free=$(megabytes "$verify_directory" %a)
	reserve=$(($(megabytes "$verify_directory" %b) / 10))
	reserve=${QUANTADB_VERIFY_RESERVE_MB:-$((reserve < 256 ? 256 : reserve > 4096 ? 4096 : reserve))}
	[[ $reserve =~ ^[1-9][0-9]{0,8}$ ]] || die "QUANTADB_VERIFY_RESERVE_MB must be a positive number"
	if is_in_memory "$verify_directory"; then
		memory=$(spare_memory)
		[ $((free - memory)) -le "$reserve" ] || reserve=$((free - memory))
	fi
	room=$((free > reserve ? free - reserve : 0))
}

# Nothing tells in advance how much replay adds to the backup, or how much the member writes meanwhile.
guard_room() {
	while [ "$(megabytes "$verify_directory" %a)" -ge "$reserve" ]; do sleep 0.1; kill -0 $$; done
	kill -USR1 $$
}

is_on_dm_crypt() {	# a block device's directory in /sys
	local below
	! grep -qs ^CRYPT- "$1/dm/uuid" || return 0
	for below in "$1"/slaves/*; do
		if [ -e "$below" ] && is_on_dm_crypt "$below"; then return 0; fi
	done
	return 1
}

# Recognizes fscrypt and dm-crypt.  Encryption below the operating system does not show.
is_encrypted() {	# directory
	local device
	device=$(stat -L -c %d "$1")
	[[ $(lsattr -d "$1/" 2>/dev/null) =~ ^[^\ ]*E ]] ||
		is_on_dm_crypt "/sys/dev/block/$((device >> 8 & 0xFFF)):$((device & 0xFF | device >> 12 & 0xFFF00))"
}

# A default must not put the rows of an encrypted member on a plain disk.
require_equal_protection() {	# directory for the copy
	if [[ -n $own_id && -z ${QUANTADB_VERIFY_PATH:-} ]] && is_encrypted "$PWD" && ! is_encrypted "$1"; then
		die "the data directory is encrypted, but \"$1\" is not; set QUANTADB_VERIFY_PATH"
	fi
}

# Removes what a killed verification has left.  The server inherits the lock.
claim_verify_directory() {
	local path lock
	path=$(print_verify_directory "${source%/*}")
	[[ $path == /* && -d ${path%/*}/ ]] || die "QUANTADB_VERIFY_PATH must be the absolute path of a directory"
	require_equal_protection "${path%/*}"
	mkdir -p "$path"
	if [ ! -O "$path" ] || [ -L "$path" ]; then die "\"$path\" is not a directory of this user"; fi
	exec {lock}<"$path"
	flock --nonblock "$lock" || die "another verification is using \"$path\""
	find "$path" -mindepth 1 -delete
	verify_directory=$path
}

# Restores as restore does, but writes nothing outside its own directory.
verify() {
	local subscriptions=disable target='' fsync=off wal_mb=32 reserve room
	unset QUANTADB_RESTORE_FROM PGBACKREST_TABLESPACE_MAP PGBACKREST_LINK_ALL PGBACKREST_LINK_MAP PGBACKREST_DB_INCLUDE PGBACKREST_DB_EXCLUDE
	find_server
	choose_backup
	[ -n "$verify_directory" ] || claim_verify_directory
	measure_room
	[ "$room" -gt $((backup_size * 11 / 10 >> 20)) ] ||
		die "backup $backup_name has $((backup_size >> 20)) MB, but \"$verify_directory\" has room for only $room MB; set QUANTADB_VERIFY_PATH"
	say "verifying in \"$verify_directory\", which has room for $room MB"
	trap 'die "stopped before the copy fills \"$verify_directory\"; set QUANTADB_VERIFY_PATH"' USR1
	guard_room &
	helper=$!
	use_directory "$verify_directory/data"
	export PGBACKREST_TABLESPACE_MAP_ALL=$verify_directory/tablespaces
	restore_reliable_backup
	if [ "$(control_value 'Data page checksum version')" != 0 ]; then
		interruptibly pg_checksums --check --pgdata="$directory" >&2 || die "backup $backup_name contains damaged pages"
	fi
	echo "verified backup $backup_name of ${repository#"$prefix"/}, and its WAL up to segment $last_wal$where"
}

# Nothing that was fetched from one store may stand in for a file of the next.
discard_copy() {
	kill "$helper"
	wait "$helper" || true
	helper='' directory=''
	find "$verify_directory" "$work" -mindepth 1 -delete
}

[[ $# -le 1 && ${1:-} != --standby ]] || usage
read_environment
prepare_pgbackrest
use_running_version
# A scheduled verification runs in a member's data directory, and must not vouch for another cluster's backup.
own_id=$(print_cluster_id .)
command=verify source=${1:-$QUANTADB_CLUSTER_NAME${own_id:+/$own_id}}
begin_work
where=
for number in "${chosen_stores[@]}"; do
	[ -z "$helper" ] || discard_copy
	use_store "$number"
	[ ${#chosen_stores[@]} = 1 ] || where=", in store $number"
	verify
done
outcome=0
