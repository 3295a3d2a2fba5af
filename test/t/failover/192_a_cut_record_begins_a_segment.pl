# 138_a_cut_record_within_a_segment.pl, where the whole segment goes in which replay waits for the rest.
use strict;
use warnings;
use FindBin;

local $ENV{QUANTADB_CUT_FIRST} = 1;
do "$FindBin::Bin/138_a_cut_record_within_a_segment.pl" or die $@ || $!;
