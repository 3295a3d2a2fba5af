# shellcheck shell=bash disable=SC2034 # the scripts use the variables
#
# common.sh
#	What the role's scripts share.  Each is called as "SCRIPT MAJOR[/NAME] TIMEOUT STEP ARGUMENT...", runs as
#	root, and can be repeated.  action_plugins/quantadb_step.py describes their input and output.
#
set -euo pipefail
export LC_ALL=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin
unset "${!PG@}"
umask 022
cd /

# Ansible provides a terminal, at which nobody would answer a question or leave a pager.
exec </dev/null
export PAGER=cat SYSTEMD_PAGER=cat SYSTEMD_COLORS=0

die() { echo "$*" >&2; exit 1; }

readonly home=/etc/quantadb timeout=$2
readonly token_file=$home/monitor_token staged=$home/staged original=$home/original

use_server() {	# MAJOR[/NAME] of Debian's tools; data directory, if that configuration does not exist
	major=${1%/*} instance=main
	[[ $1 != */* ]] || instance=${1#*/}
	bin=/usr/lib/postgresql/$major/bin etc=/etc/postgresql/$major/$instance
	data=${2:-$(pg_conftool -s "$major" "$instance" show data_directory 2>/dev/null || true)}
	data=${data:-/var/lib/postgresql/$major/$instance}
	settings=$etc/conf.d/quantadb-ansible.conf formed_file=$etc/conf.d/quantadb-formed.conf
	token_setting=$etc/conf.d/quantadb-monitor.conf

	# These follow the role's settings, and override them during an adoption and while the cluster ends.
	transition=$etc/conf.d/quantadb-transition.conf leaving=$etc/conf.d/quantadb-leaving.conf
}
[ -z "$1" ] || use_server "$1" "${surveyed_data:-}"

# ---- SQL ----

# The server, a database or a role can have any default, and "public" can have better matching functions.
session_options() {
	printf -- '-c %s ' search_path=pg_catalog role=none 'default_transaction_isolation=read\ committed' \
		default_transaction_read_only=off standard_conforming_strings=on client_min_messages=warning \
		exit_on_error=off {statement,lock,idle_session,idle_in_transaction_session}_timeout=0
	[ "$major" -lt 17 ] || echo '-c transaction_timeout=0'
}

pid_line() { sed -n "$1p" "$data/postmaster.pid" 2>/dev/null || true; }
as_postgres() { runuser -u postgres -- "$@"; }

as_client() {	# command...
	local socket
	socket=$(pid_line 5)
	[[ -z $socket || $socket == [/@]* ]] || socket=$data/$socket
	PGHOST=${PGHOST:-${socket:-/var/run/postgresql}} PGPORT=$(pid_line 4) PGCLIENTENCODING=UTF8 PGCONNECT_TIMEOUT=30 \
		PGDATABASE=${PGDATABASE:-postgres} as_postgres "$@"
}

psql=(psql -XAtqw -v ON_ERROR_STOP=1)
sql() { PGOPTIONS=$(session_options) as_client setsid -w "$bin/${psql[0]}" "${psql[@]:1}" "$@"; }
ask() { sql -c "$1"; }
quantadb() { as_client "$bin/quantadb" "$@"; }

# The extension's schema is :q.  The statements stay off the command line, and out of the server's log.
ask_cluster() {	# statements, options of psql...
	sql "${@:2}" <<-END
		SET log_statement = none; SET log_min_duration_statement = -1; SET log_min_error_statement = panic;
		SET log_min_duration_sample = -1; SET log_transaction_sample_rate = 0;
		SELECT extnamespace::regnamespace AS q FROM pg_extension WHERE extname = 'quantadb' \gset
		$1
	END
}

in_each_database() {	# statements
	local databases hex name
	databases=$(ask "SELECT encode(convert_to(datname, 'UTF8'), 'hex') FROM pg_database
		WHERE datallowconn AND datconnlimit <> -2")
	for hex in $databases; do
		# The dot keeps a newline at the end of the name.
		name=$(ask "SELECT convert_from(decode('$hex', 'hex'), 'UTF8') || '.'")
		PGDATABASE=${name%.} sql <<<"$1"
	done
}

# ---- the server ----

is_running() { as_postgres "$bin/pg_ctl" status -D "$data" >/dev/null 2>&1; }
has_identity() { [ -e "$1/quantadb/identity" ] || [ -e "$1/quantadb/identity.copy" ]; }

# A witness or router member runs inside an ordinary server.
is_guest() { has_identity "$data/quantadb_witness/pg_replslot"; }
is_member() { has_identity "$data" || is_guest; }
has_directory() { [ -n "$(ls -A "$data/" 2>/dev/null)" ]; }
has_pending() { [ "$(ask 'SELECT bool_or(pending_restart) FROM pg_settings')" = t ]; }
answers() { [ "$(ask "$1")" = t ]; }
system_identifier() { "$bin/pg_controldata" "$data" 2>/dev/null | grep -oP 'system identifier: *\K\d+' || true; }
has_systemd() { [ -d /run/systemd/system ]; }

# Has a package replaced the program or one of its libraries since the server started?
runs_old_files() { is_running && grep -qE ' /usr/lib/postgresql/.* \(deleted\)$' "/proc/$(pid_line 1)/maps"; }

control() {	# start, stop or restart
	pg_ctlcluster "$major" "$instance" "$1" && { [ "$1" = stop ] || is_running; } && return
	echo "Could not $1 the server: $(tail -n 8 "/var/log/postgresql/postgresql-$major-$instance.log")" >&2
	return 1
}

reload() { as_postgres "$bin/pg_ctl" reload -s -D "$data"; }

# The file is replaced at once, and survives a power failure.
put_file() {	# path, mode; the content is on standard input
	install -o postgres -g postgres -m "$2" /dev/null "$1.new"
	cat >"$1.new"
	sync "$1.new"
	mv "$1.new" "$1"
}

# The command would wait for ever for a store that does not answer.
list_backups() { as_postgres timeout "$timeout" "$bin/quantadb-backup" list; }

# ---- the cluster ----

status() { curl -sf --noproxy '*' -m 10 http://127.0.0.1:8432/cluster/status | jq -er "$@"; }

# The command prints why it is not satisfied.
wait_until() {	# seconds, command...
	local end=$((SECONDS + $1)) reason
	until reason=$("${@:2}" 2>&1); do
		[ $SECONDS -lt $end ] || die "Gave up after $1 s: ${reason:-no success with: ${*:2}}"
		sleep 0.5
	done
}

is_ready() {
	local answer
	answer=$(curl -sS --fail-with-body --noproxy '*' -m 10 http://127.0.0.1:8432/readiness) ||
		[[ $answer == *'"this node is drained"'* ]] || { echo "$answer"; return 1; }
}

is_healthy() {
	# shellcheck disable=SC2016 # variables of jq
	status 'def works: .state | IN("primary", "replica", "witness", "router");
		[.nodes[] | select(.role | IN("voter", "witness", "learner")) | select(works | not) | "\(.name) is \(.state)"]
		+ [select(works | not) | "this member is \(.state)"]
		+ [select(.can_lose < 1) | "can_lose is \(.can_lose)"]
		| if . == [] then true else "the cluster cannot spare a member: " + join(", ") | halt_error end'
}

require_health() { wait_until $((timeout < 60 ? timeout : 60)) is_healthy; }

await_return() {
	wait_until "$timeout" is_healthy

	# Only then has the new router taken the port, so that this machine could take the clients' address.
	is_guest || wait_until "$timeout" is_ready
}

# The library that reads this file must know the parameter, so a member gets it in its turn of an upgrade.
configure_token() {
	[ ! -e "$token_setting" ] && grep -qaF quantadb.monitor_token_file "${bin%/bin}/lib/quantadb.so" || return 0
	put_file "$token_setting" 644 <<<"quantadb.monitor_token_file = '$token_file'"
	echo "changed: wrote $token_setting"
}
