# Time from a crash of the primary until throughput is back at 90%, on a database that is larger than
# memory and has slow reads.  Rounds alternate between cold standbys and quantadb.warm_interval, with
# and without WAL that the standbys have yet to replay.  Needs root, for cgroups.
#
# QUANTADB_BENCH_RUNS    rounds of each kind (default 3)
# QUANTADB_BENCH_HOT_MB  pages that the clients read (default 80); the table is eight times as large
# QUANTADB_BENCH_IOPS    reads per second that each node's disk allows (default 500)
use strict;
use warnings;
use QuantaCgroup;
use IPC::Run;
use List::Util qw(first);
use QuantaCluster;
use QuantaRounds qw(by_length setting alternate column ratios median target);
use QuantaWarm qw(relation_file evict warmed_pages set_interval);
use Test::More;
use Time::HiRes qw(time sleep);

my ($rounds, $hot_mb, $iops) = (setting(RUNS => 3, 1), setting(HOT_MB => 80), setting(IOPS => 500));
my $hot_pages = 128 * $hot_mb;
my $WINDOW = 0.25;				# seconds over which throughput is counted

# The first scrub would begin during the last rounds, and take its share of the reads.
my $c = QuantaCluster->new(n => 3, quick => 1,
	conf => 'shared_buffers = ' . int(1.25 * $hot_mb)
	  . "MB\nautovacuum = off\nquantadb.warm_interval = 0\nquantadb.scrub_rate = 0");
$c->create_first;
$c->sql(1, $_, timeout => 3600) for
  "CREATE TABLE items WITH (fillfactor = 10) AS SELECT id, repeat('x', 500) FROM generate_series(1, 8 * $hot_pages) id",
  'ALTER TABLE items ADD PRIMARY KEY (id); CREATE TABLE orders (item int); CREATE TABLE bulk (x int)', 'VACUUM FREEZE ANALYZE', 'CHECKPOINT';
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;

# Each row has its own page.  One transaction in twenty writes.
QuantaCluster::append_file("$c->{dir}/read.sql", "\\set k random(1, $hot_pages)\nSELECT * FROM items WHERE id = 8 * :k;\n");
QuantaCluster::append_file("$c->{dir}/write.sql", "INSERT INTO orders VALUES (1);\n");

sub files { my ($i) = @_; return glob(relation_file($c, $i, 'items') . '*') }

sub limit
{
	my ($i) = @_;
	return QuantaCgroup::limit_memory($c, $i, 4 * $hot_mb + 100) && QuantaCgroup::limit_reads($c, $i, $iops);
}

sub await_warm
{
	my (@standbys) = @_;
	my %before = map { $_ => warmed_pages($c, $_) } @standbys;
	set_interval($c, '1s', @standbys);
	for my $i (@standbys)
	{
		$c->wait_for(sub { sleep 0.5; warmed_pages($c, $i) > $before{$i} + 1.25 * $hot_pages }, 3600, "n$i has made a pass");
	}
	return;
}

# Transactions per window, from pgbench's log of every tenth transaction.
sub windows
{
	my ($since) = @_;
	my @counts;
	for my $line (map { split /\n/, QuantaCluster::slurp($_) } glob "$c->{dir}/samples.*")
	{
		my ($seconds, $us) = $line =~ /^(?:\S+ ){4}(\d+) (\d+) / or next;
		my $after = $seconds + $us / 1e6 - $since;
		$counts[ $after / $WINDOW ] += 10 if $after >= 0;
	}
	return map { $_ // 0 } @counts;
}

# Seconds from the crash to the end of the first window with that many transactions, or undef.
sub recovery
{
	my ($crashed, $count) = @_;
	my @counts = windows($crashed);
	my $window = first { $counts[$_] >= $count } 0 .. $#counts;
	return defined $window ? ($window + 1) * $WINDOW : undef;
}

sub round
{
	my ($is_warm, $has_backlog) = @_;
	my $primary = $c->await_primary;
	my @standbys = $c->all_but($primary);
	set_interval($c, 0, $c->all);
	$c->sql($primary, "SELECT count((SELECT 1 FROM items WHERE id = 8 * k AND repeat > '')) FROM generate_series(1, $hot_pages) k", timeout => 3600);
	$c->sql($primary, 'TRUNCATE orders, bulk; CHECKPOINT');
	limit($_) or plan skip_all => 'cgroups cannot limit memory and reads here' for $c->all;
	$c->wait_replayed($_, $primary, 600), evict(files($_)) for @standbys;
	await_warm(@standbys) if $is_warm;
	if ($has_backlog)
	{
		$c->sql($_, 'SELECT pg_wal_replay_pause()') for @standbys;
		$c->sql($primary, 'INSERT INTO bulk SELECT generate_series(1, 1000000)', timeout => 600);
	}

	unlink glob "$c->{dir}/samples.*";
	$c->await_routers($standbys[0]);
	my $clients = IPC::Run::start([ "$ENV{PG_BINDIR}/pgbench", qw(-n -c 8 -T 3600 --max-tries=10 -l --sampling-rate=0.1),
			"--log-prefix=$c->{dir}/samples", "-f$c->{dir}/read.sql\@19", "-f$c->{dir}/write.sql", $c->conninfo_routed($standbys[0]) ], '>&', \my $said);
	sleep 1;
	my $began = time;
	sleep 2;
	$c->sql($_, 'SELECT pg_wal_replay_resume()') for @standbys;
	my $crashed = $c->kill_all($primary);
	my $usual = median((windows($began))[ 0 .. 6 ]);
	my $seconds;
	$c->wait_for(sub { sleep 1; defined($seconds = recovery($crashed, 0.9 * $usual)) }, 3600, 'throughput is back');
	$clients->signal('ALRM');
	ok($clients->finish && $said =~ /failed transactions: 0 /, sprintf('%s: %d transactions per second, back after %.2f s',
		$is_warm ? 'warm' : 'cold', $usual / $WINDOW, $seconds)) or diag($said);
	$c->start($primary);
	$c->wait_complete(600);
	return { seconds => $seconds };
}

for my $has_backlog (0 .. by_length(1, 0))
{
	my $what = $has_backlog ? 'with 60 MB of WAL to replay' : 'without a backlog';
	my $results = alternate($rounds, cold => sub { round(0, $has_backlog) }, warm => sub { round(1, $has_backlog) });
	printf "time until throughput is back at 90%%, %s: cold %.2f s, warm %.2f s\n", $what,
	  map { median(column($results->{$_}, 'seconds')) } qw(cold warm);
	target("warm over cold, $what", '<=', 0.4, ratios(@$results{qw(warm cold)}, 'seconds'));
}
done_testing();
