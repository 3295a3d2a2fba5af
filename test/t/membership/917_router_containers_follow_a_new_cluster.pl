# If the voters have created another cluster, the container of a router member stops, and joins that cluster when it is
# started again.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaBootstrap;
use Test::More;

my $c = QuantaBootstrap->new(n => 2, voters => [1]);
my $through_router = sub { (QuantaCluster::psql($c->conninfo_routed(2), 'TABLE t'))[1] =~ s/\n//r };
$c->create_first(1);
$c->await_cluster(1);
$c->sql(1, q{CREATE TABLE t AS SELECT 'first' AS cluster});
my $router = $c->start_container(2, QUANTADB_JOIN_AS => 'router');
$c->becomes($through_router, 'first', 'the router leads to the cluster');

$c->kill_all(1);
remove_tree($c->node(1)->{data});
$c->create_first(1);
$c->permit(1);
$c->await_cluster(1);
$c->sql(1, q{CREATE TABLE t AS SELECT 'second' AS cluster});
$c->becomes(sub { $c->postmaster(2) }, 0, 'the container stops') or die "the router stays in the lost cluster\n";
$router->finish;
$router = $c->start_container(2, QUANTADB_JOIN_AS => 'router');
$c->becomes($through_router, 'second', 'and then leads to the new cluster');
$c->stop(2);
$router->finish;
done_testing();
