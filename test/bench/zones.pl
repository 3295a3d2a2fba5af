# Commits per second over those of stock ANY 1 (*) with TLS, on modeled hardware.  The data is on tmpfs, so the
# machine's disk plays no part.  In one zone, neither a sync nor a packet is delayed.  In three zones, a WAL sync
# takes 1.5 ms and a round trip between nodes 1 ms.  Needs root.
#
# QUANTADB_BENCH_RUNS     number of rounds (default 7)
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 1)
# QUANTADB_BENCH_ZONES    numbers of zones (default '1 3')
use strict;
use warnings;
use QuantaNet;
use File::Temp qw(tempdir);
use QuantaCluster;
use QuantaCommits;
use QuantaRounds qw(setting alternate column ratios median summary target);
use Test::More;

my ($rounds, $seconds) = (setting(RUNS => 7, 5), setting(SECONDS => 1));
my $net = QuantaNet->new(3);

# The mount ends with this process's namespace.
my $memory = tempdir('qdb-XXXXXX', TMPDIR => 1);
QuantaNet::run(qw(mount -t tmpfs tmpfs), $memory);
local $ENV{TMPDIR} = $memory;
QuantaCluster::append_file("$memory/one_row.sql", "UPDATE pgbench_branches SET bbalance = bbalance + 1;\n");

# Name, clients, lowest ratio, and options of pgbench.  At scale 1, TPC-B updates the only branch.
my %cases = (
	1 => [ [ 'pgbench -N', 1, 0.75, '-N' ], [ 'pgbench -N', 16, 0.75, '-N' ] ],
	3 => [
		[ 'pgbench -N', 1, 1.1, '-N' ],
		[ 'pgbench -N', 16, 0.85, '-N' ],
		[ 'one statement on one row', 16, 1.1, '-f', "$memory/one_row.sql" ],
		[ 'TPC-B on one branch', 16, 1.1 ] ]);

for my $zones (split ' ', $ENV{QUANTADB_BENCH_ZONES} || '1 3')
{
	die "QUANTADB_BENCH_ZONES can list 1 and 3, but not \"$zones\"\n" if !$cases{$zones};
	my %syncs = QuantaCommits::slow_syncs($zones > 1 ? 1500 : 0);
	local @ENV{ keys %syncs } = values %syncs;
	my $ours = QuantaCommits->quantadb(net => $net, scale => 1);
	my $stock = QuantaCommits->stock(net => $net, scale => 1, ssl => 1);
	my $end_delay = $zones > 1 && $net->relay(QuantaNet::build_relay($memory), seed => 1, delay => 0.5);

	for my $case (@{ $cases{$zones} })
	{
		my ($name, $clients, $least, @options) = @$case;
		my @run = ($clients, $seconds, qw(-M prepared), @options);
		my $results = alternate($rounds, ours => sub { $ours->round(@run) }, stock => sub { $stock->round(@run) });
		my $what = "$zones zones, $name, $clients clients";
		printf "%s: %.0f commits per second, stock %.0f; CPU time per commit over stock %s\n", $what,
		  (map { median(column($_, 'rate')) } @$results{qw(ours stock)}),
		  summary(ratios(@$results{qw(ours stock)}, 'cpu'));
		target("$what, commits per second over stock", '>=', $least, ratios(@$results{qw(ours stock)}, 'rate'));

		# Stock waits for two syncs and a round trip, or a delay is missing.
		target("$what, stock's commits per second", '<=', 1000 / (2 * 1.5 + 1), column($results->{stock}, 'rate'))
		  if $zones > 1 && $clients == 1;

		# Replay must not wake a receiver between two commits.
		target("$what, sleeps of a receiver per commit", '<=', 1.35, column($results->{ours}, 'sleeps'))
		  if $zones == 1 && $clients == 1;
	}
	$end_delay->() if $end_delay;
	$_->stop for $ours, $stock;
}
done_testing();
