# A standby whose WAL receiver hangs acknowledges nothing.  Every member says so, and no other voter may be taken away.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 4, conf_of => sub { $_[0] == 4 ? "quantadb.upstream = 'n3'\n" : '' });
$c->create_first;
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->join_copy(4, 1, role => 'replica');
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', '1', 'n2 and n3 vote');
my $upstream = q{SELECT upstream FROM quantadb_nodes WHERE name = 'n4'};
$c->sql_becomes(1, $upstream, 'n3', 'n4 streams from n3');
$c->sql(1, 'CREATE TABLE t (x int)');
$c->wait_replayed($_, 1) for 3, 4;
my $receiver = $c->stop_idle_process(3, 'walreceiver');
$c->sql(1, 'INSERT INTO t VALUES (1)');

my $seen = q{SELECT can_lose, (SELECT string_agg(cause, '; ') FROM quantadb_problems WHERE name = 'not_streaming')
	FROM quantadb_status()};
my $cause = 'node n3 lacks WAL, and has stored none for 10 s or more';
$c->sql_becomes($_, $seen, "0|$cause", "n$_ does not count n3") for $c->all;
like(($c->sql_try(1, 'SELECT quantadb_restart()'))[2], qr/"n3" is unreachable or not streaming/,
	'a rolling restart is refused');
like(($c->sql_try(1, q{SELECT quantadb_remove('n2')}))[2], qr/voters would not be streaming/,
	'so is the removal of the other standby');
like(($c->sql_try(2, q{SELECT quantadb_reclone('n2')}))[2], qr/commits need it/, 'and so is its reclone');
like(join(' ', $c->http(3, $_)), qr/^503 .*lacks WAL and is not storing any/, "n3 fails $_")
  for qw(/replica /sync /readiness);
like(join(' ', $c->http(3, '/read-only')), qr/^200 .*"stale": ?true/, 'its reads are marked as stale');
is(($c->http(2, $_))[0], 200, "n2 passes $_") for qw(/replica /readiness);
like(($c->sql_try(1, q{SELECT quantadb_promote('n3')}))[2], qr/The primary has not changed/,
	'a switchover to n3 is canceled');
$c->sql_becomes(1, $upstream, 'n1', 'n4 turns to the primary');
$c->sql_becomes(4, 'SELECT x FROM t', '1', 'and receives what it lacks');
ok($c->write_ok(1), 'the primary still accepts writes');

# If no standby stores WAL, the primary is not ready either.  Reads must still have somewhere to go.
$c->sql(1, 'SELECT quantadb_pause()');
my $streamer = $c->hang_worker(1, 'streamer');
$c->sql(1, 'BEGIN; SET LOCAL synchronous_commit = local; INSERT INTO t VALUES (2); COMMIT');
$c->becomes(sub { ($c->http(3, '/cluster/health'))[0] }, 503, 'commits stall if the streamer hangs');
is(($c->http(3, '/readiness'))[0], 200, 'n3 is ready then');
is(($c->http(3, '/replica'))[0], 503, 'but still fails /replica');

kill 'CONT', $receiver, $streamer;
$c->sql_becomes($_, $seen, '1|', "n$_ counts n3 when it stores WAL again") for $c->all;
for my $path (qw(/replica /readiness))
{
	$c->becomes(sub { ($c->http(3, $path))[0] }, 200, "n3 passes $path");
}
is($c->sql(1, 'SELECT epoch FROM quantadb_status()'), 1, 'there was no failover');
done_testing();
