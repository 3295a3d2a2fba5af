# A session with the route auto works while members run release 0.4.0, and reads only on upgraded replicas.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.4.0/bin/postgres';
plan(skip_all => 'release 0.4.0 needs the history of this checkout') if !-e $old;

my ($port) = QuantaCluster::free_ports(1);
my $c = QuantaCluster->new_cluster(n => 3, postgres => $old,
	conf => "autovacuum = off\nquantadb.router_timeout = 2min\nquantadb.read_consistency = session");
$c->sql(1, 'CREATE TABLE t AS SELECT 0 AS x');
$c->node(1)->{postgres} = delete $c->{postgres};
QuantaCluster::append_file($c->node(2)->{data} . '/node.conf', "quantadb.router_auto_port = $port\n");
for my $i (2, 3)
{
	$c->stop($i);
	$c->start($i);
	$c->wait_complete;
}
$c->await_routers(2);

my @sessions = map { QuantaAuto->on_port($c, 2, $port) } 1 .. 3;
my $x = 0;

sub reads_follow_writes
{
	my ($name) = @_;
	$x = $sessions[0]->sql('UPDATE t SET x = x + 1 RETURNING x');
	return is(join(' ', map { $_->sql('TABLE t') } @sessions), "$x $x $x", $name);
}

reads_follow_writes('an old primary serves the sessions');
is(QuantaAuto->counts($c, 2)->{replica_read}, 0, 'without a replica');

$c->promote(2);
$c->wait_complete;
reads_follow_writes('they move to an upgraded primary');
like($sessions[$_]->on_replica("m$_", query("TABLE t --m$_")), qr/D:$x /, "session $_ reads on a replica") for 0 .. 2;
is($c->sql(1, q{SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'TABLE t%'}), 0, 'which is not the old one');

$c->promote(1);
$c->wait_complete;
reads_follow_writes('they move back to the old primary');
is($c->sql(1, 'TABLE t'), 3, 'each write is stored once');
done_testing();
