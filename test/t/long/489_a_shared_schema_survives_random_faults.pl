# Three regions write a shared schema under random faults and operations; see t/multimaster/488.
# QUANTADB_MINUTES is the duration, 15 by default.  QUANTADB_SEED repeats the faults of an earlier run.
# QUANTADB_MEMBERS is the size of each region, 3 by default.
use strict;
use warnings;
use QuantaNet;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use HomesChaos;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $seed = $ENV{QUANTADB_SEED} // int rand 1_000_000;
note("QUANTADB_SEED=$seed");
my $run = HomesChaos->new(seed => $seed, members => $ENV{QUANTADB_MEMBERS} || 3, commits => 12);
my $until = time + 60 * ($ENV{QUANTADB_MINUTES} || 15);
$run->under_load(sub { $run->random_round while time < $until });
$run->judge;
$run->lose_home;
$run->judge('forced');
done_testing();
