# Redmine works unmodified in a standby region, with the route auto, and after a failover.
use strict;
use warnings;
use QuantaTiming;
use FindBin;
use QuantaWebApp;

local $QuantaWebApp::in_standby_region = 1;
do "$FindBin::Bin/../multimaster/771_redmine_works_in_two_regions.pl" or die $@ || $!;
