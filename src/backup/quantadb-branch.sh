#!/usr/bin/env bash
#
# quantadb-branch SOURCE DIR PORT
#	Makes a writable copy of a member, for "quantadb-backup branch"; see docs/operate/branches.md.
#
# shellcheck source=src/backup/quantadb-backup.sh
. "$(dirname "$(realpath "$0")")/quantadb-backup" || exit

# A branch gets only these directories.  The others hold the member's identity, keys, Raft state with its
# links and webhooks, and replication slots.  No configuration file is copied either.
readonly branched=(base global pg_commit_ts pg_logical pg_multixact pg_subtrans pg_twophase pg_xact)
readonly unbranched=(pg_dynshmem pg_notify pg_replslot pg_serial pg_snapshots pg_stat pg_stat_tmp pg_tblspc
	pg_wal/archive_status)

# These parameters change the results of statements, and lead to no other server.
readonly inherited=(array_nulls bytea_output DateStyle default_text_search_config default_transaction_isolation
	extra_float_digits IntervalStyle lc_monetary lc_numeric lc_time search_path standard_conforming_strings TimeZone
	timezone_abbreviations transform_null_equals xmlbinary xmloption)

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
	override_defaults "$origin"
	PGOPTIONS="$PGOPTIONS -c search_path=pg_catalog" \
		psql -XAtqw --set=ON_ERROR_STOP=1 --host="$(print_socket_path "$origin" "${lock[4]:-}")" \
		--port="${lock[3]:-}" --username="${POSTGRES_USER:-postgres}" --dbname="${PGBACKREST_PG1_DATABASE:-postgres}" \
		<"$work/queries" >"$work/answers" &
	helper=$!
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
	wait "$helper"
	helper=
}

# Prints a parameter from the source's files, which Debian keeps outside the data directory.
configured() {	# name
	local file
	file=$(sed -nE 's/.*"(--)?config[-_]file=([^"]*)".*/\2/p' "$origin/postmaster.opts" 2>/dev/null) || true
	[ -r "$file" ] || file=$origin/postgresql.conf
	postgres -C "$1" -D "$origin" -c "data_directory=$origin" -c "config_file=$file" 2>/dev/null
}

print_inherited_settings() {
	local name value
	for name in "${inherited[@]}"; do
		if ! value=$(configured "$name"); then
			say "could not read the original's configuration, so parameters such as TimeZone have their defaults"
			return
		fi
		value=${value//\\/\\\\}
		echo "$name = '${value//\'/\'\'}'"
	done
}

copy_stopped_member() {
	local before
	[[ ! -e $origin/backup_label && ! -e $origin/quantadb/stage/journal ]] ||
		die "\"$origin\" has not completed a restore, clone or rewind; use another member"
	# In a snapshot, such links lead to the files of the running original.
	[[ ! -L $origin/pg_wal && -z $(find "$origin/pg_tblspc" -type l) ]] ||
		die "\"$origin\" has tablespaces or a separate WAL directory, so its server must be running"
	listed=$(configured shared_preload_libraries) || listed=quantadb
	before=$(cksum "$origin"/{global/pg_control,quantadb/identity})
	copy_data
	copy_wal 0 7FFFFFFFFFFFFFFF
	[[ ! -e $origin/postmaster.pid && $(cksum "$origin"/{global/pg_control,quantadb/identity}) == "$before" ]] ||
		die "the server in \"$origin\" was started during the copy"
}

run_alone() {	# database; the statements are on standard input
	postgres --single -j "${arguments[@]}" -c exit_on_error=on -c lock_timeout=10s -c search_path=pg_catalog \
		-- "$1" >/dev/null 2>&"$server_log" || die "could not disconnect database \"$1\" from other servers"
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
		find_stores
		print_places "$QUANTADB_CLUSTER_NAME" >"$directory/$original_file"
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
	done; print_inherited_settings)
	prepare_recovery "$listed"
	replay_and_stop -c restore_command=false -c "recovery_target_timeline=$timeline"
	disconnect_branch
	require_state 'shut down'
	write_branch_configuration "$needed"
	say "branch complete; start it with: $(command -v pg_ctl) start -D $(printf %q "$directory")"
}

[ $# = 3 ] || usage
read_environment_file
prepare_pgbackrest
begin_work
# The log of a successful recovery has warnings that mean nothing here, so only a failure shows it.
exec {server_log}>>"$work/server.log"
branch "$@"
outcome=0
