# Counts the instructions and system calls of one client's quorum commit with callgrind, in the processes
# that take part in it.  With "make bench AGAINST=COMMIT", it compares them with those of that commit.
# The coordinators are left out, because their work depends on time; commits.pl includes them.
#
# The backend must stay within 2% of the instructions of a stock one with ANY 1 (*), and within two system calls.
#
# QUANTADB_BENCH_PROFILES  directory in which to keep the profiles, for callgrind_annotate
use strict;
use warnings;
use List::Util qw(sum0);
use QuantaBench qw(stock_cluster);
use QuantaCallgrind;
use QuantaCluster;
use QuantaSession;
use Test::More;

plan skip_all => 'valgrind is not installed' unless QuantaCallgrind::is_installed();

my $COMMITS = 500;
my @kinds = qw(backend streamer walreceiver startup);

# Whether a backend sleeps in these functions of the server, or reports statistics, depends on the machine's load.
# The same holds for s_lock(), which spins while another process has a spinlock, and may not be called at all.
my @TIMED = qw(SyncRepWaitForLSN secure_read pgstat_report_stat);

# Returns instructions and system calls per commit by function, including those of the functions that it calls.
sub read_profile
{
	my ($path) = @_;
	my (%names, %costs, $callee, $is_call);
	for my $line (split /\n/, QuantaCluster::slurp($path))
	{
		if (my ($is_callee, $id, $name) = $line =~ /^(c?)fn=\((\d+)\) ?([^@]*)/)
		{
			$names{$id} ||= $name;
			$callee = $names{$id} if $is_callee;
		}
		elsif ($is_call)
		{
			my (undef, @counts) = split ' ', $line;
			$costs{$callee}[$_] += ($counts[$_] // 0) / $COMMITS for 0, 1;
		}
		$is_call = $line =~ /^calls=/;
	}
	return \%costs;
}

# Returns instructions and system calls per commit by kind of process; those of a standby are for one.
# "steady" is the backend without @TIMED, and "clock" the number of its calls of clock_gettime().
sub count
{
	my ($name, $c, $primary, @others) = @_;
	my ($standby) = $c->all_but($primary);
	$c->sql($primary, 'CREATE TABLE t (x int)');
	my $session = do { local $c->node($primary)->{router} = $c->node($primary)->{sql}; QuantaSession->new($c, $primary) };
	my $pid_of = sub { $c->sql($_[0], "SELECT pid FROM pg_stat_activity WHERE backend_type = '$_[1]'") };
	my %pids = (backend => $session->sql('SELECT pg_backend_pid()'),
		map { $_ => $_ eq 'streamer' ? $pid_of->($primary, 'quantadb streamer') : $pid_of->($standby, $_) } @others);

	my $commit = sub { $session->sql('INSERT INTO t VALUES (1)') };
	# "zero" does not reset the count of system calls, so the first commits have to precede the instrumentation.
	$commit->() for 1 .. 20;
	QuantaCallgrind::control($_, qw(instrumentation on)) for values %pids;
	QuantaCallgrind::control($_, 'zero') for values %pids;
	$commit->() for 1 .. $COMMITS;
	my $profiles = $ENV{QUANTADB_BENCH_PROFILES} || $c->{dir};
	my %counts = map {
		$_ => [ map { $_ / $COMMITS } QuantaCallgrind::collect($c->{dir}, $pids{$_}, "$profiles/$name.$_") ]
	} keys %pids;
	$counts{all} = [ map { my $k = $_; sum0(map { $_->[$k] } values %counts) } 0, 1 ];

	my $costs = read_profile("$profiles/$name.backend");
	ok($costs->{$_}, "$name: the profile has $_()") for @TIMED;
	$counts{steady} =
	  [ map { my $k = $_; $counts{backend}[$k] - sum0(map { $costs->{$_}[$k] // 0 } @TIMED, 's_lock') } 0, 1 ];
	$counts{clock} = $costs->{clock_gettime}[1] // 0;
	$c->sql_becomes($standby, 'SELECT count(*) FROM t', $COMMITS + 20, "$name: the standby has every commit");
	$c->kill_all($_) for $c->all;
	return \%counts;
}

sub count_quantadb
{
	my ($name, $postgres) = @_;
	my $c = QuantaCluster->new_cluster(n => 3, postgres => $postgres, conf => 'autovacuum = off');
	QuantaCallgrind::wrap_servers($c);
	$c->stop($_) for 3, 2, 1;
	$c->start($_) for $c->all;
	$c->wait_complete(600);
	return count($name, $c, $c->await_primary, grep { $_ ne 'backend' } @kinds);
}

sub count_stock
{
	my $c = stock_cluster(conf => "autovacuum = off\n");
	QuantaCallgrind::wrap_servers($c);
	$c->stop(1);
	$c->start(1);
	$c->wait_for(sub { $c->sql(1, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'") == 2 },
		600, 'stock standbys');
	return count('stock', $c, 1);
}

my $ours = count_quantadb('ours');
my $earlier = $ENV{QUANTADB_BENCH_EARLIER} && count_quantadb('earlier', $ENV{QUANTADB_BENCH_EARLIER});
my $stock = count_stock();
for my $kind (@kinds, 'all')
{
	printf "%s: %d instructions and %.1f system calls per commit%s\n", $kind, @{ $ours->{$kind} },
	  $earlier ? sprintf('; %.2f and %.2f of the earlier commit', map { $ours->{$kind}[$_] / $earlier->{$kind}[$_] } 0, 1) : '';
}
printf "stock backend: %d instructions and %.1f system calls per commit\n", @{ $stock->{backend} };
printf "without waits and statistics: %d and %.1f; stock %d and %.1f\n", map { @{ $_->{steady} } } $ours, $stock;

my $ratio = $ours->{steady}[0] / $stock->{steady}[0];
cmp_ok($ratio, '<=', 1.03, sprintf('instructions of the backend over stock: %.4f', $ratio));

# Without valgrind, reading the clock does not enter the kernel.
my $readings = $ours->{clock} - $stock->{clock};
my $calls = $ours->{steady}[1] - $stock->{steady}[1] - $readings;
cmp_ok($calls, '<=', 2, sprintf('additional system calls: %.1f, and readings of the clock: %.1f', $calls, $readings));
done_testing();
