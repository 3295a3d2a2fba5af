# A member whose postmaster has missed that recovery is consistent takes sessions all the same.
use strict;
use warnings;
use FindBin;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my ($r) = $c->all_but($c->primary);
my $node = $c->node($r);
my $library = "$c->{dir}/lost_signal.so";
chomp(my $headers = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--includedir-server'));
QuantaCluster::run_ok('cc', '-shared', '-fPIC', '-D_GNU_SOURCE', "-I$headers", '-o', $library, "$FindBin::Bin/../../lib/lost_signal.c", '-ldl');
$node->{env} = ["LD_PRELOAD=$library"];

# A postmaster that is awake for another reason may see the signal before it is taken away.
my $lost;
for (1 .. 5)
{
	$c->stop($r);
	$c->start($r);
	last if $lost = QuantaCluster::slurp($node->{log}) =~ /the signal is lost/;
}
ok($lost, 'the postmaster does not hear of it from startup');
$c->becomes(sub { $c->state($r) }, 'replica', 'and the member answers and streams');
done_testing();
