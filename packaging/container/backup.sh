#!/usr/bin/env bash
#
# quantadb-backup settings | restore DIR | list | pgbackrest ARGUMENT...
#	Backs up and restores a QuantaDB cluster with pgBackRest; see docs/backup.md.
#
# Each cluster has a repository of its own, PREFIX/CLUSTER_NAME/CLUSTER_ID.  A restored cluster gets
# a new ID, so it never writes into the archive that it came from.
#
# The server calls three more subcommands, in its data directory: backup, pgbackrest-archive and
# fetch.  pgBackRest insists that archive_command contains its name, which explains the second.
#
set -euo pipefail
umask 077

readonly stanza=db
readonly no_backup=3
readonly id_pattern='[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
readonly name_pattern='[A-Za-z0-9_][A-Za-z0-9_.-]*'

say() { echo "quantadb-backup: $*" >&2; }
die() { say "$@"; exit 1; }

# ---- configuration ----

read_environment() {
	local file=${QUANTADB_BACKUP_ENV:-/etc/quantadb/backup.env} variable
	# The image sets this variable.  "docker exec" does not inherit the name that the entrypoint exports.
	if [ -s "${QUANTADB_BACKUP_NAME_FILE:-}" ]; then
		QUANTADB_CLUSTER_NAME=$(<"$QUANTADB_BACKUP_NAME_FILE")
	elif [ -n "${QUANTADB_BACKUP_NAME_FILE:-}" ]; then
		QUANTADB_CLUSTER_NAME=${QUANTADB_CLUSTER_NAME:-quantadb}
	fi
	if [ -e "$file" ] || [ -n "${QUANTADB_BACKUP_ENV:-}" ]; then
		set -a
		# shellcheck source=/dev/null
		. "$file"
		set +a
	fi
	# Templates often leave variables empty, which pgBackRest rejects.
	for variable in "${!PGBACKREST_@}"; do
		[ -n "${!variable}" ] || unset "$variable"
	done
	[[ ${QUANTADB_BACKUP_PATH:-} == /* ]] || die "QUANTADB_BACKUP_PATH must be an absolute path"
	[[ ${QUANTADB_CLUSTER_NAME:-} =~ ^$name_pattern$ ]] ||
		die "QUANTADB_CLUSTER_NAME must consist of letters, digits, \"_\", \".\" and \"-\""
	[ -z "${PGBACKREST_REPO1_PATH:-}" ] || die "PGBACKREST_REPO1_PATH must not be set; use QUANTADB_BACKUP_PATH"
	if [ -n "${PGBACKREST_REPO1_CIPHER_PASS:-}" ] && [ "${PGBACKREST_REPO1_CIPHER_TYPE:-none}" = none ]; then
		die "PGBACKREST_REPO1_CIPHER_PASS is set, but backups are encrypted only with PGBACKREST_REPO1_CIPHER_TYPE=aes-256-cbc"
	fi
	prefix=${QUANTADB_BACKUP_PATH%/}
	full_days=${QUANTADB_BACKUP_FULL_DAYS:-7}
	[[ $full_days =~ ^(0|[1-9][0-9]{0,4})$ ]] || die "QUANTADB_BACKUP_FULL_DAYS must be a number of days"
}

# pgBackRest ignores the variable of an option that a command does not have, but not its argument.
prepare_pgbackrest() {
	scratch=${TMPDIR:-/tmp}/quantadb-backup-$EUID
	mkdir -p "$scratch"
	if [ ! -O "$scratch" ] || [ -L "$scratch" ]; then die "\"$scratch\" is not a directory of this user"; fi
	export PGBACKREST_LOG_LEVEL_FILE=${PGBACKREST_LOG_LEVEL_FILE:-off}
	export PGBACKREST_REPO1_RETENTION_FULL=${PGBACKREST_REPO1_RETENTION_FULL:-2}
	export PGBACKREST_COMPRESS_TYPE=${PGBACKREST_COMPRESS_TYPE:-lz4}
	export PGBACKREST_START_FAST=${PGBACKREST_START_FAST:-y}
	export PGBACKREST_REPO1_BUNDLE=${PGBACKREST_REPO1_BUNDLE:-y}
	# After a failover, the unfinished backup may still be written by the old primary.
	export PGBACKREST_RESUME=n
	# A restore empties this directory, and the default belongs to another user or is read-only.
	export PGBACKREST_SPOOL_PATH=$scratch/spool
	# Asynchronous archiving would bypass the server's check that WAL has reached a quorum.
	export PGBACKREST_ARCHIVE_ASYNC=n
}

is_file_system() { [[ ${PGBACKREST_REPO1_TYPE:-posix} =~ ^(posix|cifs)$ ]]; }

# pgBackRest would create a missing mount point, and take it for an empty repository.
require_prefix() {
	! is_file_system || [ -d "$prefix/" ] || die "directory \"$prefix\" (QUANTADB_BACKUP_PATH) does not exist"
}

backrest() { pgbackrest --no-config --repo1-path="$repository" --stanza=$stanza "$@"; }

# ---- on a member ----

# Points pgBackRest at the server in this directory, and at the repository of its cluster.
use_member() {	# data directory
	local id='' lock=()
	[ ! -e "$1/quantadb/identity" ] || id=$(sed -n 's/^cluster=//p' "$1/quantadb/identity")
	[[ $id =~ ^$id_pattern$ ]] || die "the server in \"$1\" is not a cluster member, so it has no archive yet"
	require_prefix
	repository=$prefix/$QUANTADB_CLUSTER_NAME/$id
	if [ -z "${POSTGRES_USER:-}" ] && [ -n "${POSTGRES_USER_FILE:-}" ]; then POSTGRES_USER=$(<"$POSTGRES_USER_FILE"); fi
	PGBACKREST_PG1_PATH=$(cd "$1" && pwd -P)
	export PGBACKREST_PG1_PATH PGBACKREST_PG1_USER=${POSTGRES_USER:-postgres}
	# Servers that share a machine must not share locks.
	PGBACKREST_LOCK_PATH=$scratch/$(stat -c %d-%i "$1/")
	export PGBACKREST_LOCK_PATH
	mkdir -p "$PGBACKREST_LOCK_PATH"
	[ ! -e "$1/postmaster.pid" ] || mapfile -t lock <"$1/postmaster.pid"
	[ -z "${lock[3]:-}" ] || export PGBACKREST_PG1_PORT=${lock[3]}
	[ -z "${lock[4]:-}" ] || export PGBACKREST_PG1_SOCKET_PATH=${lock[4]}
}

# The archiver and the first backup both try this, and pgBackRest would fail one of them.
create_stanza() {
	flock "$PGBACKREST_LOCK_PATH/stanza" pgbackrest --no-config --repo1-path="$repository" --stanza=$stanza stanza-create
}

# The host of a witness or router member has a database of its own, which is not the cluster's.  It
# can have the same settings as the members, because its role is known only after it has started.
hosts_only_a_guest() { [ -d quantadb_witness ] && [ ! -e quantadb/identity ]; }

archive() {	# path of the file
	local output status=0
	output=$(backrest archive-push "$1" 2>&1) || status=$?
	if [ $status != 0 ] && [[ $output == *FileMissingError*archive.info* ]]; then
		create_stanza
		backrest archive-push "$1"
		return
	fi
	[ -z "$output" ] || echo "$output" >&2
	return $status
}

backup() {
	local last_full type=incr path exclude=()
	last_full=$(backrest --output=json info | jq '[.[].backup[] | select(.type == "full") | .timestamp.start] | max // 0')
	[ "$last_full" != 0 ] || create_stanza
	[ $(($(date +%s) - last_full)) -lt $((full_days * 86400)) ] || type=full
	# These hold the member's identity and private keys, which a restored server must not have.
	for path in quantadb quantadb.* quantadb_*; do
		[ ! -e "$path" ] || exclude+=("--exclude=$path")
	done
	backrest --type=$type "${exclude[@]}" backup
}

print_settings() {
	local interval=${QUANTADB_BACKUP_INTERVAL:-1d} timeout=${QUANTADB_ARCHIVE_TIMEOUT:-60s} time='^[0-9]+ ?(s|min|h|d)?$'
	[[ $interval =~ $time ]] || die "QUANTADB_BACKUP_INTERVAL must be a time such as 30min, 6h or 1d"
	[[ $timeout =~ $time ]] || die "QUANTADB_ARCHIVE_TIMEOUT must be a time such as 60s or 5min"
	cat <<-END
		archive_mode = on
		archive_command = '$self pgbackrest-archive %p'
		archive_timeout = '$timeout'
		quantadb.backup_command = '$self backup'
		quantadb.backup_interval = '$interval'
	END
}

# ---- reading the store ----

# Runs a command so that a signal is handled at once, and not only when the command has ended.
interruptibly() {
	local status=0
	"$@" &
	child=$!
	wait $child || status=$?
	child=
	return $status
}

# pgBackRest's exit codes for failures to read, connect and write, and for HTTP status 5xx.
is_outage() { ! is_file_system && [[ $1 =~ ^(42|49|64|101)$ ]]; }

# Some commands report every problem with the store under one exit code, but name the original error.
mentions_outage() { ! is_file_system && grep -qE '\[(FileRead|HostConnect|FileWrite|Service)Error\]' "$@"; }

pause_for_store() {
	say "waiting for the backup store, which does not answer"
	interruptibly sleep 2
}

# Runs pgBackRest until the store has answered.  Its output is left in $work/output.
ask_store() {
	local status
	while :; do
		status=0
		interruptibly pgbackrest --no-config --repo1-path="$repository" --log-level-console=off --log-level-stderr=warn "$@" \
			>"$work/output" 2>"$work/errors" || status=$?
		cat "$work/errors" >&2
		if is_outage $status || mentions_outage "$work/errors" "$work/output"; then
			pause_for_store
			# A restore starts again in an empty directory.
			[ -z "$directory" ] || find "$directory" -mindepth 1 -delete
		else
			return $status
		fi
	done
}

list_store() {	# path, options
	repository=${prefix:-/}
	ask_store --output=json "${@:2}" repo-ls "$1" || die "could not list \"$prefix/$1\" in the backup store"
}

# Adds one cluster's line to $work/clusters: its backups, and the last WAL segment in its archive.
describe_cluster() {	# name, ID
	local written=0
	repository=$prefix/$1/$2
	ask_store --stanza=$stanza --output=json info || die "could not read repository \"$repository\""
	# With a wrong passphrase, pgBackRest quotes raw bytes in its message, which is not valid JSON.
	LC_ALL=C tr -d '\000-\037' <"$work/output" >"$work/info"
	# The codes mean: ok, no stanza, no backup, and an incomplete stanza.
	if ! jq -e 'length == 1 and (.[0].status.code | IN(0, 1, 2, 3))' "$work/info" >/dev/null; then
		jq -r '.[].repo[].status.message' "$work/info" >&2
		die "could not read repository \"$repository\"; check PGBACKREST_REPO1_CIPHER_TYPE and PGBACKREST_REPO1_CIPHER_PASS"
	fi
	if jq -e '.[0].backup == []' "$work/info" >/dev/null; then
		list_store "$1/$2" --recurse
		# pgBackRest copies the manifest into backup.history when a backup is complete.
		if jq -e 'any(keys[]; test("/backup[.]history/.*manifest"))' "$work/output" >/dev/null; then
			die "repository \"$prefix/$1/$2\" has had backups, but its backup.info lists none"
		fi
		written=$(jq '[to_entries[] | select(.key | test("^archive/.*/[0-9A-F]{24}-")) | .value.time] | max // 0' "$work/output")
	fi
	jq -c --arg path "$1/$2" --argjson written "$written" '.[0] | {$path, $written,
		last_wal: ([.archive[].max] | max), backups: [.backup[] | {name: .label, type, stop: .timestamp.stop}]}' \
		"$work/info" >>"$work/clusters"
}

describe_clusters() {
	local source=${QUANTADB_RESTORE_FROM:-$QUANTADB_CLUSTER_NAME} ids id
	[[ $source =~ ^$name_pattern(/$id_pattern)?$ ]] || die "QUANTADB_RESTORE_FROM must be NAME or NAME/CLUSTER_ID"
	require_prefix
	: >"$work/clusters"
	if [[ $source == */* ]]; then
		ids=${source#*/}
	else
		list_store "$source"
		ids=$(jq -r --arg id "^$id_pattern\$" 'keys[] | select(test($id))' "$work/output")
	fi
	for id in $ids; do describe_cluster "${source%/*}" "$id"; done
}

list_backups() {
	describe_clusters
	jq -rs 'sort_by([.backups[].stop, .written] | max)[] | .path,
		(.backups[] | "    \(.stop | todate)  \(.type)  \(.name)"), (select(.backups == []) | "    no backup")' "$work/clusters"
}

# ---- restore ----

# Sets repository, backup_name and last_wal: the backup that ended last, or last before the target time.
choose_backup() {
	local limit=null chosen newer
	[ -z "$target" ] || limit=$(date -d "$target" +%s)
	describe_clusters
	chosen=$(jq -cs --argjson limit "$limit" \
		'[.[] | . + .backups[] | select($limit == null or .stop < $limit)] | max_by(.stop) // empty' "$work/clusters")
	if [ -z "$chosen" ]; then
		say "found no backup of \"${QUANTADB_RESTORE_FROM:-$QUANTADB_CLUSTER_NAME}\" in \"${prefix:-/}\"${target:+ that ended before $target}"
		jq -r 'select(.written > 0) | "quantadb-backup: \(.path) has archived WAL, which cannot be restored without a backup"' "$work/clusters" >&2
		[ -z "${QUANTADB_RESTORE_FROM:-}$target" ] || exit 1
		outcome=$no_backup
		exit
	fi
	newer=$(jq -rs --argjson chosen "$chosen" 'map(select(.written >= $chosen.stop).path) | join(", ")' "$work/clusters")
	if [ -n "$newer" ] && [ -z "$target" ]; then
		say "the newer cluster $newer archived WAL but completed no backup, so its changes cannot be restored"
		die "to restore the previous cluster without those changes, set QUANTADB_RESTORE_FROM=$(jq -r .path <<<"$chosen")"
	fi
	repository=$prefix/$(jq -r .path <<<"$chosen")
	backup_name=$(jq -r .name <<<"$chosen")
	last_wal=$(jq -r .last_wal <<<"$chosen")
}

# PostgreSQL takes an exit code up to 125 for the end of the archive, and would silently end recovery early.
fetch() {	# repository, file name, destination
	local status=0
	repository=$1
	export PGBACKREST_PG1_PATH=$PWD
	ask_store --stanza=$stanza archive-get "$2" "$3" || status=$?
	case $status in
	0) echo "$2" >>"$work/fetched" ;;
	1) trap - EXIT; exit 1 ;;
	*) exit 255 ;;
	esac
}

control_value() { LC_ALL=C pg_controldata "$directory" | sed -n "s/^$1: *//p"; }

# The backup's postgresql.conf may name files and addresses that exist only on the original server.
# Recovery needs a slot for each prepared transaction, and the limit may have been raised after the backup.
write_recovery_configuration() {
	local libraries prepared
	prepared=$(control_value 'max_prepared_xacts setting')
	libraries=$(postgres -D "$directory" -C shared_preload_libraries 2>/dev/null) || libraries=
	echo "local all all reject" >"$work/pg_hba.conf"
	: >"$work/pg_ident.conf"
	cat >"$work/postgresql.conf" <<-END
		shared_preload_libraries = '${libraries:-quantadb}'
		wal_level = $(control_value 'wal_level setting')
		wal_log_hints = $(control_value 'wal_log_hints setting')
		track_commit_timestamp = $(control_value 'track_commit_timestamp setting')
		max_prepared_transactions = $((prepared + 1000))
		max_locks_per_transaction = $(control_value 'max_locks_per_xact setting')
	END
}

# Arguments override postgresql.auto.conf, and leave nothing behind in the directory.  The server
# must only recover: it accepts no client, and starts no subscription or other worker.
recover() {
	local setting arguments=() lock=()
	write_recovery_configuration
	for setting in "config_file=$work/postgresql.conf" "data_directory=$directory" "hba_file=$work/pg_hba.conf" \
		"ident_file=$work/pg_ident.conf" listen_addresses= "unix_socket_directories=$work" ssl=off logging_collector=off \
		hot_standby=off archive_mode=off autovacuum=off max_worker_processes=0 max_logical_replication_workers=0 \
		restart_after_crash=off quantadb.voters= quantadb.router_port=0 \
		"restore_command=$self fetch $(printf %q "$work") $(printf %q "$repository") %f \"%p\"" \
		recovery_end_command= archive_cleanup_command= recovery_target_timeline=latest recovery_target_action=promote \
		${target:+"recovery_target_time=$target"}; do
		arguments+=(-c "$setting")
	done
	: >"$work/fetched"
	touch "$directory/recovery.signal"
	postgres -D "$directory" "${arguments[@]}" >&2 &
	server=$!
	until [[ ${lock[7]:-} == ready* ]] && [ ! -e "$directory/recovery.signal" ]; do
		kill -0 $server 2>/dev/null ||
			die "recovery failed${target:+; the archive must contain a commit after QUANTADB_RESTORE_TIME}"
		interruptibly sleep 0.2
		mapfile -t lock 2>/dev/null <"$directory/postmaster.pid" || lock=()
	done
	kill -INT $server
	wait $server || die "the restored server did not shut down cleanly"
	server=
	[ "$(control_value 'Database cluster state')" = 'shut down' ] || die "the restored server did not shut down cleanly"
	if [ -z "$target" ] && ! grep -qxF "$last_wal" "$work/fetched"; then
		die "the archive has a gap: recovery ended before segment $last_wal; set QUANTADB_RESTORE_TIME to a time before the gap"
	fi
	rm -f "$directory/postmaster.opts" "$directory/backup_label.old" "$directory/tablespace_map.old"
}

restore() {	# directory
	local contents
	target=
	if [ -n "${QUANTADB_RESTORE_TIME:-}" ]; then
		if ! [[ $QUANTADB_RESTORE_TIME =~ ^[0-9]{4}-[0-9]{2}-[0-9]{2}[T\ ][0-9] ]] ||
			! target=$(date -u -d "$QUANTADB_RESTORE_TIME" '+%F %T.%6N+00'); then
			die "QUANTADB_RESTORE_TIME must be a time such as \"2026-03-01 12:00:00+00\""
		fi
	fi
	hash postgres pg_controldata
	mkdir -p "$1"
	contents=$(ls -A "$1")
	[ -z "$contents" ] || die "directory \"$1\" is not empty"
	directory=$(realpath "$1")
	chmod 700 "$directory"
	choose_backup
	say "restoring backup $backup_name of \"$repository\" to ${target:-the end of its archive}"
	export PGBACKREST_LOCK_PATH=$work
	ask_store --stanza=$stanza --pg1-path="$directory" --set="$backup_name" --type=none restore ||
		die "could not restore backup $backup_name"
	recover
	say "restore complete"
}

# Only restore itself may report success or the absence of backups, not a program that failed.
clean_up() {
	local status=$?
	trap '' TERM INT
	[ -z "$child" ] || kill "$child" 2>/dev/null || true
	[ -z "$server" ] || kill -QUIT "$server" 2>/dev/null || true
	wait
	if [ -n "$directory" ] && [ "$outcome" != 0 ]; then find "$directory" -mindepth 1 -delete || outcome=1; fi
	rm -rf "$work"
	[ $status != 143 ] || exit 143
	exit "$outcome"
}

begin_work() {
	work=$(mktemp -d "$scratch/XXXXXX")
	outcome=1
	trap clean_up EXIT
	trap 'exit 143' TERM INT
}

child='' server='' directory=''
[ "${1:-}" != fetch ] || trap 'exit $(($? == 0 ? 0 : 255))' EXIT
self=$(realpath -s "$0")
[[ $self =~ ^[A-Za-z0-9_./+-]+$ ]] || die "the path of this script must not contain spaces or special characters"
case ${1:-}:$# in
settings:1 | restore:2 | list:1 | pgbackrest:* | backup:1 | pgbackrest-archive:2 | fetch:5) ;;
*) echo "usage: quantadb-backup settings | restore DIR | list | pgbackrest ARGUMENT..." >&2; exit 2 ;;
esac
read_environment
[ "$1" = settings ] || prepare_pgbackrest
case $1 in
settings) print_settings ;;
restore) begin_work; restore "$2"; outcome=0 ;;
list) begin_work; list_backups; outcome=0 ;;
pgbackrest) use_member "${PGDATA:-.}"; backrest "${@:2}" ;;
backup) use_member "$PWD"; backup ;;
pgbackrest-archive)
	if hosts_only_a_guest; then
		say "not archiving \"$2\", because this server only hosts a witness or router member"
	else
		use_member "$PWD"
		archive "$2"
	fi
	;;
fetch) work=$2; fetch "${@:3}" ;;
esac
