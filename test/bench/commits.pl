# Commits per second, and CPU time per commit on all three nodes, compared with stock ANY 1 (*) with
# TLS between the servers.  The client's own CPU time is not counted.  With "make bench AGAINST=COMMIT",
# that commit is a third side.
#
# QUANTADB_BENCH_RUNS     number of rounds (default 21)
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 1)
# QUANTADB_BENCH_CLIENTS  client counts (default '1 4 16')
use strict;
use warnings;
use QuantaCommits;
use QuantaRounds qw(setting alternate column ratios median summary target);
use Test::More;

my ($rounds, $seconds) = (setting(RUNS => 21, 11), setting(SECONDS => 1));
my %sides = (ours => QuantaCommits->quantadb, stock => QuantaCommits->stock(ssl => 1));
$sides{earlier} = QuantaCommits->quantadb(postgres => $ENV{QUANTADB_BENCH_EARLIER}) if $ENV{QUANTADB_BENCH_EARLIER};

# The lowest rate and the highest CPU time over stock, by the number of clients.  Other numbers get those of 16.
my %limits = (1 => [ 0.9, 1.15 ], 4 => [ 0.85, 1.25 ], 16 => [ 0.8, 1.3 ]);

sub print_side
{
	my ($name, $results) = @_;
	printf "%s: %.0f commits per second, each with %.0f us of CPU time and %.1f context switches\n", $name,
	  map { median(column($results, $_)) } qw(rate cpu switches);
	my @kinds = column($results, 'kinds');
	for my $kind (sort keys %{ $kinds[0] })
	{
		my $us = median(column(\@kinds, $kind));
		printf "#   %5.1f us  %s\n", $us, $kind if $us >= 1;
	}
	return;
}

for my $clients (split ' ', $ENV{QUANTADB_BENCH_CLIENTS} || '1 4 16')
{
	my $results = alternate($rounds, map { my $side = $sides{$_}; ($_ => sub { $side->round($clients, $seconds) }) } sort keys %sides);
	my ($ours, $stock, $earlier) = @$results{qw(ours stock earlier)};
	print_side("$clients clients, $_", $results->{$_}) for sort keys %sides;
	printf "%d clients, over the earlier commit: commits per second %s, CPU time %s, context switches %s\n", $clients,
	  map { summary(ratios($ours, $earlier, $_)) } qw(rate cpu switches)
	  if $earlier;
	my ($least_rate, $most_cpu) = @{ $limits{$clients} // $limits{16} };
	target("$clients clients, commits per second over stock", '>=', $least_rate, ratios($ours, $stock, 'rate'));
	target("$clients clients, CPU time per commit over stock", '<=', $most_cpu, ratios($ours, $stock, 'cpu'));
}
done_testing();
