# Test 630 with a cut at every sync.  QUANTADB_OPERATIONS=trim,clone selects operations, QUANTADB_CUTS
# limits the cuts in each, and QUANTADB_SEED chooses the syncs and the sectors.
use strict;
use warnings;
use Test2::IPC qw(cull);
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use POSIX qw(WNOHANG);
use PowerCuts;
use Test::More;

my $seed = $ENV{QUANTADB_SEED} // int rand 1_000_000;
note("QUANTADB_SEED=$seed");

# A cut mostly waits for leases to expire, so the operations run side by side, each on its own cluster.
my @operations = $ENV{QUANTADB_OPERATIONS} ? split(/,/, $ENV{QUANTADB_OPERATIONS}) : PowerCuts::operations();
my %cuts = map { $_ => PowerCuts->new($seed) } @operations;
my %pids;
for my $operation (@operations)
{
	next if $pids{$operation} = fork() // die "could not fork: $!";
	$cuts{$operation}->cut_operation($operation, $ENV{QUANTADB_CUTS});
	POSIX::_exit(0);
}
for my $operation (@operations)
{
	until (waitpid($pids{$operation}, WNOHANG)) { cull(); sleep 1 }
	is($?, 0, "$operation: the cuts ran to their end");
}
done_testing();
