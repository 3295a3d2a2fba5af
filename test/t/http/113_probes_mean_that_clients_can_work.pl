# Health and readiness checks report whether clients can work, and a smart shutdown causes a switchover.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.stall_timeout = 4s\n");
$c->sql(1, 'CREATE TABLE t (x int)');

sub code { my ($i, $path) = @_; return ($c->http($i, $path))[0] }
sub code_becomes { my ($i, $path, $want, $name) = @_; return $c->becomes(sub { code($i, $path) }, $want, $name) }

code_becomes($_, '/readiness', 200, "n$_ is ready") for $c->all;
is(join(' ', map { code(2, $_) } qw(/quorum /read-only-quorum /read-only-sync /standby_leader)), '200 200 200 503', "Patroni's paths on a voter");
is(join(' ', map { code(1, $_) } qw(/quorum /read-only-quorum /read-only-sync)), '503 200 200', 'and on the primary');

$c->sql(2, 'SELECT pg_wal_replay_pause()');
$c->sql(1, 'INSERT INTO t SELECT generate_series(1, 60000)');
code_becomes(2, '/readiness?lag=1MB', 503, 'readiness minds the lag that is asked for');
code_becomes(2, "/readiness?$_", 200, "readiness ignores $_") for qw(lag=nonsense lag= min_lsn=nonsense lag=1GB&tag_dc=a);
$c->sql(2, 'SELECT pg_wal_replay_resume()');

# The voters answer heartbeats, but acknowledge no WAL.
$c->signal_receivers('STOP', 1);
$c->sql(1, 'SET synchronous_commit = local; INSERT INTO t VALUES (0)');
code_becomes(1, '/primary', 503, 'a primary on which no commit completes fails its check');
code_becomes(2, '/cluster/health', 503, 'and the other members say that the cluster is not healthy');
$c->signal_receivers('CONT', 1);
code_becomes(1, '/primary', 200, 'until commits complete again');
$c->wait_complete;

$c->await_routers(2);
my $session = QuantaSession->new($c, 2);
kill 'TERM', $c->postmaster(1);
$c->wait_for(sub { !$c->postmaster(1) }, 30, 'n1 ends although a client is connected');
my $p = $c->await_primary;
ok($c->write_ok($p), 'SIGTERM hands the primary role over');
$c->sql_becomes($p, "SELECT state, why_not FROM quantadb_nodes WHERE name = 'n1'", 'unknown|is not connected', 'a stopped node does not look alive');

my ($other) = grep { $_ != $p } 2, 3;
$c->stop($_) for $other, $p;
$c->start($other);
code_becomes($other, '/liveness', 200, 'a member that has reached nobody is alive');
is(code($other, '/readiness'), 503, 'and not ready');
$c->start($_) for 1, $p;
$c->wait_complete(120);

# No replica may become the primary.
$p = $c->primary;
($other) = $c->all_but($p);
$c->sql($p, "SELECT quantadb_set('open_timeout', '2s')");
for my $i ($c->all_but($p))
{
	$c->sql($i, 'ALTER SYSTEM SET quantadb.priority = 0');
	$c->sql($i, 'SELECT pg_reload_conf()');
}
$c->sql_becomes($other, 'SELECT count(*) FROM quantadb_nodes WHERE priority = 0', '2', 'both replicas have priority 0');
$c->kill_all($p);
$c->sql_becomes($other, "SELECT reason FROM quantadb_journal WHERE event = 'no_candidate'", qr/n$other: quantadb\.priority is 0/,
	'the journal says why nobody is chosen');

# An election without a result is normally repeated after open_timeout, so watch for three times as long.
my $progress = "SELECT epoch, (SELECT count(*) FROM quantadb_journal WHERE event IN ('open_epoch', 'no_candidate')) FROM quantadb_status()";
my $before = $c->sql($other, $progress);
$c->sql_becomes($other, "SELECT clock_timestamp() > max(time) + interval '6 s' FROM quantadb_journal WHERE event = 'no_candidate'", 't',
	'no_candidate is not recorded again');
is($c->sql($other, $progress), $before, 'no further election starts while there is no candidate');
$c->start($p);
is($c->await_primary, $p, 'the election ends when a candidate returns');

my $new = QuantaCluster->new(n => 1, conf => "quantadb.node_name = n4\nquantadb.clone_rate = 500\n");
$new->create_first(1);
$new->sql(1, 'CREATE EXTENSION quantadb');
my $token = $c->sql($p, "SELECT quantadb_join_token('replica')");
$new->sql(1, "SELECT quantadb_join('127.0.0.1:" . $c->node($p)->{http} . "', '$token')");
like(($new->sql_try(1, 'CREATE TABLE discarded (x int)'))[2], qr/25006.*joining a cluster/, 'a server that is being cloned refuses writes');
is(($new->http(1, '/readiness'))[0], 503, 'and is not ready');

# Without a majority no election starts, so the replicated state still names the primary.
$c->kill_all($_) for $c->all_but($other);
$c->sql_becomes($other, 'SELECT "primary" IS NULL FROM quantadb_status()', 't', 'the last node does not show a dead primary');
like(($c->sql_try($other, 'CREATE TABLE refused ()'))[2], qr/HINT: .*no primary/, 'does not send clients there');
$c->becomes(sub { ($c->http($other, '/metrics'))[1] }, qr/^quantadb_failover_outage_seconds(?:\{.*\})? [1-9]/m, 'and counts the outage');
done_testing();
