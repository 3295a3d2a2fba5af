# Replay that stands between two records, just after it has requested a walreceiver, looks like replay at a damaged
# record.  A failover that needs this voter does not wait to find out which it is.
use strict;
use warnings;
use QuantaCluster;
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
$c->sql(1, 'CREATE TABLE t (x int)');
$c->wait_replayed(2, 1);
my $old = $c->sql(2, 'SELECT pid FROM pg_stat_wal_receiver');
my $restarted = "SELECT count(*) FROM pg_stat_wal_receiver WHERE pid <> $old AND status = 'streaming'";
$c->signal_children('TERM', 2, 'walreceiver');
$c->wait_for(sub { $c->sql(2, $restarted) }, 60, 'n2 has a new stream');
my $startup = $c->stop_idle_process(2, 'startup');
$c->sql(1, 'INSERT INTO t SELECT generate_series(1, 20000)');
$c->wait_replayed(3, 1);

my $at = $c->kill_all(1);
is($c->await_primary, 3, 'the voter that has replayed is elected, and the other confirms it');
timing_ok(time - $at, '<', 0.6, 'seconds without a primary');
$c->signal('CONT', $startup);
$c->wait_replayed(2, 3);
is($c->sql(2, 'SELECT count(*) FROM t'), 20000, 'replay continues with what was received ahead of it');
done_testing();
