# Test 632 with every kind of damage, for QUANTADB_MINUTES: half of them with three data nodes and half with a
# witness, unless QUANTADB_WITNESSES is 0 or 1.  With 0 minutes, each kind has one round.
# QUANTADB_DAMAGE=wal,table:bit selects kinds, and QUANTADB_SEED repeats the choices of an earlier run.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use DamageChaos;
use Test::More;

my $seed = $ENV{QUANTADB_SEED} // int rand 1_000_000;
my @witnesses = $ENV{QUANTADB_WITNESSES} // (0, 1);
my $minutes = ($ENV{QUANTADB_MINUTES} // 60) / @witnesses;
note("QUANTADB_SEED=$seed");
DamageChaos::run(seed => $seed, witnesses => $_, minutes => $minutes, kinds => [ split /,/, $ENV{QUANTADB_DAMAGE} // q{} ])
  for @witnesses;
done_testing();
