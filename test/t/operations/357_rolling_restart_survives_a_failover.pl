# A rolling restart that lowers a limit goes on after the primary has failed in the middle of it.
use strict;
use warnings;
use QuantaCluster;
use QuantaRestart qw(await_end everywhere progress settle);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
$c->sql(1, "CREATE TABLE t AS SELECT 1 AS x");
$c->sql(1, "SELECT quantadb_alter_system('max_connections', '30')");

# A stopped backend holds up the shutdown of whichever standby goes first.
my (%sessions, %backends);
for my $i (2, 3)
{
	open($sessions{$i}, '|-', "$ENV{PG_BINDIR}/psql", '-Xq', '-d', $c->conninfo($i) . ' application_name=held') or die "could not run psql: $!";
	$c->wait_for(sub { $backends{$i} = $c->sql($i, "SELECT pid FROM pg_stat_activity WHERE application_name = 'held' AND wait_event = 'ClientRead'") },
		60, "a session on n$i is idle");
}
settle($c);
kill 'STOP', values %backends;
my $number = $c->sql(1, 'SELECT quantadb_restart(pending_only => true)');
my $first;
$c->wait_for(sub { ($first) = grep { QuantaCluster::slurp($c->node($_)->{data} . '/postmaster.pid') =~ /^stopping/m } 2, 3 }, 60, 'a standby shuts down');
$c->kill_all(1);
kill 'CONT', values %backends;
close $_ for values %sessions;

my $primary = $c->await_primary;
ok($c->write_ok($primary), 'the standbys elect a primary');
$c->becomes(sub { progress($c, $primary) }, qr/^$number\|running\|\|.*node "n1" is unreachable/, 'no other member stops while one is down');
$c->start(1);
is(await_end($c, $number), 'completed||{}|', 'the rolling restart completes when that member is back');
is(everywhere($c, 'max_connections'), '30 30 30', 'all members have the lower limit');
is($c->sql($c->await_primary, 'SELECT x FROM t'), 1, 'and the data');

done_testing();
