# Runs 183_drivers_keep_their_connections.pl with a router that releases backends.
use strict;
use warnings;
use File::Basename qw(dirname);

local $ENV{QUANTADB_ROUTER_SETTINGS} = 'quantadb.router_pool_size = 2';
my $result = do(dirname(__FILE__) . '/183_drivers_keep_their_connections.pl');
die $@ || $! unless defined $result;
