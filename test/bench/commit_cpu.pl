# CPU time per commit on all three nodes, compared with stock ANY 1 (*) with TLS between the servers.
# The clusters are measured in turns.  The client's own CPU time is not counted.
#
# QUANTADB_BENCH_RUNS     number of rounds (default 7); medians are printed
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 4)
# QUANTADB_BENCH_CLIENTS  number of clients (default 16)
use strict;
use warnings;
use List::Util qw(sum0 uniq);
use QuantaBench qw(median pgbench stock_cluster);
use QuantaCluster;
use Test::More;

my $rounds = $ENV{QUANTADB_BENCH_RUNS} || 7;
my $seconds = $ENV{QUANTADB_BENCH_SECONDS} || 4;
my $clients = $ENV{QUANTADB_BENCH_CLIENTS} || 16;

my %cluster = (ours => QuantaCluster->new_cluster(n => 3, quick => 1), stock => stock_cluster(ssl => 1));
my %primary = (ours => $cluster{ours}->primary, stock => 1);
pgbench($cluster{$_}, $primary{$_}, '-i', '-q', '-s', 10) for sort keys %cluster;

# Microseconds of CPU time by kind of process.  The postmaster accounts for the backends that have exited.
sub sample
{
	my ($which) = @_;
	my $c = $cluster{$which};
	my %used;
	for my $i ($c->all)
	{
		my $postmaster = $c->postmaster($i);
		my $role = $i == $primary{$which} ? 'primary' : 'replicas';
		$c->wait_for(sub { !grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /^postgres: postgres / } QuantaCluster::children_of($postmaster) },
			30, 'all backends have exited');
		my ($fields) = QuantaCluster::slurp("/proc/$postmaster/stat") =~ /\) (.*)/s;
		$used{"$role: backends"} += 1e4 * sum0((split ' ', $fields)[ 13, 14 ]);
		for my $pid (uniq($postmaster, QuantaCluster::children_of($postmaster), $c->routers($i)))
		{
			my ($name) = QuantaCluster::slurp("/proc/$pid/cmdline") =~ /^postgres: (quantadb \w+|\w+)/;
			my ($ns) = split ' ', QuantaCluster::slurp("/proc/$pid/schedstat");
			$used{ "$role: " . ($name // 'postmaster') } += ($ns // 0) / 1000;
		}
	}
	return \%used;
}

my (%by_kind, %total);
for my $round (1 .. $rounds)
{
	for my $which ($round % 2 ? qw(ours stock) : qw(stock ours))
	{
		my ($c, $p) = ($cluster{$which}, $primary{$which});
		$c->sql($p, 'TRUNCATE pgbench_history; CHECKPOINT');
		my $before = sample($which);
		pgbench($c, $p, '-c', $clients, '-j', 2, '-T', $seconds, '-N');
		$c->wait_replayed($_, $p) for $c->all_but($p);
		my $after = sample($which);
		my $commits = $c->sql($p, 'SELECT count(*) FROM pgbench_history');
		my %per_commit = map { $_ => ($after->{$_} - ($before->{$_} // 0)) / $commits } keys %$after;
		push @{ $by_kind{$which}{$_} }, $per_commit{$_} for keys %per_commit;
		push @{ $total{$which} }, sum0(values %per_commit);
	}
}
for my $which (qw(ours stock))
{
	printf "%s: %.0f us of CPU time per commit\n", $which, median(@{ $total{$which} });
	for my $kind (sort keys %{ $by_kind{$which} })
	{
		my $us = median(@{ $by_kind{$which}{$kind} });
		printf "#   %5.1f us  %s\n", $us, $kind if $us >= 0.5;
	}
}
my @ratios = map { $total{ours}[$_] / $total{stock}[$_] } 0 .. $rounds - 1;
printf "CPU time per commit, %d clients: %.2f of stock (%s)\n", $clients, median(@ratios), join(' ', map { sprintf '%.2f', $_ } @ratios);
TODO:
{
	local $TODO = 'depends on the machine';
	cmp_ok(median(@ratios), '<=', 1, 'a commit costs no more CPU time than with stock PostgreSQL');
}
done_testing();
