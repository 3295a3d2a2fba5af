# What the speed of replay is worth to a cluster whose standbys read from modelled network storage, with 1 ms for a
# read.  One session updates random rows of a table that is seven times as large as their buffers.
#
#	outage	The write outage after kill -9 of the primary, which has written at a fixed rate for a minute.
#	rate	The rows per second that the session can write with a quantadb.max_failover_time of 5 s.
#
#	QUANTADB_BENCH_EARLIER	the server of another build, to compare with
#	QUANTADB_BENCH_RUNS		rounds (default 3)
#	QUANTADB_BENCH_SECONDS	length of each load (default 60)
#	QUANTADB_BENCH_ROWS		rows per second before the kill (default 20000)
use strict;
use warnings;
use QuantaBench qw(pgbench);
use QuantaClient;
use QuantaCluster;
use QuantaCompare;
use QuantaNetworkDisk qw(network_disk_env set_slow);
use QuantaRounds qw(setting alternate column ratios summary target);
use Test::More;

my $seconds = setting(SECONDS => 60, 20);
my $ROWS_PER_COMMIT = 100;

# The updates stay within their pages, and no checkpoint makes them log images, as late in a checkpoint interval.
sub new_cluster
{
	my ($postgres) = @_;
	my $c = QuantaCluster->new_cluster(
		n => 3,
		quick => 1,
		postgres => $postgres,
		env => \&network_disk_env,
		conf => "autovacuum = off\nmax_wal_size = 20GB\ncheckpoint_timeout = 1h\nmax_worker_processes = 16\n",
		conf_of => sub { return 'shared_buffers = ' . ($_[0] == 1 ? '512MB' : '32MB') . "\n" });
	pgbench($c, 1, qw(-i -q -s 15 -F 90));
	$c->sql(1, 'CREATE TABLE acks (x bigint PRIMARY KEY)');
	$c->wait_replayed($_, 1, 300) for 2, 3;
	QuantaCluster::append_file("$c->{dir}/update.sql",
		'UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = '
		  . "ANY (ARRAY(SELECT 1 + floor(random() * 1500000)::int FROM generate_series(1, $ROWS_PER_COMMIT)));\n");
	set_slow($c, 1, 2, 3);
	return $c;
}

sub write_rows
{
	my ($c, $for, @options) = @_;
	my $said = QuantaCluster::run_long("$ENV{PG_BINDIR}/pgbench", qw(-n -M prepared -c 2 -f), "$c->{dir}/update.sql",
		'-T', $for, @options, $c->conninfo(1));
	return $ROWS_PER_COMMIT * ($said =~ /tps = ([\d.]+)/ ? $1 : die "pgbench printed: $said");
}

sub limit_failover
{
	my ($c, $limit) = @_;
	$c->sql(1, "SELECT quantadb_alter_system('quantadb.max_failover_time', '$limit')");
	return;
}

sub one_round
{
	my ($postgres) = @_;
	my $c = new_cluster($postgres);

	# The first part builds up the backlog that the limit allows.
	limit_failover($c, '5s');
	write_rows($c, int($seconds / 3));
	my $rate = write_rows($c, int($seconds / 3));
	limit_failover($c, 0);
	$c->wait_replayed($_, 1, 300) for 2, 3;

	my $written = write_rows($c, $seconds, '-R', setting(ROWS => 20_000) / $ROWS_PER_COMMIT);
	my @clients = QuantaClient::start($c, 1, 'acks');
	$c->wait_for(sub { scalar($c->acknowledged) >= 10 }, 60, '10 acknowledged rows');
	my $at = $c->kill_all(1);
	my $ms;
	$c->wait_for(sub { defined($ms = $c->outage_ms($at)) }, 20 * $seconds, 'writes go on');
	QuantaClient::stop(@clients);
	is($c->missing_numbers($c->primary, 'acks'), 0,
		sprintf('%d rows/s with the limit; %d ms after %d rows/s without; no row is lost', $rate, $ms, $written));
	$c->teardown;
	return { rate => $rate, outage => $ms };
}

my $earlier = $ENV{QUANTADB_BENCH_EARLIER};
my @earlier_side = $earlier ? (earlier => sub { one_round($earlier) }) : ();
my $results = alternate(setting(RUNS => 3, 1), ours => sub { one_round() }, @earlier_side);
target('outage in seconds', '<=', 10, map { $_ / 1000 } column($results->{ours}, 'outage'));
printf "%s over the earlier build: %s\n", $_, summary(ratios(@$results{qw(ours earlier)}, $_))
  for $earlier ? qw(outage rate) : ();
done_testing();
