# The long form of test 627: every single damage at every boundary, and a failure and a kill at every file call.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../lib";
use Test::More;
use QuantaWalgen;

my $walgen = QuantaWalgen->new(seed => 2);

$walgen->no_violations('intact WAL and torn tails are accepted', $walgen->run(layouts => [ 45 .. 2000 ], quota => 0));
$walgen->no_violations("layout $_", $walgen->run(layouts => [$_], quota => 'infinity')) for 0 .. 44;

done_testing();
