# More clients than backends: requests wait their turn, can be canceled, time out, and survive a failover.
use strict;
use warnings;
use QuantaCluster;
use QuantaProtocol qw(startup);
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.router_pool_size = 2\nquantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min");
$c->await_routers;
$c->sql(1, 'CREATE TABLE t (x serial, who int); CREATE SEQUENCE s CACHE 10');
$c->wait_replayed(3, 1);

sub router_becomes { my ($columns, $want, $name) = @_; return $c->sql_becomes(3, "SELECT $columns FROM quantadb_router", $want, $name) }

sub set
{
	my (%values) = @_;
	$c->sql(3, "ALTER SYSTEM SET quantadb.router_$_ = '$values{$_}'") for sort { $b cmp $a } keys %values;
	return $c->sql(3, 'SELECT pg_reload_conf()');
}

my @s = map { QuantaSession->new($c, 3) } 0 .. 7;
$s[$_]->sql("SET app.me = $_; PREPARE add AS INSERT INTO t (who) VALUES (current_setting('app.me')::int) RETURNING who") for 0 .. 7;
router_becomes('clients, released', '8|8', 'eight clients share two backends');

$s[$_]->sql('LISTEN news') for 0, 1;
$c->becomes(sub { (($c->http(3, '/metrics'))[1] =~ /^quantadb_router_sessions\{node="n1"\} (\d+)$/m)[0] }, 2,
	'the metric has the backends on each node');
for my $i (2 .. 4)
{
	$s[$i]->put(query("EXECUTE add; LISTEN news"));
	router_becomes('pinned, queued', '2|' . ($i - 1), 'requests wait behind pinned sessions');
}
$s[2]->cancel;
is($s[2]->answer, 'E:57014 Z:I', 'a queued request can be canceled');
$s[0]->sql('UNLISTEN *');
is($s[3]->answer, 'T D:3 C:INSERT 0 1 C:LISTEN Z:I', 'the next in order gets the free room');
is(QuantaSession->dial($c, 3)->put(startup(database => 'postgres'))->answer, 'R K Z:I', 'a login needs no room');
my @auto = (database => 'postgres', options => '-c quantadb.route=auto');
my $late = QuantaSession->dial($c, 3)->put(startup(@auto));
router_becomes('queued', 2, 'unless its session cannot share a backend');
set(timeout => '100ms');
is($s[4]->answer, 'E:53300 Z:I', 'a request times out');
is($late->answer, 'FATAL:53300 closed', 'and so does a login');
set(timeout => '2min', pool_size => 3);
$c->wait_for(sub { $s[4]->ask('SELECT') !~ /E:/ }, 30, 'the session that timed out continues in a larger pool');
set(pool_size => 2);
$c->becomes(sub { $c->sql(1, 'SELECT count(*) FROM quantadb_routed_sessions') }, 2, 'a pool that is too large shrinks');
$s[$_]->sql('UNLISTEN *') for 1, 3;
is($c->sql(1, 'SELECT array_agg(who) FROM t'), '{3}', 'the failed requests were never executed');

my $said = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pgbench", qw(-n -c 5 -t 20 -M extended -f), do {
		QuantaCluster::append_file("$c->{dir}/script", "BEGIN;\nINSERT INTO t (who) VALUES (-1);\nCOMMIT;\nSELECT lastval();\n");
		"$c->{dir}/script";
	}, $c->conninfo_routed(3));
like($said, qr{processed: 100/100}, 'more busy clients than backends take turns');

is($s[0]->sql(q{SELECT nextval('s')}), 1, 'a session caches sequence values');
$s[6]->sql('BEGIN; EXECUTE add');
$s[7]->sql('BEGIN; SELECT 1');
$s[5]->put(query('EXECUTE add'));
router_becomes('released, queued', '6|1', 'two transactions fill the pool');
$c->kill_all(1);
is($s[$_]->ask('COMMIT'), 'C:COMMIT Z:I', 'an open transaction survives the failover') for 6, 7;
is($s[5]->answer, 'T D:5 C:INSERT 0 1 Z:I', 'so does a queued request');
is($s[0]->sql(q{SELECT lastval(), nextval('s') > 10}), '1|t', 'a released session keeps lastval, but not its cache');
is(join(' ', map { $s[$_]->sql('EXECUTE add') } 0 .. 7), '0 1 2 3 4 5 6 7', 'each session has its own state');
router_becomes('clients, released, ended', '8|8|0', 'no session has ended');

my $p = $c->await_primary;
$c->sql_becomes($p, 'SELECT count(*) BETWEEN 1 AND 2 FROM quantadb_routed_sessions', 't',
	'the limit holds on the new primary');
$c->sql($p, 'CREATE ROLE again');
$s[0]->sql('SET ROLE again');
$s[0]->sql('BEGIN');
$c->sql($p, 'DROP ROLE again; CREATE ROLE again');
$c->start(1);
$c->wait_complete;
$c->promote(1);
like($s[0]->ask('SELECT 1'), qr/FATAL:28000 closed$/, 'a session that was never released does not move as a new role either');

# With the other nodes frozen, no backend of n3's router can make room.
$c->wait_complete;
$s[$_]->sql('BEGIN') for 1, 2;
$s[3]->put(query('EXECUTE add'));
my $login = QuantaSession->dial($c, 3)->put(startup(@auto));
router_becomes('queued', 2, 'a request and a login wait for room');
$c->freeze($_) for 1, 2;
is($login->answer, 'FATAL:57P03 closed', 'an isolated node refuses the login before router_timeout, so that it can try another host');
$c->thaw($_) for 1, 2;
$s[$_]->sql('ROLLBACK') for 1, 2;
is($s[3]->answer, 'T D:3 C:INSERT 0 1 Z:I', 'the request keeps waiting, and succeeds when the isolation ends');
is($s[3]->sql('SELECT count(*) FROM t WHERE who = 3'), 3, 'it was executed once');
done_testing();
