# One voter is lost while another needs a clone, under a workload that records its history.  Writes resume.
use strict;
use warnings;
use FindBin;

my $chaos = "$FindBin::Bin/../../chaos";
exec($^X, "-I$FindBin::Bin/../../lib", "-I$chaos", "$chaos/chaos.pl", 'clone_needed', 'faults=each', 'seed=1', 'pause=0.03');
