# Runs 197_random_sessions_give_the_same_results.pl with a router that releases backends.
use strict;
use warnings;
use FindBin;

local $ENV{QUANTADB_ROUTER_SETTINGS} = 'quantadb.router_release_after = 1ms';
do "$FindBin::Bin/197_random_sessions_give_the_same_results.pl" or die $@ || $!;
