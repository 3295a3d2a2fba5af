# Damage to the files of one node at a time loses no row, gives no wrong answer, and heals without an operator.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use DamageChaos;
use Test::More;

DamageChaos::run(seed => 1, witnesses => 0, kinds => [qw(wal:garbage table:bit raft:short)]);
DamageChaos::run(seed => 1, witnesses => 1, kinds => [qw(wal:zeros)]);
done_testing();
