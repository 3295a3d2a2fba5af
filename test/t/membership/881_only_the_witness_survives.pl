# If all data nodes are lost, the servers name the witness as what keeps them from creating a cluster, and never ask
# for the removal of restored data.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaBootstrap;
use Test::More;

my $c = QuantaBootstrap->new(n => 3, voters => [ 1, 2, '3/witness' ]);
$c->create_first($_) for $c->all;
$c->await_cluster(1, 2);
$c->kill_all($_) for 1, 2;
remove_tree($c->node($_)->{data}) for 1, 2;

$c->create_with_data(1);
$c->await_reason(1, qr/^waiting for \S+ to answer/, 'the restored server waits for the other data node');
$c->create_first(2);
$c->await_reason($_, qr/^only the witness \S+ is still a member.*quantadb_witness/, "n$_ names the remedy") for 1, 2;

$c->stop(3);
remove_tree($c->node(3)->{data} . '/quantadb_witness');
$c->start(3);
my $primary = $c->await_cluster(1, 2);
is($c->sql($primary, 'SELECT i FROM own'), 1, 'the new cluster has the restored data');
is($c->sql($primary, q{SELECT role FROM quantadb_nodes WHERE name = 'n3'}), 'witness', 'and a witness');
done_testing();
