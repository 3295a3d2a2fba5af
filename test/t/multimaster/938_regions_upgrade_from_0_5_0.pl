# Runs 313_regions_upgrade_one_at_a_time.pl starting from release 0.5.0, which the runner builds in QUANTADB_RELEASES.
use strict;
use warnings;
use FindBin;

local $ENV{QUANTADB_FROM} = '0.5.0';
do "$FindBin::Bin/313_regions_upgrade_one_at_a_time.pl" or die $@ || $!;
