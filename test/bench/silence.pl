# Measures how long writes are unavailable if the primary's machine disappears.  Its network link is
# cut under load, so no connection is refused or reset.  Uses three nodes with default settings, each
# in its own network namespace.  Needs root.
#
# The fault is injected QUANTADB_BENCH_RUNS times (default 5) into one cluster.  Before each, the
# failure detector gets half a minute to observe heartbeats, from which it derives its timeout.  The
# outage lasts from the fault until another node acknowledges a write.  Afterward, all nodes are
# checked for every acknowledged row.  Finally the machine is overloaded for QUANTADB_BENCH_MINUTES
# (default 1) without a fault, which must not cause a failover.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use QuantaBench qw(percentile);
use QuantaClient;
use QuantaRounds qw(by_length setting target);
use POSIX ();
use Test::More;
use Time::HiRes qw(time sleep);

my $runs = setting(RUNS => 5, 1);
my $minutes = $ENV{QUANTADB_BENCH_MINUTES} || by_length(1, 0.25);
my $net = QuantaNet->new(3);
my $c = QuantaCluster->new_cluster(n => 3, quick => 1, net => $net);

# Retries a write on one node until it succeeds, and appends the time to $file.
sub first_write
{
	my ($node, $table, $number, $file) = @_;
	my $socket;
	local $SIG{PIPE} = 'IGNORE';
	while (1)
	{
		$socket ||= QuantaClient::connect_to($node->{host}, $node->{sql});
		my $state = $socket ? QuantaClient::query($socket, "INSERT INTO $table VALUES ($number)") : undef;
		last if defined $state && $state =~ /^(23505)?$/;	# 23505: an earlier attempt committed
		$socket = undef unless defined $state;
		sleep 0.005;
	}
	QuantaCluster::append_file($file, sprintf("%.4f\n", time));
}

sub run
{
	my ($table) = @_;
	my $old = $c->primary;
	my $file = "$c->{dir}/$table";
	$c->sql($old, "CREATE TABLE $table (x bigint PRIMARY KEY)");
	sleep 30;
	my @load = QuantaClient::start($c, 4, $table);
	$c->wait_for(sub { scalar($c->acknowledged) >= 2000 }, 60, '2000 acknowledged rows');
	my $at = time;
	$net->unplug($old);
	my @writers;
	for my $i ($c->all_but($old))
	{
		my $pid = fork();
		die "fork: $!" unless defined $pid;
		if ($pid == 0) { first_write($c->node($i), $table, -$i, $file); POSIX::_exit(0) }
		push @writers, $pid;
	}
	$c->wait_for(sub { -s $file }, 60, 'another node accepts writes');
	my $ms = int(1000 * ((split /\n/, QuantaCluster::slurp($file))[0] - $at));
	kill 'KILL', @writers;
	waitpid($_, 0) for @writers;
	QuantaClient::stop(@load);
	$net->plug($old);
	$c->wait_complete(120);
	my $new = $c->primary;
	my $missing = 0;
	for my $i ($c->all)
	{
		$c->wait_replayed($i, $new) if $i != $new;
		$missing += $c->missing_numbers($i, $table);
	}
	is($missing, 0, "silence: $ms ms, n$old to n$new, all acknowledged rows are on every node");
	return $ms;
}

my @ms = map { run("t$_") } 1 .. $runs;
printf "write outage after the primary became unreachable, %d runs: p50 %d ms, p99 %d ms, max %d ms (%s)\n", $runs,
  percentile(50, @ms), percentile(99, @ms), percentile(100, @ms), join(' ', @ms);
target('ms without writes', '<=', 1200, @ms);

my $epoch = $c->sql($c->primary, 'SELECT epoch FROM quantadb_status()');
QuantaBench::pgbench($c, $c->primary, '-i', '-q', '-s', '5');
QuantaBench::pgbench($c, $c->primary, '-n', '-c', '16', '-T', int(60 * $minutes));
is($c->sql($c->primary, 'SELECT epoch FROM quantadb_status()'), $epoch, "no failover in $minutes min of full load");
done_testing();
