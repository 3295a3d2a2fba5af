# Test 630 with a cut at every sync.  QUANTADB_OPERATIONS=trim,clone selects operations, QUANTADB_CUTS
# limits the cuts in each, and QUANTADB_SEED chooses the syncs and the sectors.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PowerCuts;
use Test::More;

my $seed = $ENV{QUANTADB_SEED} // int rand 1_000_000;
note("QUANTADB_SEED=$seed");
PowerCuts::run(seed => $seed, cuts => $ENV{QUANTADB_CUTS}, operations => $ENV{QUANTADB_OPERATIONS});
done_testing();
