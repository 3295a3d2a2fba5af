# Three regions write a shared schema with home tables, foreign keys and sequences, while it is migrated and its
# homes move, under a failover, cut lines and wrong clocks.  No write is lost, and every constraint holds everywhere.
# t/long/489 is the long form, and also forces a move.
use strict;
use warnings;
use QuantaNet;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use HomesChaos;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $run = HomesChaos->new(seed => $ENV{QUANTADB_SEED} // 1, members => { eu => 3 }, commits => 4);
$run->under_load(
	sub {
		$run->round('cut', 'kill_primary', 'eu');
		$run->restructure;
		$run->resynchronize;
		$run->let_write;
	});
$run->judge;
done_testing();
