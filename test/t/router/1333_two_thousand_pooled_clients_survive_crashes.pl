# Runs 1332_a_busy_pool_survives_crashes.pl with 2,000 clients and forty crashes.
use strict;
use warnings;
use FindBin;

local @ENV{qw(QUANTADB_CLIENTS QUANTADB_CRASHES)} = (2000, 40);
do "$FindBin::Bin/1332_a_busy_pool_survives_crashes.pl" or die $@ || $!;
