# The time for one client's commits while both standbys work off a backlog, over that while they pause their replay.
# The standbys have tables and WAL on one modelled network disk, with 1 ms for a read or a flush.
#
#	QUANTADB_BENCH_EARLIER	the server of another build, to compare with
#	QUANTADB_BENCH_RUNS		rounds (default 5)
#	QUANTADB_BENCH_IOPS		requests per second that the disk allows (default 40000)
use strict;
use warnings;
use QuantaBench qw(pgbench);
use QuantaCluster;
use QuantaCompare;
use QuantaNetworkDisk qw(network_disk_env set_slow);
use QuantaRounds qw(setting alternate column ratios summary target);
use Test::More;

my @STANDBYS = (2, 3);
my $UPDATES = 'UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = '
  . 'ANY (ARRAY(SELECT 1 + floor(random() * 1500000)::int FROM generate_series(1, 100)))';

sub new_cluster
{
	my ($postgres) = @_;
	my $c = QuantaCluster->new_cluster(
		n => 3,
		quick => 1,
		postgres => $postgres,
		env => \&network_disk_env,
		conf => "autovacuum = off\nmax_wal_size = 20GB\ncheckpoint_timeout = 1h\nmax_worker_processes = 16\n"
		  . "quantadb.max_failover_time = 0\n",
		conf_of => sub { return 'shared_buffers = ' . ($_[0] == 1 ? '512MB' : '32MB') . "\n" });
	pgbench($c, 1, qw(-i -q -s 15 -F 90));
	$c->sql(1, 'CREATE TABLE t (x int)');
	QuantaCluster::append_file("$c->{dir}/insert.sql", "INSERT INTO t VALUES (1);\n");
	return $c;
}

sub commit_ms
{
	my ($c) = @_;
	my $said = QuantaCluster::run_long("$ENV{PG_BINDIR}/pgbench", qw(-n -M prepared -T 2 -f), "$c->{dir}/insert.sql",
		$c->conninfo(1));
	return $said =~ /latency average = ([\d.]+)/ ? $1 : die "pgbench printed: $said";
}

sub replayed_bytes
{
	my ($c) = @_;
	return $c->sql($STANDBYS[0], q{SELECT pg_last_wal_replay_lsn() - '0/0'});
}

sub one_round
{
	my ($c) = @_;
	$c->wait_replayed($_, 1, 300) for @STANDBYS;
	$c->sql($_, 'SELECT pg_wal_replay_pause()') for @STANDBYS;
	$c->sql(1, "DO \$\$ BEGIN FOR i IN 1..1500 LOOP $UPDATES; END LOOP; END \$\$", timeout => 300);
	my ($begin, $end) = (replayed_bytes($c), $c->sql(1, q{SELECT pg_current_wal_lsn() - '0/0'}));
	set_slow($c, 1, @STANDBYS);
	my $paused = commit_ms($c);
	$c->sql($_, 'SELECT pg_wal_replay_resume()') for @STANDBYS;
	my $replaying = commit_ms($c);
	my $reached = replayed_bytes($c);
	set_slow($c, 0, @STANDBYS);
	cmp_ok($reached, '<', $end, "$paused ms, and $replaying ms beside a backlog that has lasted");
	$c->wait_replayed($_, 1, 300) for @STANDBYS;
	return { time => $replaying, slowdown => $replaying / $paused, replay => $reached - $begin };
}

my %clusters = (ours => new_cluster());
$clusters{earlier} = new_cluster($ENV{QUANTADB_BENCH_EARLIER}) if $ENV{QUANTADB_BENCH_EARLIER};
my @sides = map { my $c = $clusters{$_}; ($_ => sub { one_round($c) }) } sort keys %clusters;
my $results = alternate(setting(RUNS => 5, 2), @sides);
target('time for a commit over that without replay', '<=', 1.9, column($results->{ours}, 'slowdown'));
printf "%s over the earlier build: %s\n", $_, summary(ratios(@$results{qw(ours earlier)}, $_))
  for $clusters{earlier} ? qw(time replay) : ();
$_->teardown for values %clusters;
done_testing();
