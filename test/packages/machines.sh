# shellcheck shell=bash disable=SC2154
#
# machines.sh
#	What the tests with several machines share.  They set base, directory and nodes.  If base is "/", the
#	machines are those of plain_machine.sh, which have no systemd.
#
die() { echo "not ok - $(basename "$base"): $*"; exit 1; }
passed() { echo "ok - $(basename "$base"): $*"; }

on() {	# node, command...
	nsenter -t "$(cat "$directory/n$1/pid")" -m -p -u -i -n -C -- env -C / "${@:2}"
}

ask() {	# node, statement, options of psql...
	on "$1" runuser -u postgres -- "/usr/lib/postgresql/$major/bin/psql" -XAtq -v ON_ERROR_STOP=1 -c "$2" "${@:3}"
}

await() {	# output, command...
	local end=$((SECONDS + 600))
	until [ "$("${@:2}" 2>/dev/null)" = "$1" ]; do
		[ $SECONDS -lt $end ] || die "timed out waiting for \"$1\" from: ${*:2}"
		sleep 0.5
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
	if [ "$base" = / ]; then
		nsenter --net="/run/netns/n$1" bash "$(dirname "$0")/plain_machine.sh" "$directory/n$1" "$major" >&2 &
		await ready on "$1" cat /run/ready
	else
		nsenter --net="/run/netns/n$1" bash "$(dirname "$0")/machine.sh" "$base" "$directory/n$1" >&2 &
		await active on "$1" systemctl is-active multi-user.target
	fi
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
		quantadb.heartbeat_interval = 300ms
	END
	on "$1" tee -a "/etc/postgresql/$major/main/pg_hba.conf" <<<'host all all 10.0.0.0/24 scram-sha-256' >/dev/null
	on "$1" pg_ctlcluster "$major" main restart >&2
	await 1 ask "$1" 'SELECT 1'
	ask "$1" 'CREATE EXTENSION quantadb'
}

form_cluster() {
	local n token
	if [ "$(ask 1 'SHOW data_checksums')" = off ]; then
		on 1 pg_ctlcluster "$major" main stop >&2
		on 1 runuser -u postgres -- "/usr/lib/postgresql/$major/bin/pg_checksums" --enable \
			"/var/lib/postgresql/$major/main" >&2
		on 1 pg_ctlcluster "$major" main start >&2
		await 1 ask 1 'SELECT 1'
	fi
	ask 1 "CREATE ROLE app LOGIN PASSWORD 'secret'; CREATE TABLE t (node int, n int); GRANT ALL ON t TO app"
	ask 1 "SELECT quantadb_init('shop')" >/dev/null
	await primary ask 1 'SELECT state FROM quantadb_status()'
	# Tolerate a machine that stalls for two seconds.
	ask 1 "SELECT quantadb_set('failover_timeout', '6s'), quantadb_set('lease_duration', '4s')" >/dev/null
	for n in 2 3; do
		token=$(ask 1 'SELECT quantadb_join_token()')
		# The server restarts with the cluster's data, which can end this session.
		ask "$n" "SELECT quantadb_join('10.0.0.1:8432', '$token', discard_local_data => true)" >&2 || true
		await replica ask "$n" 'SELECT state FROM quantadb_status()'
	done
	await_health
}

begin_machines() {
	umask 022
	mount -t tmpfs tmpfs /run
	ip link add lan up type bridge
	trap power_off EXIT
	trap 'exit 1' INT TERM
	if [ "$base" = / ]; then
		major=$("$PG_BINDIR/postgres" --version | grep -oE '[0-9]+' | sed -n 1p)
	else
		major=$(cat "$base/srv/major")
	fi
}
