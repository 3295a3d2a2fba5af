# Runs 197_random_sessions_give_the_same_results.pl with a router that releases backends.
use strict;
use warnings;
use File::Basename qw(dirname);

local $ENV{QUANTADB_ROUTER_SETTINGS} = 'quantadb.router_release_after = 1ms';
my $result = do(dirname(__FILE__) . '/197_random_sessions_give_the_same_results.pl');
die $@ || $! unless defined $result;
