# Three regions write the same keys under kills, partitions, a rewind and wrong clocks.  Afterward all
# copies are identical, no increment is lost, and every lost write is reported.  t/long/224 is the long form.
use strict;
use warnings;
use QuantaNet;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PeersChaos;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $run = PeersChaos->new(seed => $ENV{QUANTADB_SEED} // 1, members => { eu => 3 }, seconds => 180);
$run->judge($run->under_load(
	sub {
		$run->round('cut', 'kill_primary', 'eu');
		$run->round('isolate', 'kill_primary', 'us');
		$run->catch_up;
		$run->round('whole', 'rewind', 'eu');
		$run->round('cut', 'end_replication', 'asia');
		$run->round('whole', 'partition_primary', 'eu');
	}));
done_testing();
