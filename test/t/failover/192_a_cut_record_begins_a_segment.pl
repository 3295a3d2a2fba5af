# Runs 138_a_cut_record_within_a_segment.pl so that the whole segment in which replay waits is removed.
use strict;
use warnings;
use FindBin;

local $ENV{QUANTADB_CUT_FIRST} = 1;
do "$FindBin::Bin/138_a_cut_record_within_a_segment.pl" or die $@ || $!;
