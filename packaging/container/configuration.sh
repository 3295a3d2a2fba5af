# shellcheck shell=bash disable=SC2154 # the variables of the other parts
#
# configuration.sh
#	Part of the entrypoint: the server's main configuration file.
#
# The file is generated at each start, outside the data directory, so that neither a restore nor a
# copied volume brings the values of another server.  It includes the user's files instead of copying
# them, so a reload sees their changes.
#

assign() {	# parameter, value; prints nothing if the value is empty
	local value=${2//\\/\\\\}
	value=${value//\'/\'\'}
	[ -z "$value" ] || printf "%s = '%s'\n" "$1" "${value//$'\n'/ }"
}

# Print the value that the server would use.
setting() { postgres "${server_options[@]}" -C "$1"; }

# The same for a parameter that only a configuration file defines.  If none does, the error names it.
optional_setting() {
	local error
	setting "$1" 2>/dev/null || error=$(setting "$1" 2>&1) || [[ $error == *"$1"* ]] ||
		die "could not read parameter $1: $error"
}

# A file that the command line names takes the place of postgresql.conf.
include_user_file() {
	local option file=
	for option in "${user_options[@]}"; do
		[[ ! $option =~ ^(--|-c)?config[-_]file=(.*) ]] || file=${BASH_REMATCH[2]}
	done
	if [ -n "$file" ]; then
		assign include "$(realpath -ms "$file")"
	elif [ -e "$PGDATA/postgresql.conf" ]; then
		assign include "$PGDATA/postgresql.conf"
	fi
}

print_configuration() {	# settings for backups
	echo "# Generated at each start of the container.  Put your settings into /etc/quantadb/conf.d."
	cat <<-END
		listen_addresses = '*'
		shared_preload_libraries = 'quantadb'
		wal_log_hints = on
		quantadb.listen_addresses = '*'
		quantadb.router_replica_port = 9433
		quantadb.watch_files = on
		quantadb.cluster_name = 'quantadb'
		quantadb.voters = ''
		quantadb.http_port = 8432
	END
	assign quantadb.monitor_token_file "$runtime/monitor_token"
	include_user_file
	# Other containers may expect the socket in the official image's directory.
	if [ -w /var/run/postgresql ]; then
		assign unix_socket_directories /tmp,/var/run/postgresql
	else
		assign unix_socket_directories /tmp
	fi
	[ ! -e /etc/quantadb/hba/pg_hba.conf ] || assign hba_file /etc/quantadb/hba/pg_hba.conf
	assign quantadb.cluster_name "${QUANTADB_CLUSTER_NAME:-}"
	assign quantadb.voters "${QUANTADB_VOTERS:-}"
	assign quantadb.secret_file "${QUANTADB_SECRET_FILE:-}"
	assign quantadb.found "${QUANTADB_FOUND:-}"
	assign quantadb.join_as "${QUANTADB_JOIN_AS:-}"
	assign quantadb.advertise_host "${QUANTADB_ADVERTISE_HOST:-}"
	echo "$1"
	assign include_dir /etc/quantadb/conf.d
}

# Add quantadb to a list of libraries that the user has set.  The command line is the last resort,
# because the server then reports a pending restart after each reload.
keep_library_loaded() {
	local libraries pattern='(^|[,/" ])quantadb(\.so)?($|[," ])'
	libraries=$(setting shared_preload_libraries)
	[[ ! $libraries =~ $pattern ]] || return 0
	libraries=quantadb${libraries:+,$libraries}
	assign shared_preload_libraries "$libraries" >>"$runtime/postgresql.conf"
	[ "$(setting shared_preload_libraries)" = "$libraries" ] || server_options+=(-c "shared_preload_libraries=$libraries")
}

# Also sets server_options, the server's command line.
write_configuration() {
	local directory name backup_settings
	server_options=("${user_options[@]}" -c "config_file=$runtime/postgresql.conf")
	print_configuration '' >"$runtime/postgresql.conf"
	directory=$(setting data_directory)
	[ "$directory" -ef "$PGDATA" ] || die "the data directory is set to \"$directory\", but PGDATA is \"$PGDATA\"" "Set only PGDATA."
	if backups_enabled; then
		# The repository's path depends on the name, which a file may have set.
		name=$(setting quantadb.cluster_name)
		export QUANTADB_CLUSTER_NAME=$name
		echo "$name" >"$runtime/cluster_name"	# QUANTADB_BACKUP_NAME_FILE
		backup_settings=$(quantadb-backup settings)
		print_configuration "$backup_settings" >"$runtime/postgresql.conf"
	fi
	keep_library_loaded
}

# Tell quantadb-health what to check.  Until then, the container is not healthy.
publish_probe() {
	local port http_port kind=cluster
	port=$(setting port)
	http_port=$(setting quantadb.http_port)
	[ -n "$voters" ] || kind=plain
	echo "$kind $port $http_port $PGDATA" >"$runtime/probe"
}

withdraw_probe() { rm "$runtime/probe"; }
