#!/bin/bash
#
# backup.sh
#	Waits for the first backup, and restores one: as the data of a new cluster, or as a copy beside a member.
#
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

readonly copy=/var/lib/postgresql/quantadb-copy copy_port=5499

has_backup() {
	local state
	state=$(ask_cluster "SELECT CASE WHEN last_success IS NULL AND current_setting('quantadb.backup_interval') <> '0'
		THEN 'there is no backup yet: ' || coalesce(error, 'it is still running') END
		FROM :q.quantadb_backups") || return 1
	echo "$state"
	[ -z "$state" ]
}

step_await() {
	# This fails at once if the store cannot be read.
	list_backups >/dev/null
	wait_until "$timeout" has_backup
}

restore() {	# directory, time or "latest", NAME[/CLUSTER_ID] or nothing
	QUANTADB_RESTORE_TIME=${2#latest} QUANTADB_RESTORE_FROM=$3 as_postgres "$bin/quantadb-backup" restore "$1"
}

# The survey has found this server blank.  The two files tell the next one that it still is.
step_restore() {	# time, source
	if is_member || [ -e "$home/restored" ]; then return; fi
	! is_running || control stop
	touch "$home/restoring"
	sync "$home"
	find "$data/" -mindepth 1 -delete
	QUANTADB_BACKUP_ENV=$staged/backup.env QUANTADB_RESTORE_SUBSCRIPTIONS=keep restore "$data" "$1" "$2"
	system_identifier | put_file "$home/restored" 644
	rm "$home/restoring"
	echo 'changed: restored the backup'
}

# A recovery to a time needs a later commit in the archive.
step_archive() {
	local segment
	segment=$(sql -c 'SELECT FROM pg_current_xact_id()' -c 'SELECT pg_walfile_name(pg_switch_wal())' | tail -n 1)
	wait_until "$timeout" answers "SELECT last_archived_wal >= '$segment' COLLATE \"C\" FROM pg_stat_archiver"
}

step_drop_copy() {
	[ -d "$copy" ] || return 0
	! data=$copy/data is_running || as_postgres "$bin/pg_ctl" stop -s -m immediate -D "$copy/data"
	rm -r "$copy"
	echo "changed: deleted $copy"
}

require_space() {
	local needed free
	needed=$(ask 'SELECT sum(pg_database_size(oid))::int8 * 5 / 4 / 1048576 + 1024 FROM pg_database')
	free=$(df -m --output=avail "${copy%/*}" | tail -n 1)
	[ "$free" -ge "$needed" ] ||
		die "The copy needs $needed MB in ${copy%/*}, which has ${free// /} MB. Choose another quantadb_copy_host."
}

# The copy loads no library that could run jobs, and only the user postgres of this machine can connect.
step_copy() {	# time, source
	local prepared
	require_space
	prepared=$(ask 'SHOW max_prepared_transactions')
	install -d -o postgres -g postgres -m 700 "$copy"{,/tablespaces}
	trap '[ $? = 0 ] || step_drop_copy >/dev/null' EXIT
	PGBACKREST_TABLESPACE_MAP_ALL=$copy/tablespaces restore "$copy/data" "$1" "$2"
	put_file "$copy/data/postgresql.auto.conf" 600
	put_file "$copy/data/pg_ident.conf" 600
	put_file "$copy/data/pg_hba.conf" 600 <<<'local all postgres peer'
	put_file "$copy/data/postgresql.conf" 600 <<-END
		port = $copy_port
		listen_addresses = ''
		max_prepared_transactions = $prepared
		default_transaction_read_only = on
		autovacuum = off
		shared_preload_libraries = 'quantadb'
		quantadb.http_port = $((copy_port - 1))
	END
	as_postgres setsid -w "$bin/pg_ctl" start -s -t "$timeout" -D "$copy/data" -l "$copy/log" >/dev/null 2>&1 ||
		die "Could not start the copy: $(tail -n 8 "$copy/log")"
	echo "changed: the copy runs on port $copy_port"
}

"step_$3" "${@:4}"
