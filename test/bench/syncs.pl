# Measures commits per second with quorum commit, alternating with stock ANY 1 (*) and stock
# asynchronous replication.  Runs once with each WAL sync delayed by 2 ms, as on network storage,
# and once at the speed of this machine's disk.
#
# QUANTADB_BENCH_RUNS     number of rounds (default 3); the median ratio is printed
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 10)
# QUANTADB_BENCH_CLIENTS  client counts (default '1 4 16')
# QUANTADB_BENCH_SYNC_MS  sync delays (default '2 0')
# QUANTADB_BENCH_OFF      if 1, also measure with quantadb.send_unflushed = off
use strict;
use warnings;
use FindBin;
use QuantaBench qw(median pgbench stock_cluster);
use QuantaCluster;
use Test::More;

my $runs = $ENV{QUANTADB_BENCH_RUNS} || 3;
my $seconds = $ENV{QUANTADB_BENCH_SECONDS} || 10;
my @clients = split ' ', $ENV{QUANTADB_BENCH_CLIENTS} || '1 4 16';
my @delays = split ' ', $ENV{QUANTADB_BENCH_SYNC_MS} // '2 0';

sub set
{
	my ($c, $i, $name, $value) = @_;
	$c->sql($i, "ALTER SYSTEM SET $name = '$value'");
	$c->sql($i, 'SELECT pg_reload_conf()');
	$c->wait_for(sub { $c->sql($i, "SHOW $name") eq $value }, 10, "$name = '$value'");
}

sub load { return (split ' ', QuantaCluster::slurp('/proc/loadavg'))[0] }

for my $delay (@delays)
{
	my $library = QuantaCluster->new(n => 1)->{dir} . '/slow_sync.so';
	QuantaCluster::run_ok('cc', '-O2', '-shared', '-fPIC', '-o', $library, "$FindBin::Bin/../lib/c/slow_sync.c", '-ldl');
	# Preload the library even for a delay of 0, so that its overhead is the same in all runs.
	local @ENV{qw(LD_PRELOAD QDB_SYNC_US)} = ($library, 1000 * $delay);

	my $ours = QuantaCluster->new_cluster(n => 3, quick => 1);
	my $stock = stock_cluster();
	my $p = $ours->primary;
	pgbench($ours, $p, '-i', '-q', '-s', 10);
	pgbench($stock, 1, '-i', '-q', '-s', 10);
	my %sides = (
		ours => [ $ours, $p, 'quantadb.send_unflushed', 'on' ],
		quorum => [ $stock, 1, 'synchronous_standby_names', 'ANY 1 (*)' ],
		async => [ $stock, 1, 'synchronous_standby_names', '' ],
		$ENV{QUANTADB_BENCH_OFF} ? (late => [ $ours, $p, 'quantadb.send_unflushed', 'off' ]) : ());
	my @names = sort keys %sides;

	for my $clients (@clients)
	{
		my %tps;
		for my $run (1 .. $runs)
		{
			for my $name (@names)
			{
				my ($c, $i, @setting) = @{ $sides{$name} };
				set($c, $i, @setting);
				$c->sql($i, 'CHECKPOINT');
				push @{ $tps{$name} }, pgbench($c, $i, '-c', $clients, '-j', 2, '-T', $seconds, '-N');
			}
			push @names, shift @names;
		}
		my %ratio;
		for my $name (grep { $_ ne 'ours' } @names)
		{
			$ratio{$name} = [ map { $tps{ours}[$_] / $tps{$name}[$_] } 0 .. $runs - 1 ];
		}
		printf "syncs %d ms longer, %2d clients: %.0f commits/s; ratio to ANY 1 (*) %.2f (%s), to asynchronous %.2f (%s)%s; load %s\n",
		  $delay, $clients, median(@{ $tps{ours} }),
		  (map { (median(@{ $ratio{$_} }), join(' ', map { sprintf '%.2f', $_ } @{ $ratio{$_} })) } qw(quorum async)),
		  ($ratio{late} ? sprintf(', to send_unflushed = off %.2f', median(@{ $ratio{late} })) : ''), load();
	}
	for my $c ($ours, $stock)
	{
		$c->kill_all($_) for $c->all;
	}
}
ok(1, 'measured');
done_testing();
