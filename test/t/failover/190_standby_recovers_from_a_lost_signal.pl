# A member accepts connections even if its postmaster missed the signal that recovery is consistent.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my ($r) = $c->all_but($c->primary);
my $node = $c->node($r);
chomp(my $headers = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--includedir-server'));
$node->{env} = [ 'LD_PRELOAD=' . $c->preload_library('lost_signal', '-D_GNU_SOURCE', "-I$headers") ];

$c->stop($r);
$c->start($r);
like(QuantaCluster::slurp($node->{log}), qr/the signal is lost/, 'the postmaster does not hear of it from startup');
$c->becomes(sub { $c->state($r) }, 'replica', 'and the member answers and streams');
done_testing();
