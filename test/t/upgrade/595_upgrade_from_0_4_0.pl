# A cluster of release 0.4.0 is stopped, and started with this build.  It keeps its rows, settings and interfaces.
use strict;
use warnings;
use QuantaRelease;
use Test::More;

QuantaRelease->new($ENV{QUANTADB_RELEASES}, '0.4.0')->stop_install_and_start;
done_testing();
