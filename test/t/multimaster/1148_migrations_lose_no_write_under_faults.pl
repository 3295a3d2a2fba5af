# Three regions write while declared migrations copy and drop columns and rebuild tables, and while regions crash, are
# cut off, restored, removed and added again.  Every acknowledged write is present, overwritten or reported, and
# only a forced move reports anything.
# QUANTADB_SEED repeats the choices of an earlier run.  QUANTADB_ROUNDS names the rounds; by default, each runs once.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use MigrationsChaos;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $seed = $ENV{QUANTADB_SEED} // int rand 1_000_000;
note("QUANTADB_SEED=$seed");
my $run = MigrationsChaos->new($seed);
$run->round($_) for $ENV{QUANTADB_ROUNDS} ? split(' ', $ENV{QUANTADB_ROUNDS}) : $run->shuffled_rounds;
$run->finish;
done_testing();
