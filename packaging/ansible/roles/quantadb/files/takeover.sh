#!/bin/bash
#
# takeover.sh
#	Adopts a server: the steps of docs/deploy/migrate.md, and the move to the role's files and Debian's service.
#	Each server restarts once for that.  Its former files stay in $original.
#
# shellcheck disable=SC2154 source-path=SCRIPTDIR # the role sets input_*
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/patroni.sh"
. "$(dirname "$0")/staging.sh"

# The cluster or the role decides these.
readonly replaced='^(data_directory|(hba|ident|config|external_pid)_file|port|listen_addresses|ssl|hot_standby|fsync'\
'|full_page_writes|restart_after_crash|shared_preload_libraries|primary_.*|recovery_(target|end|min).*|restore_command'\
'|promote_trigger_file|synchronous_standby_names|synchronized_standby_slots|sync_replication_slots|wal_keep_size'\
'|quantadb\.(adopted|advertise_host|cluster_name|found|http_port|join_as|listen_addresses|monitor_token_file'\
'|node_name|require_checksums|secret_file|voters))$'

encoded() { [ ! -e "$1" ] || base64 -w0 "$1"; }

# Prints what the server has now, which applies unless the inventory says otherwise.
step_inherit() {
	local packages
	if [ -e "$settings" ] && [ -e "$home/inherited.json" ]; then
		echo "facts: $(cat "$home/inherited.json")"
		return
	fi
	borrow_login
	packages=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' "postgresql-$major-*" 2>/dev/null |
		sed -n '/-quantadb$\|-dbgsym$/d; s/^installed //p' | paste -sd,) || true
	sql -v replaced="$replaced" -v packages="$packages" <<-END | paste -sd ' '
		WITH given AS (
			SELECT DISTINCT ON (1) lower(name) AS name, setting FROM (
				SELECT name, setting, seqno FROM pg_file_settings WHERE name IS NOT NULL
				UNION ALL SELECT name, current_setting(name), NULL FROM pg_settings
				WHERE source IN ('command line', 'environment variable') AND name <> 'max_stack_depth') AS all_values
			ORDER BY 1, seqno DESC NULLS FIRST),
		needed(name, setting) AS (
			SELECT name, greatest(setting::int, 32)::text FROM pg_settings
			WHERE name IN ('max_wal_senders', 'max_replication_slots')
			UNION ALL SELECT name, greatest(setting::int + $(is_member && echo 0 || echo 8), 16)::text FROM pg_settings
			WHERE name = 'max_worker_processes'
			UNION ALL SELECT name, 'on' FROM pg_settings WHERE name = 'archive_mode' AND setting = 'always'
			UNION ALL SELECT name, 'replica' FROM pg_settings WHERE name = 'wal_level' AND setting = 'minimal'
			UNION ALL SELECT name, current_setting(name) FROM pg_settings
			WHERE name = 'wal_keep_size' AND setting::int > 1024
			UNION ALL SELECT name, concat_ws(',', nullif(setting, ''), '/var/run/postgresql') FROM pg_settings
			WHERE name = 'unix_socket_directories' AND setting !~ '/run/postgresql/?\s*(,|$)')
		SELECT 'facts: ' || jsonb_build_object(
			'settings', (SELECT coalesce(jsonb_object_agg(name, setting), '{}') FROM given WHERE name !~ :'replaced'
					AND (name !~ '^ssl_.*_file$' OR current_setting('ssl')::bool))
				|| (SELECT jsonb_object_agg(name, setting) FROM needed),
			'libraries', array_remove(array_remove(regexp_split_to_array(
				btrim(translate(current_setting('shared_preload_libraries'), '"', '')), '\s*,\s*'), ''), 'quantadb'),
			'hba', convert_from(decode('$(encoded "$(ask 'SHOW hba_file')")', 'base64'), 'UTF8'),
			'ident', convert_from(decode('$(encoded "$(ask 'SHOW ident_file')")', 'base64'), 'UTF8'),
			'packages', string_to_array(:'packages', ','),
			'locales', ARRAY(SELECT unnest(ARRAY[datcollate, datctype]) FROM pg_database
				UNION SELECT setting FROM given WHERE name LIKE 'lc\_%' ORDER BY 1),
			'segment_mb', pg_size_bytes(current_setting('wal_segment_size')) / 1048576)::text
	END
}

# Runs on the primary, before any server restarts.
step_begin() {
	local names
	borrow_login
	if has_identity "$data"; then
		[ ! -e "$transition" ] || return 0
		sql -c 'SET search_path = public' -c 'CREATE EXTENSION IF NOT EXISTS quantadb'
		[ -z "$(ask_cluster "SELECT 1 FROM :q.quantadb_configuration WHERE name = 'pg_hba.conf'")" ] ||
			quantadb config unshare-hba
		return
	fi
	[ ! -e "$transition" ] || return 0
	if has_patroni && ! is_paused; then
		patronictl pause --wait
		echo 'changed: paused Patroni'
	fi
	answers 'SELECT NOT pg_is_in_recovery()' || die 'This server is no longer the primary. Run the playbook again.'

	# Commits go on while a standby restarts, and Patroni cannot end the wait when its other members vanish.
	names=$(ask "SELECT string_agg(DISTINCT '\"' || replace(application_name, '\"', '\"\"') || '\"', ', ')
		FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid, application_name)
		WHERE replay_lsn IS NOT NULL AND datid IS NULL AND current_setting('synchronous_standby_names') <> ''
		HAVING bool_or(sync_priority > 0)")
	[ -n "$names" ] || return 0
	sql -v names="ANY 1 ($names)" <<<"ALTER SYSTEM SET synchronous_standby_names = :'names'"
	reload
	echo 'changed: commits wait for any one standby'
}

# The server keeps replicating and archiving as before, until it is a member.
print_transition() {
	echo "quantadb.voters = ''"
	! is_member || return 0
	echo 'quantadb.require_checksums = off'
	[ ! -e "$staged/backup.conf" ] || printf '%s\n' "quantadb.backup_command = ''" "archive_command = ''"
	ask "SELECT format('%s = ''%s''', name, replace(replace(setting, '\\', '\\\\'), '''', '''''')) FROM pg_settings
		WHERE name IN ('primary_conninfo', 'primary_slot_name', 'restore_command', 'synchronous_standby_names',
			'archive_command') AND setting NOT IN ('', '(disabled)')"
}

save_original() {
	rm -rf "$original" "$original.new"
	install -d -m 700 "$original.new"
	[ ! -d "$etc" ] || cp -a "$etc" "$original.new/etc"
	cp -p "$data"/{postgresql.auto.conf,postmaster.opts} "$original.new"
	ask 'SHOW config_file' >"$original.new/config_file"
	unit_of "$(pid_line 1)" >"$original.new/unit"
	print_transition >"$original.new/transition"
	! has_patroni || in_patroni 'print(config["name"])' >"$original.new/patroni_name"
	pid_line 1,3 >"$original.new/process"
	sync "$original.new"/*
	mv "$original.new" "$original"
}

runs_as_before() { is_running && [ "$(pid_line 1,3)" = "$(cat "$original/process" 2>/dev/null)" ]; }

write_files() {
	install -d -o postgres -g postgres "/etc/postgresql/$major" "$etc" "$etc/conf.d"
	find "$etc/conf.d" -name '*.conf' ! -name quantadb-transition.conf ! -name quantadb-ansible.conf -delete
	put_file "$transition" 600 <"$original/transition"
	print_main_file | put_file "$etc/postgresql.conf" 644
	put_file "$etc/start.conf" 644 <<<auto
	[ -e "$etc/pg_ident.conf" ] || put_file "$etc/pg_ident.conf" 640
	[ -e "$etc/environment" ] || put_file "$etc/environment" 644
	install_files
	rm -rf "$previous"
	configure_token
	grep -E '^(#|quantadb\.adopted\b)' "$original/postgresql.auto.conf" |
		put_file "$data/postgresql.auto.conf" 600 || true
	has_systemd || return 0
	systemctl -q unmask "postgresql@$major-$instance"
	systemctl -q enable "postgresql@$major-$instance"
}

stop_original() {
	local unit
	unit=$(cat "$original/unit")
	[[ -z $unit || $unit == "postgresql@$major-$instance.service" ]] || systemctl -q disable "$unit"
	if [ -n "$unit" ]; then systemctl stop "$unit"; fi
	! is_running || as_postgres "$bin/pg_ctl" stop -s -m fast -t "$timeout" -D "$data"
}

go_back() {
	local unit
	unit=$(cat "$original/unit")
	! has_systemd || systemctl -q disable --now "postgresql@$major-$instance"
	rm -r "$etc"
	[ ! -d "$original/etc" ] || cp -a "$original/etc" "$etc"
	cp -p "$original"/{postgresql.auto.conf,postmaster.opts} "$data"
	if [ -n "$unit" ]; then
		systemctl -q enable --now "$unit"
	else
		as_postgres setsid -w "$bin/pg_ctl" restart -s -D "$data" -l "$data/adoption.log" >/dev/null 2>&1
	fi
	start_patroni
	die 'The server runs with its former files again. If you use Patroni, it is still paused.'
}

is_streaming() { answers "SELECT status = 'streaming' FROM pg_stat_wal_receiver" || ! echo 'it is not streaming'; }

step_move() {
	if [ ! -e "$transition" ]; then
		borrow_login
		! is_member || require_health

		# The shutdown then has little left to write.
		ask CHECKPOINT
		runs_as_before || save_original
		stop_patroni
		unset PGPASSWORD PGHOST
	fi
	if [ ! -e "$transition" ] || runs_as_before; then
		write_files
		stop_original
	fi
	if ! is_running; then
		control start || go_back
		echo "changed: the server runs as $major/$instance"
	fi
	wait_until "$timeout" ask SELECT
	if is_member; then
		await_return
	elif [ -e "$data/standby.signal" ]; then
		wait_until "$timeout" is_streaming
	else
		create_cluster "$@"
	fi
}

create_cluster() {	# name, number of standbys
	local call=quantadb_adopt
	[ "$2" -gt 0 ] || call=quantadb_init
	[ "$2" = 0 ] ||
		wait_until "$timeout" answers "SELECT count(*) > 0 FROM pg_stat_replication WHERE replay_lsn > '0/0'"
	sql -c 'SET search_path = public' -c 'CREATE EXTENSION IF NOT EXISTS quantadb'
	ask_cluster "SELECT FROM :q.$call('$1')"
	echo 'changed: created the cluster'
	wait_until "$timeout" is_ready
}

step_token() {	# role
	echo "facts: {\"token\": \"$(ask_cluster "SELECT :q.quantadb_join_token('$1')")\"}"
}

is_replica() { status 'if .state == "replica" then true else "the state is \(.state): \(.why_not)" | halt_error end'; }

step_join() {	# host and port of the primary
	local error
	if ! is_member; then
		wait_until "$timeout" answers "SELECT count(*) = 1 FROM pg_extension WHERE extname = 'quantadb'"

		# The server restarts its processes, which can end this session.
		error=$(ask_cluster "SELECT :q.quantadb_join('$1', '$input_token')" 2>&1) || [ $? = 2 ] || die "$error"
		echo 'changed: joined the cluster'
	fi
	wait_until "$timeout" is_replica
	echo "facts: {\"slot\": \"$(grep -oP "^primary_slot_name = '\K\w*" "$transition")\"}"
}

# An unused slot would retain WAL, and a value for the whole cluster would override the inventory.
step_end() {	# slots of the former standbys...
	local names name
	answers 'SELECT NOT pg_is_in_recovery()' || return 0
	sql -v slots="$*" <<<"SELECT FROM pg_replication_slots, pg_drop_replication_slot(slot_name)
		WHERE slot_name = ANY (string_to_array(:'slots', ' ')) AND NOT active"
	names=$(ask_cluster 'SELECT name FROM :q.quantadb_configuration')
	for name in $names; do quantadb config reset "$name"; done
}

"step_$3" "${@:4}"
