#!/bin/bash
#
# leave.sh
#	Turns the cluster into a primary with ordinary standbys, and can hand these back to Patroni.  These are the
#	steps of docs/deploy/migrate.md.
#
# shellcheck disable=SC2154 source-path=SCRIPTDIR # the role sets input_*
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/patroni.sh"

readonly user=quantadb_standby password_file=$home/standby.pgpass timer=/etc/systemd/system/quantadb-backup

step_check() {	# postgresql or patroni
	local found
	if [ "$1" = patroni ]; then
		borrow_login
		[ -e "$original/patroni" ] || die 'The role has not taken this machine over from a service of Patroni.' \
			'Leave without quantadb_leave_to, and set Patroni up afterward.'
		found=$(in_each_database "SELECT current_database() FROM pg_class c JOIN pg_am a ON a.oid = relam
			WHERE amname = 'quantadb' LIMIT 1")
		[ -z "$found" ] || die "Patroni would unload QuantaDB, so first convert its tables in: $found"
	fi
	if [ ! -e "$home/leaving" ]; then
		require_health
		status '[.nodes[] | select(.role | IN("voter", "witness"))] | length <= 3' >/dev/null ||
			die 'Commits will wait for only one standby, so first reduce the voters to three with quantadb_role.'
	fi
	echo "facts: {\"patroni_name\": \"$(cat "$original/patroni_name" 2>/dev/null)\"}"
}

# The machines can connect from other addresses than those in the inventory.
step_prepare() {
	local rule="hostssl replication $user all scram-sha-256"
	[ -e "$settings" ] && [ ! -e "$leaving" ] || return 0
	touch "$home/leaving"
	put_file "$password_file" 600 <<<"*:*:*:$user:$input_password"
	grep -qxF "$rule" "$etc/pg_hba.conf" || sed -i "/^local all postgres peer$/a $rule" "$etc/pg_hba.conf"
	put_file "$leaving" 644 <<<"quantadb.voters = ''"
	reload
	echo 'changed: prepared the server'
}

# Runs on the primary, removes the members without data, and returns the statement for each other member.
step_dissolve() {
	local call="SELECT * FROM :q.quantadb_dissolve('user=$user passfile=$password_file sslmode=require')"
	is_member || return 0
	answers "SELECT count(*) = 1 FROM pg_roles WHERE rolname = '$user'" || ask "CREATE ROLE $user LOGIN REPLICATION"
	printf '%s\n' 'SET password_encryption = "scram-sha-256";' "\\password $user" "$input_password" "$input_password" |
		sql >/dev/null 2>&1 || die "Could not set the password of $user."
	ask_cluster "$call \g /dev/null
		SELECT FROM :q.quantadb_nodes, :q.quantadb_remove(name) WHERE role IN ('witness', 'router');"
	echo 'changed: began to dissolve the cluster'
	echo "facts: $(ask_cluster "SELECT jsonb_object_agg(node, statement) FROM ($call) AS steps")"
}

has_left() {
	! is_member && answers "SELECT NOT pg_is_in_recovery()
		OR EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')"
}

step_leave() {	# statement
	local error
	if has_identity "$data"; then
		# The server restarts its processes, which can end this session.
		error=$(ask_cluster "${1/SELECT /SELECT :q.}" 2>&1) || [ $? = 2 ] || die "$error"
		echo 'changed: left the cluster'
	fi
	wait_until "$timeout" has_left
}

stop_address() {
	! grep -qs quantadb.conf /etc/keepalived/keepalived.conf || systemctl -q disable --now keepalived
}

# ---- ordinary replication ----

# Without backups, nothing would expire the archived WAL.  Only the primary of the moment takes one.
schedule_backups() {
	cat >"$timer.service" <<-END
		[Unit]
		Description=Backup of PostgreSQL $major/$instance

		[Service]
		Type=oneshot
		User=postgres
		WorkingDirectory=$data
		ExecCondition=/usr/bin/test ! -e standby.signal
		ExecStart=$bin/quantadb-backup backup
	END
	printf '%s\n' '[Timer]' OnCalendar=daily Persistent=true '[Install]' WantedBy=timers.target >"$timer.timer"
	systemctl daemon-reload
	systemctl -q enable --now quantadb-backup.timer
}

step_finish() {
	[ -e "$home/leaving" ] || return 0
	stop_address
	permit_patroni
	[ ! -e "$etc/conf.d/backup.conf" ] || schedule_backups
	[ ! -e "$settings" ] || grep -vE '^(# |quantadb\.(voters|cluster_name|secret_file) )' "$settings" |
		put_file "$etc/conf.d/former-cluster.conf" 640
	rm -f "$settings" "$formed_file" "$leaving" "$home"/{secret,inherited.json,leaving}
	reload
	echo 'changed: the role no longer manages this server'
}

# ---- Patroni ----

# Patroni renames the standbys, and commits must accept both names meanwhile.
step_accept() {	# Patroni's names...
	local names
	names=$(ask 'SHOW synchronous_standby_names')
	[[ $names == 'ANY 1 ('* ]] || return 0
	sql -v names="${names%)}$(printf ', "%s"' "$@"))" <<<"ALTER SYSTEM SET synchronous_standby_names = :'names'"
	reload
}

knows_own_role() {
	in_patroni 'cluster = get_dcs(config).get_cluster()
sys.exit(not cluster.get_member(config["name"], False) or not cluster.leader)'
}

# Patroni does not recognize a postmaster that is older than its PID file, as it is after a rolling restart.
has_restarted_in_place() {
	local ticks booted
	ticks=$(sed 's/.*) //' "/proc/$(pid_line 1)/stat" | cut -d' ' -f20)
	booted=$(sed -n 's/^btime //p' /proc/stat)
	[ $(($(pid_line 3) - booted - ticks / $(getconf CLK_TCK))) -gt 2 ]
}

# The server otherwise keeps running.  It reads Patroni's file from here on, also if that is in another directory.
step_start_patroni() {
	local file
	if ! has_patroni; then
		stop_address
		if has_restarted_in_place; then
			control restart
			wait_until "$timeout" has_left
		fi
		systemctl -q disable "postgresql@$major-$instance"
		file=$(cat "$original/config_file")
		if [ "$file" = "$etc/postgresql.conf" ]; then
			rm -r "$etc"
			cp -a "$original/etc" "$etc"
		else
			put_file "$etc/postgresql.conf" 644 <<<"data_directory = '$data'"$'\n'"include '$file'"
		fi
		put_file "$etc/start.conf" 644 <<<manual

		# Patroni's own sessions may not work with the inventory's defaults.
		reload
		start_patroni
		echo 'changed: started Patroni'
	fi
	wait_until "$timeout" knows_own_role
}

has_chosen_standby() {
	in_patroni 'cluster = get_dcs(config).get_cluster()
sys.exit(bool(cluster.config.data.get("synchronous_mode")) and not cluster.sync.sync_standby)'
}

# Patroni may never replace a record of synchronous standbys that names another leader.
step_resume() {
	borrow_login
	if is_paused; then
		in_patroni 'get_dcs(config).delete_sync_state()'
		patronictl resume --wait
	fi
	ask "DROP ROLE IF EXISTS $user"
	echo 'changed: resumed Patroni'
}

runs_under_patroni() { grep -qF "/$(cat "$original/patroni")" "/proc/$(pid_line 1)/cgroup"; }

# This unloads the library, and ends Debian's service.
step_restart() {
	borrow_login
	if ! runs_under_patroni; then
		ask CHECKPOINT
		patronictl restart --force "$(in_patroni 'print(config["scope"])')" "$(cat "$original/patroni_name")"
		wait_until "$timeout" runs_under_patroni
		echo 'changed: Patroni has restarted the server'
	fi
	borrow_login
	wait_until "$timeout" has_left
}

step_hand_over() {
	borrow_login
	if [ ! -e "$data/standby.signal" ]; then
		ask 'ALTER SYSTEM RESET synchronous_standby_names'
		reload
		wait_until "$timeout" has_chosen_standby
	fi
	[ "$(cat "$original/config_file")" = "$etc/postgresql.conf" ] || rm -rf "$etc"
	rm -f "$password_file" "$home"/{secret,inherited.json,leaving}
	echo 'changed: the role no longer manages this server'
}

"step_$3" "${@:4}"
