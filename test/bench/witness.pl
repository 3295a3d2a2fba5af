# Compares two data nodes and a witness with three data nodes, one cluster at a time.  Measures commits
# per second, the write outage after kill -9 of the primary (also if the new primary must fetch WAL
# from the witness), and the memory of all the witness's processes.
#
# There are QUANTADB_BENCH_RUNS rounds (default 5), each with QUANTADB_BENCH_SECONDS (default 4) of
# pgbench and three kills of each kind.
use strict;
use warnings;
use List::Util qw(max sum);
use QuantaBench qw(median pgbench private_kb);
use QuantaClient;
use QuantaRounds qw(setting ratios target);
use QuantaWitness;
use Test::More;

my $runs = setting(RUNS => 5, 2);
my $seconds = $ENV{QUANTADB_BENCH_SECONDS} || 4;
my (%figures, $missing);

# If $behind is set, the other data node misses the last commits.  Returns the outage in milliseconds,
# and whether WAL was fetched from the witness.
sub kill_primary
{
	my ($c, $behind) = @_;
	my $p = $c->await_primary;
	my $epoch = $c->sql($p, 'DROP TABLE IF EXISTS t; CREATE TABLE t (x bigint); SELECT epoch FROM quantadb_status()');
	my @load = QuantaClient::start($c, 2, 't');
	my @held = $behind ? QuantaBench::children_named($c, 3 - $p, qr/walreceiver/) : ();
	kill 'STOP', @held;
	$c->wait_for(sub { scalar($c->acknowledged) >= 300 }, 60, 'rows are acknowledged');
	my $postmaster = $c->postmaster($p);
	kill 'STOP', $postmaster;
	kill 'KILL', $postmaster, QuantaCluster::children_of($postmaster);
	my $at = Time::HiRes::time();
	kill $_, @held for qw(TERM CONT);		# the walreceiver exits before it reads its socket
	my $ms;
	$c->wait_for(sub { defined($ms = $c->outage_ms($at)) }, 60, 'writes resume');
	QuantaClient::stop(@load);
	my $new = $c->await_primary;
	$missing += $c->missing_numbers($new, 't');
	my $handed = $c->sql($new, "SELECT count(*) FROM quantadb_journal WHERE event = 'donate' AND epoch > $epoch");
	$c->start($p);
	$c->wait_complete;
	return ($ms, $handed);
}

for my $run (1 .. $runs)
{
	for my $witnesses ($run % 2 ? (0, 1) : (1, 0))
	{
		my $side = $witnesses ? 'with a witness' : 'three data nodes';
		my $c = QuantaWitness->new_cluster(n => 3, witnesses => $witnesses, quick => 1,
			conf_of => sub { $witnesses && $_[0] == 3 ? "shared_buffers = 1MB\nmax_connections = 10\n" : '' });
		for my $behind ((0) x 3, (1) x (3 * $witnesses))
		{
			my ($ms, $handed) = kill_primary($c, $behind);
			push @{ $figures{ "ms without writes, $side" . ($handed ? ', WAL fetched from the witness' : '') } }, $ms;
		}
		my $p = $c->await_primary;
		pgbench($c, $p, '-i', '-q', '-s', 2);
		push @{ $figures{"commits per second, $side"} }, pgbench($c, $p, '-N', '-c', 4, '-j', 2, '-T', $seconds);
		if ($witnesses)
		{
			my @pids = ($c->postmaster(3), QuantaCluster::children_of($c->postmaster(3)));
			push @{ $figures{'kB of the witness, private'} }, sum(map { private_kb($_) } @pids);
			push @{ $figures{'kB of the witness, with its part of shared memory (PSS)'} },
			  sum(map { QuantaCluster::slurp("/proc/$_/smaps_rollup") =~ /^Pss:\s+(\d+)/m } @pids);
		}
		$c->teardown;
	}
}
for my $name (sort keys %figures)
{
	my @values = map { int } @{ $figures{$name} };
	printf "%s: p50 %d, max %d (%s)\n", $name, median(@values), max(@values), "@values";
}
target($_, '<=', /fetched/ ? 1000 : 500, @{ $figures{$_} })
  for grep { /^ms without writes, with a witness/ } sort keys %figures;
target('commits per second over three data nodes', '>=', 0.55,
	ratios(map { $figures{"commits per second, $_"} } 'with a witness', 'three data nodes'));
target('private memory of the witness in MB', '<=', 32, map { $_ / 1024 } @{ $figures{'kB of the witness, private'} });
is($missing, 0, 'no acknowledged row is missing');
done_testing();
