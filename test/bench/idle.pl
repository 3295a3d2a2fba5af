# CPU time of an idle cluster of three nodes with default timeouts, for each process of each member.
use strict;
use warnings;
use List::Util qw(max sum0);
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time sleep);

my $seconds = $ENV{QUANTADB_BENCH_SECONDS} || 20;
my $c = QuantaCluster->new_cluster(n => 3, quick => 1);
$c->await_routers;
sleep 3;

# Returns { pid => [nanoseconds on a processor, times scheduled] } for a member's processes.
sub sample
{
	my ($i) = @_;
	my $postmaster = $c->postmaster($i);
	return { map { $_ => [ (split ' ', QuantaCluster::slurp("/proc/$_/schedstat"))[ 0, 2 ] ] }
		  $postmaster, QuantaCluster::children_of($postmaster), $c->routers($i) };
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
		my ($name) = QuantaCluster::slurp("/proc/$pid/cmdline") =~ /^postgres: (quantadb \w+|\w+)/;
		printf "#   %.3f%%, %3.0f wakeups a second: %s\n", $percent{$pid},
		  ($after{$i}{$pid}[1] - $before{$i}{$pid}[1]) / $elapsed, $name // 'postmaster';
	}
}
TODO:
{
	local $TODO = 'depends on the machine';
	cmp_ok(max(@totals), '<=', 0.5, 'an idle member uses at most 0.5% of a core');
}
done_testing();
