# Runs 145_upgrade_from_0_1_0.pl starting from release 0.5.0, which the runner builds in QUANTADB_RELEASES.
use strict;
use warnings;
use FindBin;

local $ENV{QUANTADB_FROM} = '0.5.0';
do "$FindBin::Bin/145_upgrade_from_0_1_0.pl" or die $@ || $!;
