# shellcheck shell=bash disable=SC2154
#
# demo_serverless.sh
#	The part of demo.sh for "make demo-serverless": three nodes that stop when they are idle, and one
#	session that outlives them.  Node 4 is the router member.  demo.sh sources this file.
#
router="host=127.0.0.1 port=$((base + 4004)) user=postgres dbname=postgres"

# quantadb.sleep_command and quantadb.wake_command.
write_servers_script() {
	cat >servers.sh <<SCRIPT
cd '$PWD' || exit
for node in n1 n2 n3; do
	if bin/pg_ctl -D \$node status >/dev/null; then state=start; else state=stop; fi
	{ [ \$state = "\$1" ] || bin/pg_ctl -D \$node -l \$node.log -s "\$1"; } &
	jobs="\$jobs \$!"
done
for job in \$jobs; do wait \$job || failed=1; done
exit \${failed:-0}
SCRIPT
}

create_router_member() {
	say "== Node n4, which only routes: SELECT quantadb_join('127.0.0.1:$((base + 3001))', TOKEN), with a token for a router"
	new_server 4
	sql 4 "SELECT quantadb_join('127.0.0.1:$((base + 3001))', '$(sql_rw "SELECT quantadb_join_token('router')")')" >>join.log
	wait_for 60 "the router of n4" "$bindir/psql" -X -d "$router" -c "SELECT 1"
}

enable_sleep() {
	write_servers_script
	cat >>n4/node.conf <<CONF
quantadb.sleep_after = '3s'
quantadb.sleep_command = 'sh ../servers.sh stop'
quantadb.wake_command = 'sh ../servers.sh start'
CONF
	say "== On n4:"
	tail -n 3 n4/node.conf | sed 's/^/   /'
	sql 4 "SELECT pg_reload_conf()" >/dev/null
}

has_slept() { [ "$(grep -c 'the cluster is asleep' n4.log)" -ge "$1" ]; }

ask() {	# statement; prints the first line of its result
	local answer
	printf '%s\n' "$1" >&7
	read -r -t 120 answer <&8 || die "the session has ended"
	[[ $answer != *ERROR* && $answer != *FATAL* ]] || die "$answer"
	printf '%s\n' "$answer"
}

run_serverless_demo() {
	local round at answer
	cd "$1" || exit
	bindir=$(readlink bin)
	require_ports 4
	create_nodes
	create_router_member
	sql_rw "CREATE TABLE visits (n int GENERATED ALWAYS AS IDENTITY)"
	mkfifo questions answers
	"$bindir/psql" -X -A -t -q -v ON_ERROR_STOP=1 -d "$router" <questions >answers 2>&1 &
	exec 7>questions 8<answers
	say "== One psql session through n4: SET work_mem = '42MB'; PREPARE visit AS INSERT INTO visits ..."
	ask "SET work_mem = '42MB'; PREPARE visit AS INSERT INTO visits DEFAULT VALUES RETURNING current_setting('work_mem'); SELECT 1;" >/dev/null
	enable_sleep
	for round in 1 2 3; do
		wait_for 120 "the cluster to sleep" has_slept $round
		say "== The cluster is asleep: $(find n1 n2 n3 -maxdepth 1 -name postmaster.pid | wc -l) of 3 servers are running"
		at=$(now_ms)
		answer=$(ask "EXECUTE visit;")
		say "   EXECUTE visit, in the same session: committed after $(($(now_ms) - at)) ms, work_mem is $answer"
	done
	answer=$(ask "SELECT count(*) FROM visits;")
	[ "$answer" = 3 ] || die "there are $answer rows instead of 3"
	say "   rows: 3, errors: 0, reconnections: 0"
	exec 7>&- 8<&-
	say ""
	say "The cluster sleeps whenever it has been idle for 3 seconds. To wake, watch or stop it:"
	say "   demo/bin/psql '$router'"
	say "   http://127.0.0.1:$((base + 3004))/      dashboard"
	say "   make demo-stop"
}
