# Three regions of three members write the same keys under random faults; see t/multimaster/310.
# QUANTADB_MINUTES is the duration, 15 by default.  QUANTADB_SEED repeats the faults of an earlier run.
use strict;
use warnings;
use QuantaNet;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PeersChaos;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $seconds = 60 * ($ENV{QUANTADB_MINUTES} || 15);
my $seed = $ENV{QUANTADB_SEED} // int rand 1_000_000;
note("QUANTADB_SEED=$seed");
my $run = PeersChaos->new(seed => $seed, members => 3, seconds => $seconds + 120);
my $until = time + $seconds;
$run->judge($run->under_load(sub { $run->random_round while time < $until }));
done_testing();
