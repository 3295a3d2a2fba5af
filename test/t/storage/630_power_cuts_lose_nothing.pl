# A power cut with torn sectors at one sync each of a promotion, an election, a trim, a rewind and a
# clone loses no acknowledged row, and leaves equal members with valid checksums.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PowerCuts;
use Test::More;

my $cuts = PowerCuts->new(1);
$cuts->cut_operation($_, 1) for PowerCuts::operations();
done_testing();
