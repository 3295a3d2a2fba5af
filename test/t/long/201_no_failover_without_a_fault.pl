# Full load for a quarter of an hour, while now and then a node stands still for 100 ms, as a virtual
# machine does: no failover, no node that is lost.  QUANTADB_LOAD_MINUTES sets the time, QUANTADB_SEED
# the moments.
use strict;
use warnings;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time sleep);

my $minutes = $ENV{QUANTADB_LOAD_MINUTES} || 15;
my $c = QuantaCluster->new_cluster(n => 3, quick => 1);
my $p = $c->primary;
my $epoch = $c->sql($p, 'SELECT epoch FROM quantadb_status()');
my $conninfo = $c->conninfo($p);
$c->sql($p, 'CREATE TABLE w (x bigint PRIMARY KEY)');
QuantaCluster::run_ok("$ENV{PG_BINDIR}/pgbench", '-i', '-q', '-s', '10', $conninfo);
my $before = $c->sql($p, 'SELECT coalesce(max(number), 0) FROM quantadb_journal');

# More clients than cores, with and without CPU-bound reads beside them.
my @pids;
for my $args ([ '-c', '16', '-j', '2' ], [ '-c', '8', '-j', '2', '-S' ])
{
	my $pid = fork();
	die "fork: $!" unless defined $pid;
	if ($pid == 0)
	{
		open(STDOUT, '>', "$c->{dir}/pgbench.$$");
		open(STDERR, '>&', \*STDOUT);
		exec("$ENV{PG_BINDIR}/pgbench", '-n', @$args, '-T', int($minutes * 60), $conninfo);
	}
	push @pids, $pid;
}

# Even heartbeats shorten the silence that is borne, so some stalls come after a long calm.
my $seed = $ENV{QUANTADB_SEED} || int(time);
note("QUANTADB_SEED=$seed");
srand($seed);
my $end = time + $minutes * 60;
my @stalls;
for (my $calm = rand(5); time + $calm < $end; $calm = rand() < 0.1 ? 45 : rand(5))
{
	sleep $calm;
	# Under this load it takes as long to list the processes as they are to stand still.
	my $postmaster = $c->postmaster(rand() < 0.7 ? $p : 1 + int(rand(3))) or die 'a server has ended';
	my @all = ($postmaster, QuantaCluster::children_of($postmaster));
	my $at = time;
	kill 'STOP', @all;
	sleep 0.1;
	kill 'CONT', @all;
	push @stalls, 1000 * (time - $at);
}
@stalls = sort { $a <=> $b } @stalls;
note(sprintf('%d stalls: p50 %d ms, greatest %d ms', scalar(@stalls), @stalls[ @stalls / 2, -1 ]));

my $failed = 0;
for my $pid (@pids)
{
	waitpid($pid, 0);
	$failed++ if $? != 0;
	my ($tps) = QuantaCluster::slurp("$c->{dir}/pgbench.$pid") =~ /tps = ([\d.]+)/;
	note(sprintf('%.0f transactions a second', $tps || 0));
}
is($failed, 0, "$minutes minutes without an error");
is($c->primary, $p, 'the same primary');
is($c->sql($p, 'SELECT epoch FROM quantadb_status()'), $epoch, 'in the same epoch');
is($c->sql($p, "SELECT count(*) FROM quantadb_journal WHERE number > $before AND event IN ('open_epoch', 'fence', 'seat')"),
	'0', 'no decision was needed')
  or diag($c->sql($c->primary, "SELECT * FROM quantadb_journal WHERE number > $before"));
ok(eval { $c->wait_complete(30); 1 }, 'all nodes stream');
done_testing();
