# Runs 569_a_voter_replays_forgotten_timelines.pl with a segment missing on the oldest timeline.
use strict;
use warnings;
use FindBin;

local $ENV{QUANTADB_WAL_GAP} = 1;
do "$FindBin::Bin/569_a_voter_replays_forgotten_timelines.pl" or die $@ || $!;
