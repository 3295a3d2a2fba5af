# Under a load that remembers everything, one voter is lost while another needs a clone: writes resume.
use strict;
use warnings;
use FindBin;

my $chaos = "$FindBin::Bin/../../chaos";
exec($^X, "-I$FindBin::Bin/../../lib", "-I$chaos", "$chaos/chaos.pl", 'clone_needed', 'faults=each', 'seed=1', 'pause=0.03');
