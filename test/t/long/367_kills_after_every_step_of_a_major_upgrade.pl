# Runs all cases of 365_kills_after_each_step_of_a_major_upgrade.pl, with every step.
use strict;
use warnings;
use FindBin;
use QuantaUpgrade ();

local $ENV{QUANTADB_UPGRADE_KILLS} = $ENV{QUANTADB_UPGRADE_KILLS} || 'all';
do "$FindBin::Bin/../upgrade/365_kills_after_each_step_of_a_major_upgrade.pl" or die $@ || $!;
