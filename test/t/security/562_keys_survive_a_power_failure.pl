# The keys are on disk before the cluster relies on them.  The simulated disk forgets all that was not synced.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use ChaosDisk;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1, env => sub { ChaosDisk::environment(@_, "$FindBin::Bin/../../chaos") });
my @files = map { $c->node(1)->{data} . "/quantadb/$_" } qw(keys/ca.crt pgsql_tmp_keys/ca.key pgsql_tmp_keys/node.pem);
sub key_files { return join('', map { QuantaCluster::slurp($_) } @files) }

sub keys_survive
{
	my ($name) = @_;
	my $before = key_files();
	$c->kill_all(1);
	ChaosDisk::order($c, 1, 'lose', 0);
	ok($before =~ /PRIVATE KEY/ && key_files() eq $before, $name);
	$c->start(1);
	return $c->await_primary;
}

$c->create_first;
ChaosDisk::begin($c);
$c->init(1);
keys_survive('the first keys survive');

$c->sql(1, 'SELECT quantadb_rotate_certificates()');
$c->wait_for(sub { $c->log_of(1) =~ /installed a new certificate and a new key/ }, 30, 'the key is rotated');
keys_survive('and so does a rotated key');

done_testing();
