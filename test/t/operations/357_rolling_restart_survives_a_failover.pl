# A rolling restart that lowers a limit goes on after the primary has failed in the middle of it.
use strict;
use warnings;
use QuantaCluster;
use QuantaRestart qw(await_end everywhere progress settle);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
$c->sql(1, "CREATE TABLE t AS SELECT 1 AS x");
$c->sql(1, "SELECT quantadb_alter_system('max_connections', '30')");

sub set_priority
{
	my ($priority) = @_;
	$c->sql(2, $_) for "ALTER SYSTEM SET quantadb.priority = $priority", 'SELECT pg_reload_conf()';
	return $c->wait_for(sub { $c->sql(1, "SELECT priority FROM quantadb_nodes WHERE name = 'n2'") == $priority }, 60, "n2 has priority $priority");
}

# n3 restarts first, and a stopped backend holds up its shutdown.  Then n2 is elected with the old limit, which
# pauses the replay of both other members.
set_priority(0);
my $backend;
open(my $session, '|-', "$ENV{PG_BINDIR}/psql", '-Xq', '-d', $c->conninfo(3) . ' application_name=held') or die "could not run psql: $!";
$c->wait_for(sub { $backend = $c->sql(3, "SELECT pid FROM pg_stat_activity WHERE application_name = 'held' AND wait_event = 'ClientRead'") },
	60, 'a session on n3 is idle');
settle($c);
kill 'STOP', $backend;
my $number = $c->sql(1, 'SELECT quantadb_restart(pending_only => true)');
$c->wait_for(sub { QuantaCluster::slurp($c->node(3)->{data} . '/postmaster.pid') =~ /^stopping/m }, 60, 'n3 shuts down');
set_priority(200);
$c->kill_all(1);
kill 'CONT', $backend;
close $session;

my $primary = $c->await_primary;
ok($c->write_ok($primary), 'the standbys elect a primary');
$c->becomes(sub { progress($c, $primary) }, qr/^$number\|running\|\|.*node "n1" is unreachable/, 'no other member stops while one is down');
$c->start(1);
is(await_end($c, $number), 'completed||{}|', 'the rolling restart completes when that member is back');
is(everywhere($c, 'max_connections'), '30 30 30', 'all members have the lower limit');
is($c->sql($c->await_primary, 'SELECT x FROM t'), 1, 'and the data');

done_testing();
