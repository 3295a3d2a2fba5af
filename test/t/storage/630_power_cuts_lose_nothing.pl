# A power cut with torn sectors at one sync each of a promotion, an election, a trim, a rewind and a
# clone loses no acknowledged row, and leaves equal members with valid checksums.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PowerCuts;
use Test::More;

PowerCuts::run(seed => 1, cuts => 1);
done_testing();
