# Three regions go through the commands of t/multimaster/312 in random orders, with lines cut and with
# faults between one region's command and the next one's.  QUANTADB_MINUTES is the duration, 15 by
# default.  QUANTADB_SEED repeats the commands and faults of an earlier run.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PeersCommands;
use PeersLedger;
use PeersProcedures;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $seed = $ENV{QUANTADB_SEED} // int rand 1_000_000;
note("QUANTADB_SEED=$seed");
my $run = PeersCommands->new(seed => $seed, regions => [qw(eu us asia)], members => { eu => 3 }, cuts => 0.3, faults => 0.04,
	conf => 'quantadb.compare_interval = 10s');
my $until = time + 60 * ($ENV{QUANTADB_MINUTES} || 15);
PeersProcedures::run_all($run, sub { time >= $until }) while time < $until;
PeersLedger::judge($run);
done_testing();
