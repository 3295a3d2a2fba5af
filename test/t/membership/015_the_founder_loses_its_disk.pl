# A cluster that is forming survives the loss of its founder's disk.  No majority arises without the
# CA's key, and the other servers name the remedy.
use strict;
use warnings;
use File::Path qw(make_path remove_tree);
use Test::More;
use QuantaBootstrap;

my $c = QuantaBootstrap->new(n => 3, voters => [ 1, 2, 3 ]);

sub keys_of { my ($i) = @_; return $c->node($i)->{data} . '/quantadb/pgsql_tmp_keys' }
sub failures { return scalar map { QuantaCluster::slurp($c->node($_)->{log}) =~ /could not store the CA key/g } 2, 3 }
sub voters { return $c->sql(1, q{SELECT count(*) FROM quantadb_nodes WHERE role = 'voter'}) }

# A directory in place of the temporary file keeps nodes 2 and 3 from storing the key.
for my $i (2, 3)
{
	$c->starts_blank($i);
	make_path(keys_of($i) . '/ca.key.tmp', { mode => oct 700 });
}
$c->create_with_data(1);
$c->sql_becomes($_, 'SELECT i FROM own', 1, "n$_ has the data") for 2, 3;
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_nodes WHERE state = 'replica'}, 2, 'both stream');
my $before = failures();
$c->wait_for(sub { failures() >= $before + 2 }, 60, 'a new voter keeps asking for the key');
is(voters(), 2, 'no third vote is given while only the founder has the key');

$c->kill_all(1);
remove_tree($c->node(1)->{data}, map { keys_of($_) . '/ca.key.tmp' } 2, 3);
$c->create_first(1);
$c->await_reason($_, qr/new cluster .*has no majority.*quantadb_recover.*other data directories$/, "n$_ names the remedy") for 1 .. 3;

is(($c->sql_try(2, "SELECT quantadb_recover('shop')"))[0], 0, 'n2 recovers');
$c->stop(3);
remove_tree($c->node(3)->{data});
$c->create_first(3);
my $primary = $c->await_cluster(1, 2, 3);
is($c->sql($primary, 'SELECT i FROM own'), 1, 'the cluster forms with the data of the founder');
cmp_ok(scalar(grep { -e keys_of($_) . '/ca.key' } 1 .. 3), '>=', 2, 'and a majority has the key when it accepts writes');

done_testing();
