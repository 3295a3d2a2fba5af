# CPU time of an idle cluster of three nodes with default timeouts, for each process of each member.
#
# QUANTADB_BENCH_SECONDS  length of the measurement (default 60, the period of autovacuum and of
#                         the check of the databases)
use strict;
use warnings;
use List::Util qw(max sum0);
use QuantaCluster;
use QuantaRounds qw(target);
use Test::More;
use Time::HiRes qw(time sleep);

my $seconds = $ENV{QUANTADB_BENCH_SECONDS} || 60;
my $c = QuantaCluster->new_cluster(n => 3, quick => 1);
$c->await_routers;

# For 10 s after a start, each member checks its databases twice a second.
sleep 12;

# Returns { pid => [nanoseconds on a processor, times scheduled] } for a member's processes.
# The key "exited" stands for the processes that have ended.
sub sample
{
	my ($i) = @_;
	my $postmaster = $c->postmaster($i);
	my ($fields) = QuantaCluster::slurp("/proc/$postmaster/stat") =~ /\) (.*)/s;
	my %used = map { $_ => [ (split ' ', QuantaCluster::slurp("/proc/$_/schedstat"))[ 0, 2 ] ] }
	  $postmaster, QuantaCluster::children_of($postmaster), $c->routers($i);
	return { %used, exited => [ 1e7 * sum0((split ' ', $fields)[ 13, 14 ]), 0 ] };
}

my %before = map { $_ => sample($_) } $c->all;
my $start = time;
sleep $seconds;
my %after = map { $_ => sample($_) } $c->all;
my $elapsed = time - $start;
my @totals;
for my $i ($c->all)
{
	my @pids = grep { defined $before{$i}{$_}[0] && defined $after{$i}{$_}[0] } keys %{ $before{$i} };
	my %percent = map { $_ => ($after{$i}{$_}[0] - $before{$i}{$_}[0]) / 1e7 / $elapsed } @pids;
	push @totals, sum0(values %percent);
	printf "n%d (%s): %.2f%% of a core\n", $i, $c->state($i), $totals[-1];
	for my $pid (grep { $percent{$_} >= 0.005 } sort { $percent{$b} <=> $percent{$a} } @pids)
	{
		my ($name) = $pid eq 'exited' ? 'processes that have ended' : QuantaCluster::slurp("/proc/$pid/cmdline") =~ /^postgres: (quantadb \w+|\w+)/;
		printf "#   %.3f%%, %3.0f wakeups a second: %s\n", $percent{$pid},
		  ($after{$i}{$pid}[1] - $before{$i}{$pid}[1]) / $elapsed, $name // 'postmaster';
	}
}
target('percent of a core for the busiest member', '<=', 5, max(@totals));
done_testing();
