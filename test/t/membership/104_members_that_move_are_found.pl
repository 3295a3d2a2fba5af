# A member that is restarted on another port, or that names an address at which nobody finds it, is
# found all the same; the others hear where it is from itself.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my $p = $c->primary;
my ($moved) = $c->all_but($p);
my $node = $c->node($moved);
my ($port) = QuantaCluster::free_ports(1);

sub seen { return $c->sql($p, "SELECT $_[0] FROM quantadb_nodes WHERE name = 'n$moved'") }

$c->stop($moved);
QuantaCluster::append_file("$node->{data}/node.conf", "quantadb.raft_port = $port\n");
$c->start($moved);
$c->wait_for(sub { seen('raft_port') == $port && seen('connected') eq 't' }, 60, "n$p finds n$moved at its new port");
pass('a member that was restarted on another port is found there');
$c->wait_complete;

# A typing error: no name server knows that name, but the others see where the member comes from.
QuantaCluster::append_file("$node->{data}/node.conf", "quantadb.advertise_host = 'nowhere.invalid'\n");
$c->stop($moved);
$c->start($moved);
$c->wait_for(sub { seen('host') eq 'nowhere.invalid' && seen('connected') eq 't' }, 60, "n$p finds n$moved where it came from");
pass('a member whose address is none is found where it came from');
QuantaCluster::append_file("$node->{data}/node.conf", "quantadb.advertise_host = '127.0.0.1'\n");
$c->stop($moved);
$c->start($moved);
$c->wait_for(sub { seen('host') eq '127.0.0.1' && seen('connected') eq 't' }, 60, "n$p finds n$moved again");
pass('and says the right one when it is mended');
$c->wait_complete;
done_testing();
