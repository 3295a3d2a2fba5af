# shellcheck shell=bash
#
# environment.sh
#	Part of the entrypoint: messages, environment variables, and the user that runs the server.
#
runtime=/tmp/quantadb

say() { printf 'quantadb-entrypoint: %s\n' "$*" >&2; }

die() {	# message, hint
	say "error: $1"
	[ $# = 1 ] || say "hint: $2"
	exit 1
}

read_variable_file() {	# name of the variable
	local name=$1 file_variable=$1_FILE value
	[ -n "${!file_variable:-}" ] || return 0
	[ -z "${!name:-}" ] || die "both $name and $file_variable are set"
	value=$(cat -- "${!file_variable}") || die "could not read the file that $file_variable names"
	export "$name=$value"
	unset "$file_variable"
}

read_environment() {
	local name
	for name in POSTGRES_PASSWORD POSTGRES_USER POSTGRES_DB POSTGRES_INITDB_ARGS; do
		read_variable_file $name
	done
	export POSTGRES_USER=${POSTGRES_USER:-postgres}
	export POSTGRES_DB=${POSTGRES_DB:-$POSTGRES_USER} PGUSER=$POSTGRES_USER
	[[ ${PGDATA:-} == /?* ]] || die "PGDATA must be an absolute path"
	[[ ${POSTGRES_INITDB_WALDIR:-/} == /* ]] || die "POSTGRES_INITDB_WALDIR must be an absolute path"
	[[ $(realpath -m "${POSTGRES_INITDB_WALDIR:-/}")/ != "$(realpath -m "$PGDATA")"/* ]] ||
		die "POSTGRES_INITDB_WALDIR must be outside PGDATA" "To keep the WAL in the data directory, do not set it."
	[[ ${QUANTADB_BACKUP:-off} =~ ^(on|off)$ ]] || die "QUANTADB_BACKUP must be \"on\" or \"off\""
	[[ ${QUANTADB_SEED:-member} =~ ^(member|backup)$ ]] || die "QUANTADB_SEED must be \"member\" or \"backup\""
	[ "${QUANTADB_SEED:-}" != backup ] || backups_enabled || die "QUANTADB_SEED=backup needs QUANTADB_BACKUP=on"
	[[ -d ${QUANTADB_PASSWORD_DIR:-/} && ${QUANTADB_PASSWORD_DIR:-/} == /* ]] || die "QUANTADB_PASSWORD_DIR must be the absolute path of a directory"
	[[ -z ${QUANTADB_ACCOUNTS_FILE:-} || (-f $QUANTADB_ACCOUNTS_FILE && $QUANTADB_ACCOUNTS_FILE == /*) ]] ||
		die "QUANTADB_ACCOUNTS_FILE must be the absolute path of a file"
	[[ -z ${QUANTADB_APP_OWNER:-} || -n ${QUANTADB_APP_DATABASE:-} ]] || die "QUANTADB_APP_OWNER needs QUANTADB_APP_DATABASE"
}

backups_enabled() { [ "${QUANTADB_BACKUP:-off}" = on ]; }

drop_privileges() {	# command
	local directory
	for directory in "$PGDATA" ${POSTGRES_INITDB_WALDIR:+"$POSTGRES_INITDB_WALDIR"}; do
		mkdir -p "$directory"
		find -H "$directory" ! -user postgres -exec chown -h postgres: {} +
	done
	HOME=~postgres exec setpriv --reuid postgres --regid postgres --init-groups "$@"
}

prepare_runtime_directory() {
	{ mkdir -p $runtime && [ -O $runtime ] && rm -f $runtime/probe; } ||
		die "could not create directory \"$runtime\"" "With a read-only root file system, mount a tmpfs on /tmp."
}

# initdb refuses to run if the user ID has no name, so provide one if /etc/passwd does not.
with_user_name() {	# command
	if getent passwd "$(id -u)" >/dev/null; then
		"$@"
	else
		echo "postgres:x:$(id -u):$(id -g)::/tmp:/bin/sh" >$runtime/passwd
		echo "postgres:x:$(id -g):" >$runtime/group
		LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD=$runtime/passwd NSS_WRAPPER_GROUP=$runtime/group "$@"
	fi
}
