# After a restart, the sessions of a node's earlier router and those of its new one see each other's commits.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => 'autovacuum = off');
$c->await_routers(2);
$c->sql(1, 'CREATE TABLE t AS SELECT 0 AS x');
my $old = QuantaAuto->new($c, 2, 'read_consistency=session');
$c->stop(2);
$c->start(2);
$c->wait_complete;
$c->await_routers(2);
$c->wait_for(sub { QuantaCluster::slurp($c->node(2)->{log}) =~ /continues to serve its sessions/ }, 60,
	'the routers have met');
my $new = QuantaAuto->new($c, 2, 'read_consistency=session');

for my $case ([ 1, $old, $new, 'the new router' ], [ 2, $new, $old, 'the earlier router' ])
{
	my ($x, $writer, $reader, $name) = @$case;
	$reader->on_replica("m$x", query("TABLE t --m$x"));
	for my $i (2, 3)
	{
		$c->wait_replayed($i, 1);
		$c->sql($i, 'SELECT pg_wal_replay_pause()');
		$c->sql_becomes($i, 'SELECT pg_get_wal_replay_pause_state()', 'paused', "n$i has paused");
	}
	$writer->sql("UPDATE t SET x = $x");
	is($reader->sql('TABLE t'), $x, "a session of $name sees the commit");
	$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
}
done_testing();
