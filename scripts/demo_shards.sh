# shellcheck shell=bash disable=SC2154
#
# demo_shards.sh
#	The part of demo.sh for "make demo-shards": Citus on a coordinator group and two worker groups,
#	transfers between accounts, and a worker's primary killed.  demo.sh sources this file.
#
# Nodes 1 to 3 are the coordinator group, 4 to 6 are w1, and 7 to 9 are w2.  All members open the same
# link ports, so each has a loopback address of its own for them.
#
accounts=1000

own_address() { echo "127.0.0.$((10 + $1))"; }

start_member() { PGHOSTADDR=$(own_address "$1") start_node "$1"; }

new_member() {	# node
	"$bindir/initdb" -k -A trust -U postgres -E UTF8 --locale=C.UTF-8 -D "n$1" >>initdb.log
	settings "$1"
	cat >>"n$1/postgresql.conf" <<CONF
include = 'node.conf'
shared_preload_libraries = 'citus, quantadb'
wal_level = logical
max_worker_processes = 24
citus.node_conninfo = 'sslmode=disable'
listen_addresses = '127.0.0.1, $(own_address "$1")'
quantadb.link_address = '$(own_address "$1")'
CONF
	start_member "$1"
	sql "$1" "CREATE EXTENSION quantadb"
}

group_is_ready() { [ "$(sql "$1" "SELECT can_lose = 1 AND quantadb_check_shard() IS NULL FROM quantadb_status()")" = t ]; }

# Through the router of a group's last node, which the demo does not kill.
routed() {	# first node of the group, query
	"$bindir/psql" -X -A -t -q -v ON_ERROR_STOP=1 -h 127.0.0.1 -p $((base + 4002 + $1)) -U postgres -c "$2" postgres
}

create_group() {	# name, first node
	local i
	say "== Group $1: nodes n$2 to n$(($2 + 2))"
	new_member "$2"
	sql "$2" "SELECT quantadb_init('$1')" >/dev/null
	wait_for 30 "n$2 to become the primary" is_state "$2" primary
	for i in $(($2 + 1)) $(($2 + 2)); do
		new_member "$i"
		# The server restarts with the cluster's data under that session.
		sql "$i" "SELECT quantadb_join('127.0.0.1:$((base + 3000 + $2))', '$(sql "$2" "SELECT quantadb_join_token()")',
			discard_local_data => true)" >>join.log 2>&1 || true
		wait_for 60 "n$i to start streaming" is_state "$i" replica || { cat join.log; return 1; }
	done
	wait_for 60 "three voters in group $1" group_is_ready "$2"
}

add_group() {	# name, first node
	say "== SELECT quantadb_add_shard('$1', '127.0.0.1:$((base + $2))', TOKEN)"
	routed 1 "SELECT quantadb_add_shard('$1', '127.0.0.1:$((base + $2))', '$(routed "$2" "SELECT quantadb_link_token()")')" >/dev/null
}

open_bank() {
	routed 1 "CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL);
		CREATE TABLE transfers (payer int, n bigint);
		SELECT create_distributed_table('accounts', 'id', shard_count => 8);
		SELECT create_distributed_table('transfers', 'payer', colocate_with => 'accounts');
		INSERT INTO accounts SELECT g, 1000 FROM generate_series(1, $accounts) g" >/dev/null
}

# One psql on one connection, without retries.  It prints a line for each transfer that was acknowledged.
teller() {
	local n=0 payer
	while [ ! -e stop ]; do
		payer=$((RANDOM % accounts + 1))
		printf '%s\n' "BEGIN \; UPDATE accounts SET balance = balance - 10 WHERE id = $payer \;
			UPDATE accounts SET balance = balance + 10 WHERE id = $((RANDOM % accounts + 1)) \;
			INSERT INTO transfers VALUES ($payer, $((n += 1))) \; COMMIT;" \
			'\if :ERROR' 'ROLLBACK;' '\else' "\\echo $n" '\endif'
		sleep 0.02
	done | "$bindir/psql" -X -q -h 127.0.0.1 -p $((base + 4003)) -U postgres postgres >acked 2>teller.err
}

show_groups() {
	"$bindir/psql" -X -h 127.0.0.1 -p $((base + 4003)) -U postgres -P footer=off -c "TABLE quantadb_shards" postgres | sed 's/^/   /'
}

nothing_prepared() { [ -z "$(routed 4 "TABLE pg_prepared_xacts")$(routed 7 "TABLE pg_prepared_xacts")" ]; }

w1_is_complete() { [ "$(routed 1 "SELECT can_lose FROM quantadb_shards WHERE name = 'w1'")" = 1 ]; }

run_shards_demo() {
	local teller_pid pid sum wrong
	cd "$1" || exit 1
	bindir=$(readlink bin)
	trap 'touch stop' EXIT
	require_ports 9
	create_group coordinator 1
	create_group w1 4
	create_group w2 7
	routed 1 "CREATE EXTENSION citus"
	add_group w1 4
	add_group w2 7
	say "== Distributing $accounts accounts, and transferring money between them"
	open_bank
	show_groups
	: >acked
	teller & teller_pid=$!
	wait_for 120 "transfers" acked_at_least 100
	is_state 4 primary || die "n4 is no longer the primary of w1"
	say "== Killing every process of the primary of w1, n4, with kill -9"
	pid=$(head -n 1 n4/postmaster.pid)
	kill_everything 4
	wait_for 120 "more transfers" acked_at_least $(($(wc -l <acked) + 100))
	touch stop
	wait $teller_pid || die "the session of the transfers was lost: $(cat teller.err)"
	wait_for 30 "prepared transactions to be resolved" nothing_prepared
	show_groups
	sum=$(routed 1 "SELECT sum(balance) FROM accounts")
	wrong=$(routed 1 "SELECT n FROM transfers ORDER BY n" | { diff - acked || true; } | { grep -c '^[<>]' || true; })
	say "   one session, no retries: $(wc -l <acked) transfers acknowledged, $(grep -c '^ERROR' teller.err || true) failed"
	say "   missing, repeated or unacknowledged in the table: $wrong; sum of all balances: $sum, expected $((accounts * 1000))"
	[[ $wrong == 0 && $sum == $((accounts * 1000)) ]] || die "the books are wrong"

	say "== Restarting n4"
	forget_zombie 4 "$pid"
	start_member 4
	wait_for 120 "n4 to rejoin" w1_is_complete
	show_groups
	say "The groups are still running. To connect, monitor or stop them:"
	say "   demo/bin/psql 'host=$hosts port=$((base + 4001)),$((base + 4002)),$((base + 4003)) user=postgres'"
	say "   http://127.0.0.1:$((base + 3001))/      dashboard of the coordinator group"
	say "   make demo-stop"
}
