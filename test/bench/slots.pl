# Measures commits per second with wal_level = logical, while pg_recvlogical reads a slot through
# pgoutput.  The baseline is stock PostgreSQL that waits for one of two standbys and has the same
# consumer.  Only one of the two clusters runs at a time.
#
# Prints the median ratio of QUANTADB_BENCH_RUNS rounds (default 13), each of QUANTADB_BENCH_SECONDS
# (default 3).
use strict;
use warnings;
use QuantaBench qw(median pgbench stock_cluster);
use QuantaCluster;
use QuantaConsumer;
use QuantaRounds qw(setting target);
use Test::More;

my $runs = setting(RUNS => 13, 3);
my $seconds = $ENV{QUANTADB_BENCH_SECONDS} || 3;
my $conf = "wal_level = logical\n";
my %make = (ours => sub { QuantaCluster->new_cluster(n => 3, conf => $conf) }, stock => sub { stock_cluster(conf => $conf) });
my %tps;

for my $run (1 .. $runs)
{
	for my $side ($run % 2 ? qw(ours stock) : qw(stock ours))
	{
		my $c = $make{$side}->();
		pgbench($c, 1, '-i', '-q', '-s', 2);
		$c->sql(1, q{CREATE PUBLICATION p FOR ALL TABLES; SELECT pg_create_logical_replication_slot('cdc', 'pgoutput'); CHECKPOINT});
		$c->wait_replayed($_, 1) for 2, 3;
		# ANY 1 (*) would count the consumer as a standby.
		$c->sql(1, q{ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (walreceiver)'; SELECT pg_reload_conf()}) if $side eq 'stock';
		QuantaConsumer::consume($c, 'cdc', 'proto_version=1', 'publication_names=p');
		push @{ $tps{$side} }, pgbench($c, 1, '-N', '-c', 4, '-j', 2, '-T', $seconds);
		my $end = $c->sql(1, 'SELECT pg_current_wal_flush_lsn()');
		$c->sql_becomes(1, "SELECT confirmed_flush_lsn >= '$end' FROM pg_replication_slots WHERE slot_name = 'cdc'", 't',
			sprintf('%s: %.0f commits/s, and the consumer has them', $side, $tps{$side}[-1]));
		QuantaConsumer::stop();
		$c->teardown;
	}
}
my @ratios = map { $tps{ours}[$_] / $tps{stock}[$_] } 0 .. $runs - 1;
printf "4 clients: %.0f commits/s, stock %.0f; ratio %.2f (%s)\n", median(@{ $tps{ours} }), median(@{ $tps{stock} }),
  median(@ratios), join(' ', map { sprintf '%.2f', $_ } @ratios);
target('commits per second over stock', '>=', 0.65, @ratios);
done_testing();
