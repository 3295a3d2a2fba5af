# Replay that waits for a query normally checks again once a second.  During an election it checks much more
# often; otherwise writes would be unavailable for up to a second after the query has ended.
use strict;
use warnings;
use QuantaClient;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaCluster->new_cluster(n => 3, conf => "max_standby_streaming_delay = -1\n",
	conf_of => sub { $_[0] == 2 ? "quantadb.priority = 0\n" : '' });
my $old = $c->primary;
$c->sql($old, "SELECT quantadb_set('open_timeout', '1h')");
$c->sql($old, 'CREATE TABLE t AS SELECT generate_series(1, 1000) x');
$c->wait_replayed(3, $old);

# A stopped backend cannot process a cancel request, so it blocks replay for as long as the test needs.
my $reader = QuantaClient::connect_to(@{ $c->node(3) }{qw(host sql)});
is(QuantaClient::query($reader, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t'), '', 'a reader has its snapshot');
my $reader_pid = $c->sql(3, "SELECT pid FROM pg_stat_activity WHERE state = 'idle in transaction'");
my $waiting = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'RecoveryConflictSnapshot'";
my $startup;
$c->wait_for(sub { $c->sql($old, 'UPDATE t SET x = x + 1; VACUUM t'); $startup = $c->sql(3, $waiting) }, 60, 'replay waits for it');
kill 'STOP', $reader_pid;

sub looks { return (QuantaCluster::slurp("/proc/$startup/status") =~ /^voluntary_ctxt_switches:\s+(\d+)/m)[0] }

my ($before, $begin) = (looks(), time);
$c->kill_all($old);
$c->wait_for(sub { looks() - $before > 100 || time - $begin > 30 }, 30, 'replay has looked');
cmp_ok(looks() - $before, '>', 100, 'replay looks at its conflict again and again');
kill 'CONT', $reader_pid;
ok($c->await_primary, 'and the next primary opens when the reader has gone');
done_testing();
