# Runs 183_drivers_keep_their_connections.pl with a router that releases backends.
use strict;
use warnings;
use FindBin;

local $ENV{QUANTADB_ROUTER_SETTINGS} = 'quantadb.router_pool_size = 2';
do "$FindBin::Bin/183_drivers_keep_their_connections.pl" or die $@ || $!;
