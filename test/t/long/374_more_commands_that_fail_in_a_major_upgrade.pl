# Runs 372_major_upgrade_tries_everything_before_the_decision.pl with stop commands that do nothing or hang.
use strict;
use warnings;
use FindBin;
use QuantaUpgrade ();

local $ENV{QUANTADB_UPGRADE_ALL_COMMANDS} = 1;
do "$FindBin::Bin/../upgrade/372_major_upgrade_tries_everything_before_the_decision.pl" or die $@ || $!;
