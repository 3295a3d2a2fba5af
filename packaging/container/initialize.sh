# shellcheck shell=bash disable=SC2154,SC2030,SC2031 # the variables of the other parts; PGDATA in a subshell
#
# initialize.sh
#	Part of the entrypoint: creates the contents of a data directory, with initdb or from a backup.
#
scripts=/docker-entrypoint-initdb.d

allows_login() { [ -n "${POSTGRES_PASSWORD:-}" ] || [ "${POSTGRES_HOST_AUTH_METHOD:-}" = trust ]; }

has_accounts() { [ -n "${QUANTADB_APP_DATABASE:-}${QUANTADB_PASSWORD_DIR:-}${QUANTADB_ACCOUNTS_FILE:-}" ]; }

needs_sql() { [ "$POSTGRES_DB" != postgres ] || [ -n "${QUANTADB_APP_DATABASE:-}" ] || compgen -G "$scripts/*" >/dev/null; }

# The operator sets this parameter once a cluster has had a primary.  It is read each time, because the
# operator takes it back on request.  Elsewhere it is not defined.
operator_says() {	# on or off
	local value
	value=$(optional_setting quantadb_operator.existed) || exit
	[ "$value" = "$1" ]
}

has_existed() { operator_says on; }

take_operator_permission() { if is_unfilled && operator_says off; then touch "$permission"; fi; }

# The operator recognizes the exit status.
refuse_empty_cluster() {
	say "error: the cluster has existed, but no voter has its data, and no backup was restored"
	say "hint: Bring back a volume or a backup.  To create an empty cluster, set replaceLostCluster in the resource."
	exit 66
}

# Would create_filled_directory do anything that create_blank_directory does not?
has_initial_content() { backups_enabled || needs_sql || ! allows_login || has_existed; }

# The data directory is being replaced, so its configuration files do not count.
refuses_checksums() (
	PGDATA=$runtime/no_data
	server_options=("${user_options[@]}" -c "config_file=$PGDATA.conf")
	mkdir -p "$PGDATA" && print_configuration '' >"$PGDATA.conf" &&
		is_off "$(optional_setting quantadb.require_checksums)"
)

is_off() { [[ ${1,,} =~ ^(off?|f|fa|fal|fals|false|no?|0)$ ]]; }

run_initdb() {
	local options=() method=${POSTGRES_HOST_AUTH_METHOD:-scram-sha-256}
	eval "options=(${POSTGRES_INITDB_ARGS:-})"
	if ! refuses_checksums; then
		[[ ${options[*]} != *--no-data-checksums* ]] ||
			say "warning: ignoring --no-data-checksums, because quantadb.require_checksums is on"
		options+=(--data-checksums)
	fi
	[ -z "${POSTGRES_PASSWORD:-}" ] || options+=(--pwfile=/dev/stdin)
	[ "$method" != trust ] || say "warning: with POSTGRES_HOST_AUTH_METHOD=trust, anyone who can connect is a superuser"
	with_user_name initdb --no-sync --no-instructions --username="$POSTGRES_USER" "${options[@]}" "$staged" <<<"${POSTGRES_PASSWORD:-}"
	printf '\nhost all all all %s\n' "$method" >>"$staged/pg_hba.conf"
}

# Shell scripts that were written for the official image call these two functions.
docker_process_sql() { psql --no-psqlrc --no-password --set ON_ERROR_STOP=1 "$@"; }

file_env() {	# name of a variable that can have a _FILE form, default
	read_variable_file "$1"
	export "$1=${!1:-${2:-}}"
}

run_script() {	# file
	say "running $1"
	case $1 in
	*.sh) if [ -x "$1" ]; then "$1"; else bash -e -o pipefail -c '. "$0"' "$1"; fi ;;
	*.sql) docker_process_sql --file "$1" ;;
	*.sql.gz) gzip -dc "$1" | docker_process_sql --file - ;;
	*.sql.xz) xz -dc "$1" | docker_process_sql --file - ;;
	*.sql.zst) zstd -dc "$1" | docker_process_sql --file - ;;
	esac
}

configuration_checksum() { cat "$PGDATA"/{postgresql.conf,postgresql.auto.conf,pg_hba.conf,pg_ident.conf} | cksum; }

# The other nodes keep their own configuration files.  They would differ from this node after a
# failover.
check_configuration() {	# script, checksum from before it ran
	[[ $voters == *,* && $(configuration_checksum) != "$2" ]] || return 0
	die "$1 changed the server's configuration, which the other nodes do not copy" \
		"Instead of using ALTER SYSTEM or editing files, give all nodes /etc/quantadb/conf.d and /etc/quantadb/hba/pg_hba.conf."
}

# The scripts need the application's database, and can create roles that have a password file.
create_accounts() {
	has_accounts || return 0
	"$parts/accounts.sh" create ||
		die "could not create the accounts" "The next start initializes the data directory again."
}

# The temporary server accepts no TCP connections and is not part of any cluster.
run_scripts() (
	local file options port sockets checksum
	checksum=$(configuration_checksum)
	port=$(setting port)
	sockets=$(setting unix_socket_directories)
	options=("${server_options[@]}" -c "$temporary_server_mark" -c listen_addresses= -c "hba_file=$PGDATA/pg_hba.conf"
		-c archive_mode=off -c quantadb.voters= -c quantadb.listen_addresses=localhost)
	export PGHOST=${sockets%%,*} PGPORT=$port PGDATABASE=$POSTGRES_DB PGPASSWORD=${POSTGRES_PASSWORD:-} PGCTLTIMEOUT=3600
	export -f docker_process_sql file_env read_variable_file die say
	pg_ctl --silent start --options "${options[*]@Q}"
	QUANTADB_PASSWORD_DIR='' create_accounts
	docker_process_sql --dbname postgres --set name="$POSTGRES_DB" <<-'END'
		SELECT format('CREATE DATABASE %I', :'name') WHERE :'name' NOT IN (SELECT datname FROM pg_database) \gexec
	END
	for file in "$scripts"/*; do
		case $file in
		*.sh | *.sql | *.sql.gz | *.sql.xz | *.sql.zst)
			run_script "$file" || die "$file failed" "The next start initializes the data directory again."
			check_configuration "$file" "$checksum"
			;;
		*) [ ! -e "$file" ] || say "ignoring $file" ;;
		esac
	done
	create_accounts
	pg_ctl --silent stop --mode fast
)

# The process must not be a child of the postmaster, or hold the lock on the data directory.  Only one runs.
# The kubelet takes up to two minutes to update a Secret in a pod.
# A blank directory that is no member is left alone, because it may only host a witness.
follow_accounts() {
	local port
	# shellcheck disable=SC2016 # expanded by that shell
	local ready=(sh -c '{ [ -e "$PGDATA/quantadb/identity" ] || [ ! -e "$0" ]; } && quantadb-health' "$unfilled")
	has_accounts || return 0
	port=$(setting port)
	PGHOST=/tmp PGPORT=$port setsid --fork flock --nonblock "$runtime/accounts.lock" \
		env -u POSTGRES_PASSWORD "$parts/accounts.sh" follow 180 "${ready[@]}" </dev/null 9<&-
}

# Return false if there is no backup to restore.
restore_backup() {	# whether one is required
	local status=0
	backups_enabled || return 1
	with_user_name quantadb-backup restore "$staged" || status=$?
	[ $status = 0 ] || ! $1 || refuse_empty_cluster
	[[ $status == [03] ]] || die "could not restore a backup: quantadb-backup exited with status $status"
	return $status
}

# The backup may predate the checksums, or have no objects.  Either would keep the server from creating the cluster.
prepare_restored_data() {
	local disabled='Data page checksum version: *0'
	if ! refuses_checksums && LC_ALL=C pg_controldata "$staged" | grep -x "$disabled" >/dev/null; then
		say "enabling data checksums, which the backup lacks"
		pg_checksums --enable --no-sync --pgdata "$staged" || say "warning: could not enable data checksums"
	fi
	touch "$permission"
}

# No password is required, because a clone usually replaces this directory.
create_blank_directory() {
	begin_contents
	run_initdb
	install_staged_contents
	touch "$unfilled"
	finish_contents
	write_configuration
}

return_to_blank_directory() {
	discard_contents
	finish_contents
	create_blank_directory
}

# Without a backup or the permission, this leaves a blank directory.
create_filled_directory() {	# whether a new database is permitted
	local existed=false
	! has_existed || existed=true
	backups_enabled || ! $existed || refuse_empty_cluster
	begin_contents
	if restore_backup $existed; then
		prepare_restored_data
		install_staged_contents
	elif ! $1; then
		return_to_blank_directory
		return
	else
		allows_login || die "the superuser of a new database needs a password" \
			"Set POSTGRES_PASSWORD or POSTGRES_PASSWORD_FILE."
		run_initdb
		install_staged_contents
		write_configuration
		if needs_sql; then with_user_name run_scripts; fi
	fi
	finish_contents
	write_configuration
}

# Restore the cluster's newest backup as a standby.  After an error, leave a blank directory, which is
# then cloned from a member.  As with a clone, the server keeps its own configuration files.
create_seeded_directory() {
	local source own_files=(postgresql.conf postgresql.auto.conf pg_hba.conf pg_ident.conf)
	source=$QUANTADB_CLUSTER_NAME/$(<"$PGDATA/quantadb.seed_from")
	mkdir -p "$runtime/own"
	cp -t "$runtime/own" "${own_files[@]/#/$PGDATA/}"
	begin_contents
	if with_user_name env -u QUANTADB_RESTORE_TIME "QUANTADB_RESTORE_FROM=$source" quantadb-backup restore --standby "$staged"; then
		cp --remove-destination -t "$staged" "${own_files[@]/#/$runtime/own/}"
		install_staged_contents
		finish_contents
		write_configuration
	else
		say "could not restore a backup of \"$source\", so this server copies the data from a member"
		return_to_blank_directory
	fi
}
