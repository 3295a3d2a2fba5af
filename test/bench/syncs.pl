# Measures commits per second with quorum commit, alternating with stock ANY 1 (*) and stock
# asynchronous replication, both with TLS.  Runs once with each WAL sync delayed by 2 ms, as on network
# storage, and once at the speed of this machine's disk.
#
# QUANTADB_BENCH_RUNS     number of rounds (default 9)
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 1)
# QUANTADB_BENCH_CLIENTS  client counts (default '1 4 16')
# QUANTADB_BENCH_SYNC_MS  sync delays (default '2 0')
# QUANTADB_BENCH_OFF      if 1, also measure with quantadb.send_unflushed = off
use strict;
use warnings;
use List::Util qw(pairs);
use QuantaCluster;
use QuantaCommits;
use QuantaRounds qw(by_length setting alternate ratios median summary target);
use Test::More;

my $runs = setting(RUNS => 9, 3);
my $seconds = setting(SECONDS => 1);
my @clients = split ' ', $ENV{QUANTADB_BENCH_CLIENTS} || '1 4 16';
my @delays = split ' ', $ENV{QUANTADB_BENCH_SYNC_MS} // by_length('2 0', '2');

# With a delay of 2 ms, by the number of clients.  If the flushes did not overlap, the ratios would be about 1.
my %least_over_quorum = (1 => 1.25, 4 => 1.1, 16 => 0.85);

# Commits per second with this setting on the primary.
sub rate
{
	my ($clients, $side, $name, $value) = @_;
	my ($c, $i) = @$side{qw(cluster primary)};
	$c->sql($i, "ALTER SYSTEM SET $name = '$value'");
	$c->sql($i, 'SELECT pg_reload_conf()');
	$c->wait_for(sub { $c->sql($i, "SHOW $name") eq $value }, 10, "$name = '$value'");
	return $side->round($clients, $seconds)->{rate};
}

for my $delay (@delays)
{
	# Preload the library even for a delay of 0, so that its overhead is the same in all runs.
	local %ENV = (%ENV, QuantaCommits::slow_syncs(1000 * $delay));

	my ($ours, $stock) = (QuantaCommits->quantadb, QuantaCommits->stock(ssl => 1));
	my @sides = (
		quorum => [ $stock, 'synchronous_standby_names', 'ANY 1 (*)' ],
		ours => [ $ours, 'quantadb.send_unflushed', 'on' ],
		async => [ $stock, 'synchronous_standby_names', '' ],
		$ENV{QUANTADB_BENCH_OFF} ? (late => [ $ours, 'quantadb.send_unflushed', 'off' ]) : ());

	for my $clients (@clients)
	{
		my $rates = alternate($runs, map { my ($name, $side) = @$_; ($name => sub { rate($clients, @$side) }) } pairs @sides);
		printf "syncs %d ms longer, %2d clients: %.0f commits/s; ratio to ANY 1 (*) %s, to asynchronous %s%s\n",
		  $delay, $clients, median(@{ $rates->{ours} }), (map { summary(ratios(@$rates{ 'ours', $_ })) } qw(quorum async)),
		  $rates->{late} ? ', to send_unflushed = off ' . summary(ratios(@$rates{qw(ours late)})) : '';
		cmp_ok(median(@{ $rates->{ours} }), '>', 0, "commits complete with $clients clients and $delay ms");
		target("$clients clients, slow disk, over ANY 1 (*)",
			'>=', $least_over_quorum{$clients}, ratios(@$rates{qw(ours quorum)}))
		  if $delay == 2 && $least_over_quorum{$clients};
	}
	$_->stop for $ours, $stock;
}
done_testing();
