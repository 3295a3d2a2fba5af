#!/usr/bin/env bash
#
# cluster.sh ROOT DIRECTORY apt|upgrade|source
#	Boots three copies of the Debian in ROOT, and forms a cluster on them as the manual says.
#	Prints TAP lines.  run.sh calls this in new network and mount namespaces.
#
#	apt		installs this release from the repository in /srv/repo
#	upgrade	installs 0.3.0 from there, and upgrades one machine after another under routed sessions
#	source	expects that "make install" has been run
#
set -euo pipefail
base=$1 directory=$2 way=$3
nodes=(1 2 3)
export DEBIAN_FRONTEND=noninteractive

die() { echo "not ok - $(basename "$base"): $*"; exit 1; }
passed() { echo "ok - $(basename "$base"): $*"; }

on() {	# node, command...
	nsenter -t "$(cat "$directory/n$1/pid")" -m -p -u -i -n -C -- env -C / "${@:2}"
}

ask() {	# node, statement, options of psql...
	on "$1" runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -c "$2" "${@:3}"
}

await() {	# output, command...
	local end=$((SECONDS + 120))
	until [ "$("${@:2}" 2>/dev/null)" = "$1" ]; do
		[ $SECONDS -lt $end ] || die "timed out waiting for \"$1\" from: ${*:2}"
		sleep 0.2
	done
}

await_health() {
	local n
	for n in "${nodes[@]}"; do
		await t ask "$n" "SELECT can_lose = 1 AND state IN ('primary', 'replica') FROM quantadb_status()"
	done
}

primary() { ask 1 "SELECT substr(name, 2) FROM quantadb_nodes WHERE state = 'primary'"; }

boot() {	# node
	ip netns add "n$1"
	ip link add "n$1" type veth peer name eth0 netns "n$1"
	ip link set "n$1" master lan up
	ip -n "n$1" address add "10.0.0.$1/24" dev eth0
	ip -n "n$1" link set eth0 up
	ip -n "n$1" link set lo up
	nsenter --net="/run/netns/n$1" bash "$(dirname "$0")/machine.sh" "$base" "$directory/n$1" >&2 &
	await active on "$1" systemctl is-active multi-user.target
}

power_off() {
	local file
	for file in "$directory"/n*/pid; do
		[ ! -s "$file" ] || kill -KILL "$(cat "$file")"
	done
	wait
}

configure() {	# node
	on "$1" tee "/etc/postgresql/$major/main/conf.d/quantadb.conf" >/dev/null <<-END
		shared_preload_libraries = 'quantadb'
		quantadb.node_name = 'n$1'
		quantadb.listen_addresses = '10.0.0.$1'
		listen_addresses = 'localhost, 10.0.0.$1'
		max_worker_processes = 16
	END
	on "$1" tee -a "/etc/postgresql/$major/main/pg_hba.conf" <<<'host all all 10.0.0.0/24 scram-sha-256' >/dev/null
	on "$1" systemctl restart postgresql
	await 1 ask "$1" 'SELECT 1'
	ask "$1" 'CREATE EXTENSION quantadb'
}

form_cluster() {
	local n token
	ask 1 "CREATE ROLE app LOGIN PASSWORD 'secret'; CREATE TABLE t (node int, n int); GRANT ALL ON t TO app"
	ask 1 "SELECT quantadb_init('shop')" >/dev/null
	await primary ask 1 'SELECT state FROM quantadb_status()'
	# Tolerate a machine that stalls for a second.
	ask 1 "SELECT quantadb_set('lease_duration', '2s'), quantadb_set('failover_timeout', '5s')" >/dev/null
	for n in 2 3; do
		token=$(ask 1 'SELECT quantadb_join_token()')
		# The server restarts with the cluster's data, which can end this session.
		ask "$n" "SELECT quantadb_join('10.0.0.1:8432', '$token', discard_local_data => true)" >&2 || true
		await replica ask "$n" 'SELECT state FROM quantadb_status()'
	done
	await_health
}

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
	await 1 ask "$1" "SELECT count(*) FROM pg_settings WHERE name = 'quantadb.warm_interval'"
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
	check_sessions '"apt upgrade" from 0.3.0'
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

mount -t tmpfs tmpfs /run
ip link add lan up type bridge
trap power_off EXIT
trap 'exit 1' INT TERM
major=$(cat "$base/srv/major")
version=$(sed -nE "s/^default_version = '(.*)'/\1/p" quantadb.control)
for n in "${nodes[@]}"; do
	boot "$n"
	case $way in
	apt) on "$n" apt-get -qy install "postgresql-$major-quantadb" >&2 ;;
	upgrade) on "$n" apt-get -qy install "postgresql-$major-quantadb=0.3.0" >&2 ;;
	esac
	configure "$n"
done
form_cluster
passed 'three machines form a cluster'
[ "$way" != upgrade ] || upgrade_cluster
await "$version" ask 1 "SELECT extversion FROM pg_extension WHERE extname = 'quantadb'"
kill_primary
