#!/usr/bin/env bash
#
# quantadb-backup settings | restore [--standby] DIR | verify [NAME] | list [NAME] | pgbackrest ARGUMENT...
#	Backs up and restores a QuantaDB cluster with pgBackRest; see docs/operate/backup.md.
# quantadb-backup branch SOURCE DIR PORT
#	Makes a writable copy of a member, with the same isolated recovery; see docs/operate/branches.md.
#
# Each cluster has a repository of its own, PREFIX/CLUSTER_NAME/CLUSTER_ID.  A restored cluster gets
# a new ID, so it never writes into the archive that it came from.
#
# The server calls three more subcommands, in its data directory: backup, pgbackrest-archive and
# fetch.  pgBackRest insists that archive_command contains its name, which explains the second.
#
set -euo pipefail
umask 077

# Debian's pg_ctlcluster starts a server without PATH, in which PostgreSQL's programs look for themselves.
# bash does not export its own default, which also includes the current directory.
[[ ${PATH@a} == *x* ]] || export PATH=/usr/local/bin:/usr/local/sbin:/usr/bin:/usr/sbin:/bin:/sbin

readonly stanza=db
readonly no_backup=3
readonly original_file=cloned_from	# in a clone: the place of the backups that it came from
readonly id_pattern='[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
readonly name_pattern='[A-Za-z0-9_][A-Za-z0-9_.-]*'

say() { echo "quantadb-backup: $*" >&2; }
die() { say "$@"; exit 1; }

# ---- configuration ----

read_environment_file() {
	local file=${QUANTADB_BACKUP_ENV:-/etc/quantadb/backup.env}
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
}

# The environment of a container cannot change, but a mounted Secret does.  Other options are not read from it,
# because the container's own variables may be meant to override them.
read_keys() {
	local file name
	for file in "${QUANTADB_BACKUP_KEYS:-/etc/quantadb/backup-keys}"/PGBACKREST_*; do
		name=${file##*/}
		[[ $name =~ ^[A-Z0-9_]+_(ACCOUNT|KEY|KEY_SECRET|PASS|PASSPHRASE|TOKEN)$ ]] || continue
		IFS= read -r -d '' "${name?}" <"$file" || [ -r "$file" ]
		export "${name?}"
	done
}

read_environment() {
	local variable
	read_environment_file
	read_keys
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

find_superuser() {
	if [ -z "${POSTGRES_USER:-}" ] && [ -n "${POSTGRES_USER_FILE:-}" ]; then POSTGRES_USER=$(<"$POSTGRES_USER_FILE"); fi
}

# Points pgBackRest at the server in this directory, and at the repository of its cluster.
use_member() {	# data directory
	local id='' lock=()
	[ ! -e "$1/quantadb/identity" ] || id=$(sed -n 's/^cluster=//p' "$1/quantadb/identity")
	[[ $id =~ ^$id_pattern$ ]] || die "the server in \"$1\" is not a cluster member, so it has no archive yet"
	require_prefix
	if [ -e "$1/$original_file" ] && [ "$(<"$1/$original_file")" = "$prefix/$QUANTADB_CLUSTER_NAME" ]; then
		say "this server is a clone of \"$QUANTADB_CLUSTER_NAME\", and must not store backups or WAL under that name"
		die "change QUANTADB_CLUSTER_NAME; if the clone replaces the original, remove \"$1/$original_file\" instead"
	fi
	repository=$prefix/$QUANTADB_CLUSTER_NAME/$id
	find_superuser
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
change_stanza() {	# stanza-create or stanza-upgrade
	flock "$PGBACKREST_LOCK_PATH/stanza" pgbackrest --no-config --repo1-path="$repository" --stanza=$stanza "$1"
}

# The host of a witness or router member has a database of its own, which is not the cluster's.  It
# can have the same settings as the members, because its role is known only after it has started.
hosts_only_a_guest() { [ -d quantadb_witness ] && [ ! -e quantadb/identity ]; }

archive() {	# path of the file
	local output status=0
	output=$(backrest archive-push "$1" 2>&1) || status=$?
	if [ $status != 0 ] && [[ $output == *FileMissingError*archive.info* ]]; then
		change_stanza stanza-create
	elif [ $status != 0 ] && [[ $output == *ArchiveMismatchError*"do not match"*stanza* ]]; then
		# The repository belongs to this cluster alone, so the cause is a major upgrade.
		change_stanza stanza-upgrade
	else
		[ -z "$output" ] || echo "$output" >&2
		return $status
	fi
	backrest archive-push "$1"
}

backup() {
	local info last_full libraries type=incr path exclude=()
	info=$(backrest --output=json info)
	last_full=$(jq '[.[].backup[] | select(.type == "full") | .timestamp.start] | max // 0' <<<"$info")
	if jq -e --arg major "$(<PG_VERSION)" '[.[].db[]?] | max_by(.id) | . != null and .version != $major' <<<"$info" >/dev/null; then
		change_stanza stanza-upgrade
		last_full=0
	elif [ "$last_full" = 0 ]; then
		change_stanza stanza-create
	fi
	[ $(($(date +%s) - last_full)) -lt $((full_days * 86400)) ] || type=full
	# These hold the member's identity and private keys, which a restored server must not have.
	for path in quantadb quantadb.* quantadb_*; do
		[[ ! -e $path || $path == *.conf || $path == *.d || $path == quantadb_tablespaces ]] || exclude+=("--exclude=$path")
	done
	# Recovery can need these libraries, and the file that lists them can be outside the data directory.
	libraries=$(psql -XAtw --host="${PGBACKREST_PG1_SOCKET_PATH:-}" --port="${PGBACKREST_PG1_PORT:-}" --username="$PGBACKREST_PG1_USER" \
		--dbname="${PGBACKREST_PG1_DATABASE:-postgres}" --command='SHOW shared_preload_libraries')
	backrest --type=$type --annotation="shared_preload_libraries=$libraries" "${exclude[@]}" backup
}

print_settings() {
	local interval=${QUANTADB_BACKUP_INTERVAL:-1d} timeout=${QUANTADB_ARCHIVE_TIMEOUT:-60s} time='^[0-9]+ ?(s|min|h|d)?$'
	[[ $interval =~ $time ]] || die "QUANTADB_BACKUP_INTERVAL must be a time such as 30min, 6h or 1d"
	[[ ${QUANTADB_BACKUP_TIME:-00:00} =~ ^([01][0-9]|2[0-3]):[0-5][0-9]$ ]] || die "QUANTADB_BACKUP_TIME must be a time of day in UTC, such as 02:30"
	[[ $timeout =~ $time ]] || die "QUANTADB_ARCHIVE_TIMEOUT must be a time such as 60s or 5min"
	[[ ${QUANTADB_VERIFY_INTERVAL:-0} =~ $time ]] || die "QUANTADB_VERIFY_INTERVAL must be a time such as 12h or 7d"
	cat <<-END
		archive_mode = on
		archive_command = '$self pgbackrest-archive %p'
		archive_timeout = '$timeout'
		quantadb.backup_command = '$self backup'
		quantadb.backup_interval = '$interval'
	END
	[ -z "${QUANTADB_BACKUP_TIME:-}" ] || echo "quantadb.backup_time = '$QUANTADB_BACKUP_TIME'"
	[ -z "${QUANTADB_VERIFY_INTERVAL:-}" ] || cat <<-END
		quantadb.backup_verify_command = '$self verify'
		quantadb.backup_verify_interval = '$QUANTADB_VERIFY_INTERVAL'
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

# A seed does not wait for long, because a member can provide the same data.
pause_for_store() {
	[[ ! -e $work/seeder || $((++outages)) -lt 3 ]] || die "the backup store does not answer"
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
			[ -z "$directory" ] || discard_restored_files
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
	jq -c --arg path "$1/$2" --argjson written "$written" '.[0] | .db as $versions | {$path, $written,
		last_wal: (.archive | map(select(.max != null)) | max_by(.database.id).max),
		backups: [.backup[] | .database.id as $id | {name: .label, type, stop: .timestamp.stop,
			size: .info.size, major: ($versions[] | select(.id == $id).version)}]}' \
		"$work/info" >>"$work/clusters"
}

describe_clusters() {
	local ids id
	[[ $source =~ ^$name_pattern(/$id_pattern)?$ ]] || die "cluster \"$source\" must have the form NAME or NAME/CLUSTER_ID"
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

# Sets repository, backup_name, backup_size and last_wal: the backup that ended last, or last before the target time.
choose_backup() {
	local limit=null chosen newer needed
	[ -z "$target" ] || limit=$(date -d "$target" +%s)
	describe_clusters
	chosen=$(jq -cs --argjson limit "$limit" \
		'[.[] | . + .backups[] | select($limit == null or .stop < $limit)] | max_by(.stop) // empty' "$work/clusters")
	if [ -z "$chosen" ]; then
		say "found no backup of \"$source\" in \"${prefix:-/}\"${target:+ that ended before $target}"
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
	backup_size=$(jq -r .size <<<"$chosen")
	last_wal=$(jq -r .last_wal <<<"$chosen")
	needed=$(jq -r .major <<<"$chosen")
	[ "$needed" = "$major" ] || die "backup $backup_name needs PostgreSQL $needed, but $(command -v postgres) is version $major"
}

# PostgreSQL takes an exit code up to 125 for the end of the archive, and would silently end recovery early.
fetch() {	# repository, file name, destination
	local status=0
	repository=$1
	export PGBACKREST_PG1_PATH=$PWD
	# A standby would never stop by itself.  Unlike a signal, this test also recognizes a zombie.
	[ ! -e "$work/seeder" ] || [ -e "/proc/$(<"$work/seeder")/cwd" ] || die "the restore was interrupted"
	echo "$2" >>"$work/requested"
	ask_store --stanza=$stanza archive-get "$2" "$3" || status=$?
	case $status in
	0) echo "$2" >>"$work/fetched" ;;
	1) trap - EXIT; exit 1 ;;
	*) exit 255 ;;
	esac
}

control_value() { LC_ALL=C pg_controldata "$directory" | sed -n "s/^$1: *//p"; }

# pgBackRest and the server link a tablespace only to a place that has no files of this version, so
# the files behind the links are those of this restore.
discard_restored_files() {
	rm -rf "$directory"/pg_tblspc/*/PG_"$major"_* && find "$directory" -mindepth 1 -delete
}

# Recovery uses none of the source's configuration files.  They can name files, addresses and amounts
# of memory that exist only on the original server.
write_recovery_configuration() {
	local segment_mb=$(($(control_value 'Bytes per WAL segment') / 1048576))
	# The control file does not record how many replication origins the source allowed.
	local max_origins=10000
	echo "local all all reject" >"$work/pg_hba.conf"
	: >"$work/pg_ident.conf"
	# If track_commit_timestamp is off at the end of recovery, the server deletes the timestamps.
	cat >"$work/postgresql.conf" <<-END
		wal_level = $(control_value 'wal_level setting')
		wal_log_hints = $(control_value 'wal_log_hints setting')
		track_commit_timestamp = on
		min_wal_size = $((2 * segment_mb))MB
		max_wal_size = $((1024 + 4 * segment_mb))MB
		max_connections = $(($(control_value 'max_connections setting') + 100))
		max_prepared_transactions = $max_prepared
		max_locks_per_transaction = $max_locks
		max_replication_slots = $max_origins
	END
	[ "$major" -lt 18 ] || echo "max_active_replication_origins = $max_origins" >>"$work/postgresql.conf"
}

# Returns true if the control file has a higher limit than recovery has used so far.
raise_limits() {
	local prepared locks status=1
	prepared=$(control_value 'max_prepared_xacts setting')
	locks=$(control_value 'max_locks_per_xact setting')
	[ "$prepared" -le "$max_prepared" ] || { max_prepared=$prepared status=0; }
	[ "$locks" -le "$max_locks" ] || { max_locks=$locks status=0; }
	return $status
}

# The server must only recover: it accepts no client, and starts no subscription or other worker.
set_server_arguments() {
	local setting
	arguments=(-D "$directory")
	for setting in "config_file=$work/postgresql.conf" "data_directory=$directory" "hba_file=$work/pg_hba.conf" \
		"ident_file=$work/pg_ident.conf" listen_addresses= "unix_socket_directories=$work" hot_standby=off autovacuum=off \
		max_worker_processes=0 max_logical_replication_workers=0 restart_after_crash=off "fsync=$fsync"; do
		arguments+=(-c "$setting")
	done
}

# Backups of earlier releases have no annotation.
source_libraries() {
	jq -er --arg name "$backup_name" '.[].backup[] | select(.label == $name).annotation.shared_preload_libraries // empty' "$work/backup" ||
		postgres -D "$directory" -C shared_preload_libraries 2>/dev/null || echo quantadb
}

# To compute this parameter, the server loads the libraries.
can_load() {	# list of libraries, more arguments
	postgres -C shared_memory_size "${arguments[@]}" -c "shared_preload_libraries=$1" "${@:2}" >"$work/loaded" 2>&1
}

# Keeps the libraries that load here.  If the WAL needs another one, recovery fails and says so.
choose_libraries() {	# the source's list
	local names name
	can_load quantadb || { cat "$work/loaded" >&2; die "could not load QuantaDB into $(command -v postgres)"; }
	# An older library would replay CREATE TABLESPACE into the directory of the original.  It does not
	# know this parameter, so it accepts any value.
	! can_load quantadb -c quantadb.backup_verify_interval=invalid ||
		die "the QuantaDB library of $(command -v postgres) is older than this script"
	libraries=
	IFS=, read -ra names <<<"$1"
	for name in "${names[@]}"; do
		if [ "${name# }" = quantadb ] || can_load "$libraries$name,quantadb"; then
			libraries+=$name,
		else
			say "recovering without library ${name# }, which does not load: $(grep -m 1 FATAL "$work/loaded" || tail -n 1 "$work/loaded")"
		fi
	done
	libraries+=quantadb
}

has_promoted() {
	local lock=()
	mapfile -t lock 2>/dev/null <"$directory/postmaster.pid" || return 1
	[[ ${lock[0]:-} == "$server" && ${lock[7]:-} == ready* && ! -e $directory/recovery.signal ]]
}

is_consistent() { [[ ! -e $directory/backup_label && $(control_value 'Backup start location') == 0/0 ]]; }

# A standby is done when it has asked for a segment after the last one, or keeps asking for the same.
has_replayed_archive() {
	local segments
	[ -e "$directory/standby.signal" ] || die "the restored server was promoted"
	segments=$(tail -n 1000 "$work/requested" | grep -xE '[0-9A-F]{24}') || return 1
	if [[ ${segments: -16} > ${last_wal:8} ]] && grep -qxF "$last_wal" "$work/fetched" && is_consistent; then
		return 0
	fi
	[ "$(grep -cxF "${segments: -24}" <<<"$segments")" -ge 8 ]
}

# Returns false if the server has exited before the end of recovery.
run_recovery() {	# more arguments for the server
	local finished=has_promoted
	[ "$mode" = recovery ] || finished=has_replayed_archive
	: >"$work/requested"
	touch "$directory/$mode.signal"
	postgres "${arguments[@]}" -c "shared_preload_libraries=$libraries" -c quantadb.router_port=0 \
		-c "quantadb.restore_tablespaces=$tablespaces" -c recovery_target_action=promote ${target:+-c "recovery_target_time=$target"} \
		-c wal_retrieve_retry_interval=200ms "$@" >&2 &
	server=$!
	until $finished; do
		kill -0 $server 2>/dev/null || { server=; return 1; }
		interruptibly sleep 0.2
	done
}

# Nothing shows whether the original still runs.  With its slot, an enabled subscription would take the
# original's rows, and DROP SUBSCRIPTION would drop that slot.  No worker runs in single-user mode.
detach_subscriptions() {
	local output=$work/subscriptions catalog=$directory/global/6100
	# This is the file of pg_subscription, unless that was rewritten.
	[[ ! -e $catalog || -s $catalog ]] || return 0
	postgres --single -j "${arguments[@]}" -c exit_on_error=on -c lock_timeout=10s template0 >/dev/null <<-END ||
		COPY (SELECT format('in database %I: ALTER SUBSCRIPTION %I SET (slot_name = %L);', datname, subname, subslotname) ||
			CASE WHEN subenabled THEN format(' ALTER SUBSCRIPTION %I ENABLE;', subname) ELSE '' END
			FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE subslotname IS NOT NULL) TO '${output//\'/\'\'}';
		UPDATE pg_subscription SET subenabled = false, subslotname = NULL WHERE subslotname IS NOT NULL;
	END
		die "could not disable the subscriptions of the restored server"
}

# Sets arguments and libraries.
prepare_recovery() {	# the source's libraries
	max_prepared=0 max_locks=0
	raise_limits || die "could not read the control file in \"$directory\""
	write_recovery_configuration
	set_server_arguments
	choose_libraries "$1"
}

replay_and_stop() {	# more arguments for the server
	until run_recovery "$@"; do
		raise_limits || die "recovery failed${target:+; the archive must contain a commit after QUANTADB_RESTORE_TIME}"
		say "the source raised its limits after the backup, so recovery continues with the new ones"
		write_recovery_configuration
	done
	kill -INT "$server"
	wait "$server" || die "the restored server did not shut down cleanly"
	server=
}

require_state() {	# as pg_controldata shows it
	[ "$(control_value 'Database cluster state')" = "$1" ] || die "the restored server did not shut down cleanly"
}

recover() {
	local listed advice='set QUANTADB_RESTORE_TIME to a time before the gap'
	listed=$(source_libraries)
	[ ! -e "$directory/postgresql.auto.conf" ] || mv "$directory"/postgresql.auto.{conf,kept}
	prepare_recovery "$listed"
	if [ "$mode" = standby ]; then
		advice='take a new backup, or join a newly initialized server'
		# See src/base/datadir/seed.h.
		mkdir "$directory/quantadb"
		printf 'format=1\ncluster=%s\n' "${repository##*/}" >"$directory/quantadb/seeding"
		rm -f "$directory/recovery.signal"
		sync "$directory/quantadb/seeding" "$directory/quantadb" "$directory"
	fi
	: >"$work/fetched"
	replay_and_stop -c "restore_command=$self fetch $(printf %q "$work") $(printf %q "$repository") %f \"%p\""
	if [ -z "$target" ] && ! grep -qxF "$last_wal" "$work/fetched"; then
		die "the archive has a gap: recovery ended before segment $last_wal; $advice"
	fi
	if [ "$mode" = standby ]; then
		is_consistent || die "the archive ends before backup $backup_name is consistent; $advice"
		require_state 'shut down in recovery'
	else
		[ "$subscriptions" = keep ] || detach_subscriptions
		require_state 'shut down'
	fi
	[ ! -e "$directory/postgresql.auto.kept" ] || mv "$directory"/postgresql.auto.{kept,conf}
	rm -f "$directory/postmaster.opts" "$directory/backup_label.old" "$directory/tablespace_map.old"
}

find_server() {
	hash postgres pg_controldata
	[[ $(postgres --version) =~ \ ([0-9]+) ]] || die "could not determine the version of $(command -v postgres)"
	major=${BASH_REMATCH[1]}
}

use_directory() {	# directory
	local contents
	mkdir -p "$1"
	contents=$(ls -A "$1")
	[ -z "$contents" ] || die "directory \"$1\" is not empty"
	directory=$(realpath "$1")
	chmod 700 "$directory"
}

restore_chosen_backup() {
	local status=0 tablespaces=${PGBACKREST_TABLESPACE_MAP_ALL:-original}
	say "restoring backup $backup_name of \"$repository\" to ${target:-the end of its archive}"
	ask_store --stanza=$stanza --set="$backup_name" --output=json info || die "could not read repository \"$repository\""
	mv "$work/output" "$work/backup"
	export PGBACKREST_LOCK_PATH=$work
	# These options would overwrite the files in a tablespace's location.
	unset PGBACKREST_DELTA PGBACKREST_FORCE
	ask_store --stanza=$stanza --pg1-path="$directory" --set="$backup_name" --type=none restore || status=$?
	# This is pgBackRest's exit code for a directory that is not empty.
	[ $status != 40 ] || say "if the original uses that directory, set PGBACKREST_TABLESPACE_MAP_ALL to another one; otherwise empty it"
	[ $status = 0 ] || die "could not restore backup $backup_name"
	recover
}

restore() {	# directory
	local source=${QUANTADB_RESTORE_FROM:-$QUANTADB_CLUSTER_NAME} subscriptions=${QUANTADB_RESTORE_SUBSCRIPTIONS:-disable} target='' fsync=on
	if [ -n "${QUANTADB_RESTORE_TIME:-}" ]; then
		if ! [[ $QUANTADB_RESTORE_TIME =~ ^[0-9]{4}-[0-9]{2}-[0-9]{2}[T\ ][0-9] ]] ||
			! target=$(date -u -d "$QUANTADB_RESTORE_TIME" '+%F %T.%6N+00'); then
			die "QUANTADB_RESTORE_TIME must be a time such as \"2026-03-01 12:00:00+00\""
		fi
	fi
	[[ $subscriptions =~ ^(disable|keep)$ ]] || die "QUANTADB_RESTORE_SUBSCRIPTIONS must be \"disable\" or \"keep\""
	[[ ${PGBACKREST_TABLESPACE_MAP_ALL:-/} == /* ]] || die "PGBACKREST_TABLESPACE_MAP_ALL must be an absolute path"
	find_server
	use_directory "$1"
	choose_backup
	restore_chosen_backup
	if [ "${source%/*}" != "$QUANTADB_CLUSTER_NAME" ]; then
		echo "$prefix/${source%/*}" >"$directory/$original_file"
		sync "$directory/$original_file"
	fi
	sync "$directory"
	if [ -s "$work/subscriptions" ]; then
		say "the subscriptions were disabled; if the original no longer runs, resume them as follows"
		sed 's/^/quantadb-backup:   /' "$work/subscriptions" >&2
	fi
	say "restore complete"
}

# Leaves a stopped standby that can join the cluster.  It keeps its subscriptions, as every member does.
restore_standby() {	# directory
	local source=${QUANTADB_RESTORE_FROM:-} target='' fsync=on mode=standby
	[[ $source == */* ]] ||
		die "--standby needs QUANTADB_RESTORE_FROM=$QUANTADB_CLUSTER_NAME/CLUSTER_ID, with the cluster_id from a member's /cluster/status"
	[ -z "${QUANTADB_RESTORE_TIME:-}" ] ||
		die "--standby replays the whole archive, so QUANTADB_RESTORE_TIME must not be set"
	[[ ${PGBACKREST_TABLESPACE_MAP_ALL:-/} == /* ]] || die "PGBACKREST_TABLESPACE_MAP_ALL must be an absolute path"
	# A member needs all databases.
	unset PGBACKREST_DB_INCLUDE PGBACKREST_DB_EXCLUDE
	echo $$ >"$work/seeder"
	find_server
	use_directory "$1"
	choose_backup
	restore_chosen_backup
	sync "$directory"
	mv "$directory"/quantadb/{seeding,seed}
	sync "$directory/quantadb"
	say "restore complete; the server is a standby that can join cluster ${source#*/}"
}

# ---- verify ----

# The name is fixed, so that the next run removes what a killed one has left.  The server inherits the lock.
claim_verify_directory() {
	local parent=${QUANTADB_VERIFY_PATH:-$scratch} path lock
	[[ $parent == /* && -d $parent ]] || die "QUANTADB_VERIFY_PATH must be the absolute path of a directory"
	path=$parent/quantadb-verify-$EUID-${source%/*}
	mkdir -p "$path"
	if [ ! -O "$path" ] || [ -L "$path" ]; then die "\"$path\" is not a directory of this user"; fi
	exec {lock}<"$path"
	flock --nonblock "$lock" || die "another verification is using \"$path\""
	find "$path" -mindepth 1 -delete
	verify_directory=$path
}

# Restores as restore does, but writes nothing outside its own directory.
verify() {
	local subscriptions=disable target='' fsync=off available
	unset QUANTADB_RESTORE_FROM PGBACKREST_TABLESPACE_MAP PGBACKREST_LINK_ALL PGBACKREST_LINK_MAP PGBACKREST_DB_INCLUDE PGBACKREST_DB_EXCLUDE
	find_server
	choose_backup
	claim_verify_directory
	available=$(df --block-size=1 --output=avail "$verify_directory" | tail -n 1)
	[ "$available" -gt $((backup_size + backup_size / 10)) ] ||
		die "backup $backup_name has $((backup_size >> 20)) MB, but \"$verify_directory\" has only $((available >> 20)) MB free; set QUANTADB_VERIFY_PATH"
	use_directory "$verify_directory/data"
	export PGBACKREST_TABLESPACE_MAP_ALL=$verify_directory/tablespaces
	restore_chosen_backup
	if [ "$(control_value 'Data page checksum version')" != 0 ]; then
		interruptibly pg_checksums --check --pgdata="$directory" >&2 || die "backup $backup_name contains damaged pages"
	fi
	echo "verified backup $backup_name of ${repository#"$prefix"/}, and its WAL up to segment $last_wal"
}

# ---- branch ----

# A branch gets only these directories.  The others hold the member's identity, keys, Raft state with its
# links and webhooks, and replication slots.  No configuration file is copied either.
readonly branched=(base global pg_commit_ts pg_logical pg_multixact pg_subtrans pg_twophase pg_xact)
readonly unbranched=(pg_dynshmem pg_notify pg_replslot pg_serial pg_snapshots pg_stat pg_stat_tmp pg_tblspc
	pg_wal/archive_status)

# libpq refuses this before it opens any connection, and its message gives the reason.
readonly nowhere=service=disabled_in_a_branch

# Follows links, so that none leads from the branch into the original.  Recovery makes up for files that
# a running server removes meanwhile.
copy_files() {	# destination, files
	LC_ALL=C interruptibly cp --recursive --dereference --reflink=auto --target-directory "$@" 2>"$work/errors" && return
	if $running && [ -s "$work/errors" ]; then
		grep -qvE ': No such file or directory$|pg_internal[.]init' "$work/errors" || return 0
	fi
	cat "$work/errors" >&2
	die "could not copy the files of \"$origin\""
}

copy_data() {
	local link files
	cp --reflink=always "$origin/PG_VERSION" "$directory" 2>/dev/null ||
		say "\"$directory\" cannot share blocks with \"$origin\", so all data is copied"
	mkdir -p "${unbranched[@]/#/$directory/}"
	copy_files "$directory" "$origin/PG_VERSION" "${branched[@]/#/$origin/}"
	for link in "$origin"/pg_tblspc/[0-9]*; do
		[[ -e $link || -L $link ]] || continue
		files=("$link"/PG_"$major"_*)
		[ -d "${files[0]}" ] || die "could not find the files of tablespace \"$link\""
		mkdir -p "$tablespaces/${link##*/}"
		copy_files "$tablespaces/${link##*/}" "${files[@]}"
		ln -s "$tablespaces/${link##*/}" "$directory/pg_tblspc/"
	done
	# On a replica, this file says how far the other files have advanced, so it must be the last.
	cp "$origin/global/pg_control" "$directory/global/"
}

# Sets timeline.  A replica can have the history of a timeline that it has not reached.
copy_wal() {	# first and last segment, without their timelines
	local path name segments=()
	timeline=0
	for path in "$origin"/pg_wal/*; do
		name=${path##*/}
		[[ $name =~ ^[0-9A-F]{24}$ ]] || continue
		((16#${name:8} >= 16#$1 && 16#${name:8} <= 16#$2)) || continue
		segments+=("$path")
		((16#${name:0:8} <= timeline)) || timeline=$((16#${name:0:8}))
	done
	[ "$timeline" != 0 ] || die "\"$origin/pg_wal\" lacks the WAL that the branch needs"
	for path in "$origin"/pg_wal/*.history; do
		name=${path##*/}
		if [[ $name =~ ^[0-9A-F]{8}[.] ]] && ((16#${name:0:8} <= timeline)); then segments+=("$path"); fi
	done
	running=false copy_files "$directory/pg_wal" "${segments[@]}"
}

# Runs a query that returns one line, in the session that holds the backup open.  Sets answer.
ask_origin() {
	if ! (echo "$1;" >&"$to_origin") || ! IFS= read -r answer <&"$from_origin"; then
		die "the server in \"$origin\" could not complete the copy; if it was restarted or changed its role, try again"
	fi
}

connect_to_origin() {
	local lock=()
	mapfile -t lock <"$origin/postmaster.pid"
	# In a snapshot, this file leads to the original.  A server in another container is not visible.
	[ "/proc/${lock[0]:-0}/cwd" -ef "$origin" ] ||
		die "\"$origin\" has a postmaster.pid, but no server of this machine and user runs there; if it is a snapshot, remove that file"
	[ "${lock[3]:-}" != "$port" ] || die "port $port belongs to the original"
	find_superuser
	mkfifo "$work/queries" "$work/answers"
	PGOPTIONS='-c statement_timeout=0 -c idle_session_timeout=0 -c search_path=pg_catalog' \
		psql -XAtqw --set=ON_ERROR_STOP=1 --host="${lock[4]:-}" --port="${lock[3]:-}" \
		--username="${POSTGRES_USER:-postgres}" --dbname="${PGBACKREST_PG1_DATABASE:-postgres}" \
		<"$work/queries" >"$work/answers" &
	session=$!
	exec {to_origin}>"$work/queries" {from_origin}<"$work/answers"
	ask_origin 'SET client_min_messages = warning; SHOW data_directory'
	[ "$answer" -ef "$origin" ] || die "the connection leads to the server in \"$answer\""
}

# Files are not copied at one instant, so this is a base backup.  A temporary slot retains its WAL.
copy_running_member() {
	local answer to_origin from_origin end segment_size
	connect_to_origin
	ask_origin 'SHOW shared_preload_libraries'
	listed=$answer
	ask_origin "SELECT pg_create_physical_replication_slot('branch_' || pg_backend_pid(), true, true)"
	ask_origin "SELECT pg_backup_start('branch', fast => true)"
	copy_data
	ask_origin "SELECT greatest(lsn, pg_last_wal_replay_lsn()) || ' ' || translate(labelfile, chr(10), '|')
		FROM pg_backup_stop(false)"
	end=${answer%% *}
	printf %s "${answer#* }" | tr '|' '\n' >"$directory/backup_label"
	[[ $answer =~ \(file\ [0-9A-F]{8}([0-9A-F]{16})\) ]] || die "could not read the backup label"
	segment_size=$(control_value 'Bytes per WAL segment')
	copy_wal "${BASH_REMATCH[1]}" "$(printf %08X%08X "0x${end%/*}" $((16#${end#*/} / segment_size)))"
	# A rewind or a clone would have ended the session.
	ask_origin 'SELECT 1'
	exec {to_origin}>&- {from_origin}<&-
	wait "$session"
	session=
}

copy_stopped_member() {
	local before
	[[ ! -e $origin/backup_label && ! -e $origin/quantadb/stage/journal ]] ||
		die "\"$origin\" has not completed a restore, clone or rewind; use another member"
	# In a snapshot, such links lead to the files of the running original.
	[[ ! -L $origin/pg_wal && -z $(find "$origin/pg_tblspc" -type l) ]] ||
		die "\"$origin\" has tablespaces or a separate WAL directory, so its server must be running"
	listed=$(postgres -D "$origin" -C shared_preload_libraries 2>/dev/null) || listed=quantadb
	before=$(cksum "$origin"/{global/pg_control,quantadb/identity})
	copy_data
	copy_wal 0 7FFFFFFFFFFFFFFF
	[[ ! -e $origin/postmaster.pid && $(cksum "$origin"/{global/pg_control,quantadb/identity}) == "$before" ]] ||
		die "the server in \"$origin\" was started during the copy"
}

run_alone() {	# database; the statements are on standard input
	postgres --single -j "${arguments[@]}" -c exit_on_error=on -c lock_timeout=10s -c search_path=pg_catalog \
		-- "$1" >/dev/null || die "could not disconnect database \"$1\" from other servers"
}

# The catalogs are all that remains of the original's connections.  Multi-master peers are subscriptions.
disconnect_branch() {
	local results=${work//\'/\'\'} encoded database
	run_alone template0 <<-END
		UPDATE pg_subscription SET subenabled = false, subslotname = NULL, subconninfo = '$nowhere';
		COPY (SELECT count(*) FROM pg_replication_origin) TO '$results/origins';
		COPY (SELECT encode(textsend(datname), 'hex') FROM pg_database WHERE datconnlimit <> -2) TO '$results/databases';
	END
	while read -r encoded; do
		# shellcheck disable=SC2001 # older shells cannot repeat a match in the replacement
		printf -v database %b "$(sed 's/../\\x&/g' <<<"$encoded")"
		run_alone "$database" <<-END
			UPDATE pg_foreign_server SET srvoptions = '{$nowhere}';
			UPDATE pg_foreign_data_wrapper SET fdwhandler = 0
				FROM pg_proc p WHERE p.oid = fdwhandler AND prosrc <> 'postgres_fdw_handler';
			COPY (SELECT 1 FROM pg_extension WHERE extname = 'citus') TO '$results/citus';
		END
		[ ! -s "$work/citus" ] ||
			die "database \"$database\" uses Citus, so a branch would share the original's workers; restore all groups instead"
	done <"$work/databases"
	find "$directory/pg_replslot" -mindepth 1 -delete
}

# A server does not start without postgresql.conf, so an interrupted branch cannot be used.
write_branch_configuration() {	# settings that the data needs
	local origins=$(($(<"$work/origins") + 32))
	printf '%s\n' 'local all all peer' 'host all all localhost scram-sha-256' >"$directory/pg_hba.conf"
	touch "$directory"/{pg_ident.conf,postgresql.auto.conf}
	if [[ -n ${QUANTADB_BACKUP_PATH:-} && -n ${QUANTADB_CLUSTER_NAME:-} ]]; then
		echo "${QUANTADB_BACKUP_PATH%/}/$QUANTADB_CLUSTER_NAME" >"$directory/$original_file"
	fi
	cat >"$directory/postgresql.new" <<-END
		# This server is a branch.  The original's settings would lead to its archive and its members.
		port = $port
		shared_preload_libraries = 'quantadb'
		quantadb.http_port = $((port + 1))
		quantadb.raft_port = $((port + 2))
		quantadb.replication_port = $((port + 3))
		quantadb.router_port = 0
		$(grep -E '^(m.._wal_size|max_prepared|max_locks)' "$work/postgresql.conf")
		$1
		wal_log_hints = on
		max_replication_slots = $origins
	END
	[ "$major" -lt 18 ] || echo "max_active_replication_origins = $origins" >>"$directory/postgresql.new"
	rm -f "$directory"/{postmaster.opts,backup_label.old}
	sync --file-system "$directory"
	mv "$directory"/postgresql.{new,conf}
	sync "$directory"
}

branch() {	# data directory of a member, new directory, port
	local port=$3 origin running=false tablespaces timeline listed needed target='' fsync=off
	[[ $port =~ ^[1-9][0-9]{3,4}$ && $port -ge 1024 && $port -le 65532 ]] ||
		die "the port must be a number from 1024 to 65532"
	grep -qsx format=2 "$1/quantadb/identity" || die "\"$1\" is not the data directory of a cluster member"
	origin=$(realpath "$1")
	[[ $(realpath -m "$2")/ != "$origin"/* ]] || die "the branch must be outside \"$origin\""
	find_server
	[ "$(<"$origin/PG_VERSION")" = "$major" ] ||
		die "\"$origin\" needs PostgreSQL $(<"$origin/PG_VERSION"), but $(command -v postgres) is version $major"
	use_directory "$2"
	tablespaces=$directory/quantadb_tablespaces
	[ ! -e "$origin/postmaster.pid" ] || running=true
	if $running; then copy_running_member; else copy_stopped_member; fi
	needed=$(for name in wal_level max_connections track_commit_timestamp; do
		echo "$name = $(control_value "$name setting")"
	done)
	prepare_recovery "$listed"
	replay_and_stop -c restore_command=false -c "recovery_target_timeline=$timeline"
	disconnect_branch
	require_state 'shut down'
	write_branch_configuration "$needed"
	say "branch complete; start it with: pg_ctl start -D $(printf %q "$directory")"
}

# Only the command itself may report success or the absence of backups, not a program that failed.
clean_up() {
	local status=$?
	trap '' TERM INT
	[ -z "$child" ] || kill "$child" 2>/dev/null || true
	[ -z "$session" ] || kill "$session" 2>/dev/null || true
	[ -z "$server" ] || kill -QUIT "$server" 2>/dev/null || true
	wait
	if [ -n "$directory" ] && [ "$outcome" != 0 ]; then discard_restored_files || outcome=1; fi
	[ -z "$verify_directory" ] || find "$verify_directory" -mindepth 1 -delete || outcome=1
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

# The cluster runs a scheduled command in its data directory.  After a major upgrade, the command's path
# and PATH may still lead to the old version.
use_running_version() {
	local program
	[ -r postmaster.opts ] || return 0
	program=$(sed -n '1s/ ".*//; 1p' postmaster.opts)
	[[ $program != /* || ! -x $program ]] || PATH=${program%/*}:$PATH
}

usage() {
	echo "usage: quantadb-backup settings | restore [--standby] DIR | verify [NAME] | list [NAME]" >&2
	echo "       quantadb-backup branch SOURCE DIR PORT | pgbackrest ARGUMENT..." >&2
	exit 2
}

child='' session='' server='' directory='' verify_directory='' mode=recovery outages=0
[ "${1:-}" != fetch ] || trap 'exit $(($? == 0 ? 0 : 255))' EXIT
self=$(realpath -s "$0")
[[ $self =~ ^[A-Za-z0-9_./+-]+$ ]] || die "the path of this script must not contain spaces or special characters"
# The packages install this script beside the server's programs, which are often not on PATH.
[ ! -x "${self%/*}/postgres" ] || PATH=$PATH:${self%/*}
case ${1:-}:$# in
settings:1 | restore:2 | verify:[12] | list:[12] | pgbackrest:* | backup:1 | pgbackrest-archive:2 | fetch:5)
	[ "${2:-}" != --standby ] || usage
	;;
branch:4) ;;
restore:3) [ "$2" = --standby ] || usage ;;
*) usage ;;
esac
if [ "$1" = branch ]; then read_environment_file; else read_environment; fi
[ "$1" = settings ] || prepare_pgbackrest
case $1 in
settings) print_settings ;;
restore) begin_work; if [ $# = 3 ]; then restore_standby "$3"; else restore "$2"; fi; outcome=0 ;;
branch) begin_work; branch "${@:2}"; outcome=0 ;;
verify) use_running_version; source=${2:-$QUANTADB_CLUSTER_NAME}; begin_work; verify; outcome=0 ;;
list) source=${2:-$QUANTADB_CLUSTER_NAME}; begin_work; list_backups; outcome=0 ;;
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
