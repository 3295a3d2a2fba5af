#!/usr/bin/env bash
#
# cluster.sh ROOT DIRECTORY apt|upgrade|source
#	Boots three copies of the Debian in ROOT, and forms a cluster on them as the manual says.
#	Prints TAP lines.  run.sh calls this in new network and mount namespaces.
#
#	apt		installs this release from the repository in /srv/repo
#	upgrade	installs 0.5.0 from there, and upgrades one machine after another under routed sessions
#	source	expects that "make install" has been run
#
set -euo pipefail
base=$1 directory=$2 way=$3
nodes=(1 2 3)
export DEBIAN_FRONTEND=noninteractive

# shellcheck source=test/packages/machines.sh
. "$(dirname "$0")/machines.sh"

# One session on each router inserts numbers.  psql exits at the first error, and does not reconnect.
start_sessions() {
	local n
	rm -f "$directory/stop"
	sessions=()
	for n in "${nodes[@]}"; do
		{
			local count=0
			echo "SET app.node = $n;"
			until [ -e "$directory/stop" ]; do
				echo "INSERT INTO t VALUES (current_setting('app.node')::int, $((++count)));"
				sleep 0.1
			done
			echo "$count" >"$directory/count$n"
		} | on "$n" psql -Xq -v ON_ERROR_STOP=1 "host=10.0.0.$n port=9432 user=app password=secret dbname=postgres" &
		sessions+=($!)
	done
	await 3 ask 1 'SELECT count(DISTINCT node) FROM t'
}

check_sessions() {	# what they have been through
	local n copy count
	touch "$directory/stop"
	for n in "${nodes[@]}"; do
		wait "${sessions[n - 1]}" || die "the session of n$n was lost"
		count=$(cat "$directory/count$n")
		for copy in "${nodes[@]}"; do
			await "$count|$count" ask "$copy" "SELECT count(*), count(DISTINCT n) FROM t WHERE node = $n"
		done
	done
	passed "the sessions of all routers survive $1, and each node has each row once"
	ask "$(primary)" 'DELETE FROM t'
	await 0 ask 1 'SELECT count(*) FROM t'
}

upgrade_node() {	# node
	on "$1" apt-get -qy upgrade >&2
	on "$1" systemctl restart postgresql
	await 1 ask "$1" "SELECT count(*) FROM pg_settings WHERE name = 'quantadb.read_if_marked'"
	await_health
}

upgrade_cluster() {
	start_sessions
	upgrade_node 3
	upgrade_node 2
	on 1 runuser -u postgres -- quantadb switchover n2 >&2
	await_health
	upgrade_node 1
	ask 2 'ALTER EXTENSION quantadb UPDATE'
	check_sessions '"apt upgrade" from 0.5.0'
}

kill_primary() {
	local old
	start_sessions
	old=$(primary)
	on "$old" sh -c "kill -KILL \$(systemctl show --value -p MainPID postgresql@$major-main)"
	await 1 on "$old" systemctl show --value -p NRestarts "postgresql@$major-main"
	await_health
	check_sessions 'a killed primary, which systemd starts again'
}

begin_machines
version=$(sed -nE "s/^default_version = '(.*)'/\1/p" quantadb.control)
for n in "${nodes[@]}"; do
	boot "$n"
	case $way in
	apt) on "$n" apt-get -qy install "postgresql-$major-quantadb" >&2 ;;
	upgrade) on "$n" apt-get -qy install "postgresql-$major-quantadb=0.5.0" >&2 ;;
	esac
	configure "$n"
done
on 1 runuser -u postgres -- sh -c 'command -v quantadb-backup' >/dev/null || [ "$way" = upgrade ] ||
	die 'quantadb-backup is not on the path'
form_cluster
passed 'three machines form a cluster'
[ "$way" != upgrade ] || upgrade_cluster
await "$version" ask 1 "SELECT extversion FROM pg_extension WHERE extname = 'quantadb'"
kill_primary
