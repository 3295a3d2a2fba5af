#!/usr/bin/env bash
#
# quantadb-entrypoint [postgres] [OPTION...] | COMMAND...
#	Creates the data directory if necessary, and runs the server.  Other commands are run as they are.
#
# A server with a list of voters starts from a blank data directory, which is replaced by a clone if
# another server has data.  Only if all listed servers are blank does one of them stop, so that this
# script can fill its directory.  A restore or the initialization scripts therefore run once per cluster.
# Both need a permission (create-cluster.sh), except a restore that can ask all replicas first.
#
# shellcheck disable=SC2034,SC2154 # variables shared with the other parts
set -euo pipefail
parts=$(dirname "$(readlink -f "$0")")
# shellcheck source=/dev/null
{
	. "$parts/environment.sh"
	. "$parts/configuration.sh"
	. "$parts/monitoring.sh"
	. "$parts/data_directory.sh"
	. "$parts/initialize.sh"
	. "$parts/peers.sh"
	. "$parts/version.sh"
	. "$parts/upgrade.sh"
}

starts_server() {	# command
	local argument
	[ "$1" = postgres ] || return 1
	for argument in "${@:2}"; do
		case $argument in
		-V | --version | '-?' | --help | --describe-config | -C | --single) return 1 ;;
		esac
	done
}

# Return only if the server has stopped because all listed servers are blank, or to be seeded.
run_blank_server() {	# values of quantadb.stop_if_blank and quantadb.stop_to_seed
	rm -f "$PGDATA"/quantadb.{all_blank,seed_from}
	publish_probe
	# The server gets these signals too, and the shell handles them after the server has exited.
	trap 'exit $?' INT TERM QUIT
	run_server -c "quantadb.stop_if_blank=$1" -c "quantadb.stop_to_seed=$2"
	stop_on_signal
	[[ -e $PGDATA/quantadb.all_blank || -e $PGDATA/quantadb.seed_from ]] || exit 0
	withdraw_probe
}

stop_on_signal() { trap 'die "interrupted before the server was started"' INT TERM QUIT; }

[[ $# != 0 && $1 != -* ]] || set -- postgres "$@"
starts_server "$@" || exec "$@"
read_environment
quantadb-wait-for-storage "$PGDATA" ${POSTGRES_INITDB_WALDIR:+"$POSTGRES_INITDB_WALDIR"}
[ "$(id -u)" != 0 ] || drop_privileges "$0" "$@"
user_options=("${@:2}")
stop_on_signal
trap : HUP

prepare_runtime_directory
open_data_directory
write_configuration
voters=$(setting quantadb.voters)
[ -n "$voters" ] || ! backups_enabled || die "QUANTADB_BACKUP needs a list of voters" "For a single server, list only that one."

ask_the_others=true
if [ ! -e "$PGDATA/PG_VERSION" ]; then
	if [ -z "$voters" ]; then
		create_filled_directory true
	else
		create_blank_directory
		# Filling the directory would make no difference, so the cluster can form without a restart.
		replicas=$(optional_setting "$replicas_parameter")
		has_initial_content || [ -n "$replicas" ] || ask_the_others=false
	fi
fi
# A server that is cloned in place never leaves the loop below.
follow_accounts
follow_cluster_as_router
follow_secret
take_operator_permission
stop_if_blank=on stop_to_seed=off pause=1
if { backups_enabled && knows_replicas; } || has_existed; then stop_if_blank=always; fi
[ "${QUANTADB_SEED:-}" != backup ] || stop_to_seed=on
while [ -n "$voters" ] && $ask_the_others && is_unfilled; do
	run_blank_server $stop_if_blank $stop_to_seed
	if [ -e "$PGDATA/quantadb.seed_from" ]; then
		create_seeded_directory
		stop_to_seed=off
	elif replicas_are_blank; then
		take_operator_permission
		if [[ -s $PGDATA/quantadb.all_blank || -e $permission ]]; then
			say "all listed servers are blank, so this one creates the cluster's data"
			create_filled_directory true
		else
			say "all listed servers are blank, so this one looks for a backup"
			create_filled_directory false
			stop_if_blank=on
		fi
	else
		# The server then looks again, because a voter's volume can come back, or the list can change.
		sleep $pause
		pause=$((pause < 16 ? 2 * pause : 30))
	fi
done

publish_probe
# With several default hosts, libpq would refuse the connection strings of subscriptions that have only hostaddr.
[[ ${PGHOST:-} != /tmp,localhost ]] || PGHOST=/tmp
has_two_versions || exec env -u POSTGRES_PASSWORD postgres "${server_options[@]}"
trap 'exit $?' INT TERM QUIT
run_server
