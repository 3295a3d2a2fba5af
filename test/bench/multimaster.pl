# Multi-master replication between two regions in network namespaces, so it needs root.
#
# 1. Commit latency of one client in a region, with 0 ms and 80 ms to the peer, and with the line cut.
# 2. Writes to a "latest" table, a home table and one under plain logical replication, in turns, with
#    80 ms to the peer.  Only the replication that is being measured runs.  "applied" also counts the
#    time until the peer has the last write.  CPU is that of all server processes of a region.
#
# QUANTADB_BENCH_RUNS (default 9), QUANTADB_BENCH_SECONDS of each run (2), QUANTADB_BENCH_CLIENTS (8),
# QUANTADB_BENCH_MEMBERS of the region that writes (3).  The peer has one member.
use strict;
use warnings;
use QuantaNet;
use List::Util qw(sum0);
use POSIX ();
use QuantaBench qw(percentile pgbench wal_bytes);
use QuantaCluster;
use QuantaPeers;
use QuantaRounds qw(setting alternate column ratios median summary target);
use Test::More;
use Time::HiRes qw(time);

QuantaPeers::skip_unless_supported();
my $runs = setting(RUNS => 9, 3);
my $seconds = setting(SECONDS => 2);
my $clients = $ENV{QUANTADB_BENCH_CLIENTS} || 8;
my $members = $ENV{QUANTADB_BENCH_MEMBERS} || 3;
my $rows = 50_000;
my %least_rate = (latest => 0.4, home => 0.45);
my %most_wal = (update => { latest => 3.5, home => 2.3 }, insert => { latest => 4.5, home => 3.1 });
my @tables = qw(plain latest home);
my %scripts = (
	update => "\\set k random(1, $rows)\nUPDATE :table SET n = n + 1, v = repeat('y', 100) WHERE k = :k;\n",
	insert => "INSERT INTO :table VALUES (nextval('new_keys'), 0, repeat('x', 100));\n");

my $p = QuantaPeers->new_peers(members => { eu => $members }, net => 1, round_trip => 0, conf => "shared_buffers = 128MB\n");
my $c = $p->cluster('eu');

sub script_file
{
	my ($workload, $table) = @_;
	my $file = "$c->{dir}/$workload-$table.sql";
	QuantaCluster::append_file($file, $scripts{$workload} =~ s/:table/$table/r) if !-e $file;
	return $file;
}

sub create_tables
{
	my $fill = "SELECT k, 0, repeat('x', 100) FROM generate_series(1, $rows) k";
	$p->sql_all("CREATE TABLE $_ (k bigint PRIMARY KEY, n bigint NOT NULL, v text)") for @tables;
	$p->sql_all("INSERT INTO plain $fill; CREATE PUBLICATION plain FOR TABLE plain; SELECT quantadb_share('latest', 'latest')");
	$p->sql_all("SELECT quantadb_share('home', 'home', home => 'eu')");
	$p->sql('eu', "INSERT INTO latest $fill; INSERT INTO home $fill; CREATE SEQUENCE new_keys START " . ($rows + 1));
	$p->converge(600);
	$p->sql_all('VACUUM ANALYZE');
	return;
}

# ---- latency ----

sub commit_times
{
	my $log = "$c->{dir}/latency";
	pgbench($c, $p->primary('eu'), '-M', 'prepared', '-T', $seconds, '-f', script_file('update', 'latest'), '-l', "--log-prefix=$log");
	my @logs = glob "$log.*";
	my @ms = map { (split ' ')[2] / 1000 } map { split /\n/, QuantaCluster::slurp($_) } @logs;
	unlink @logs;
	return @ms;
}

sub measure_latency
{
	my @lines = ('0 ms', '80 ms', 'cut');
	my %ms;
	for my $line ((@lines) x 3)
	{
		$p->set_round_trip($line eq '0 ms' ? 0 : 80);
		$p->cut('eu', 'us') if $line eq 'cut';
		push @{ $ms{$line} }, commit_times();
		$p->heal;
		$p->converge(600);
	}
	print "\n| line to the peer | commits | p50, ms | p99, ms |\n|---|---|---|---|\n";
	printf "| %s | %d | %.2f | %.2f |\n", $_, scalar(@{ $ms{$_} }), median(@{ $ms{$_} }), percentile(99, @{ $ms{$_} }) for @lines;

	# A commit that waited for the peer would take a hundred times as long.
	target("$_: commit latency over that with 0 ms", '<=', 4, median(@{ $ms{$_} }) / median(@{ $ms{'0 ms'} }))
	  for '80 ms', 'cut';
	return;
}

# ---- rate ----

# Includes processes that have ended, through their postmaster.
sub region_cpu_seconds
{
	my ($region) = @_;
	my $cluster = $p->cluster($region);
	my @pids = map { ($_, QuantaCluster::children_of($_)) } map { $cluster->postmaster($_) } $cluster->all;
	my @stats = map { QuantaCluster::slurp("/proc/$_/stat") =~ /.*\) (.*)/s } @pids;
	return sum0(map { (split ' ')[ 11 .. 14 ] } @stats) / POSIX::sysconf(POSIX::_SC_CLK_TCK());
}

sub await_senders
{
	my ($count) = @_;
	my $senders = q{SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical' AND active};
	$c->wait_for(sub { !grep { $_ != $count } $p->sql_all($senders) }, 60, "each region has $count subscribers");
	return;
}

sub switch_subscriptions
{
	my ($verb) = @_;
	$p->sql($_, 'ALTER SUBSCRIPTION ' . $p->sql($_, 'SELECT quote_ident(subname) FROM pg_subscription') . " $verb") for $p->regions;
	return;
}

sub with_plain_replication
{
	my ($code) = @_;
	switch_subscriptions('DISABLE');
	await_senders(0);
	for my $region ($p->regions)
	{
		my $conninfo = $p->peer_conninfo($region, $p->others($region)) . ' target_session_attrs=read-write';
		$p->sql($region, "CREATE SUBSCRIPTION plain CONNECTION '$conninfo' PUBLICATION plain WITH (copy_data = false, streaming = off, origin = none)");
	}
	await_senders(1);
	my $result = $code->();
	$p->sql_all('DROP SUBSCRIPTION plain');
	switch_subscriptions('ENABLE');
	$p->converge(600);
	return $result;
}

# Changes are applied in commit order, so the peer has everything once it has this last one.
sub await_peer
{
	my ($table) = @_;
	my $n = $p->sql('eu', "UPDATE $table SET n = n + 1 WHERE k = 1 RETURNING n");
	$c->wait_for(sub { $p->sql('us', "SELECT n FROM $table WHERE k = 1") == $n }, 600, "the peer has all writes to $table");
	return;
}

sub one_run
{
	my ($workload, $table) = @_;
	my $primary = $p->primary('eu');
	my $count = "SELECT count(*) + sum(n) FROM $table";
	$p->sql_all('CHECKPOINT');
	await_peer($table);
	my ($writes, $wal) = ($p->sql('eu', $count), wal_bytes($c, $primary));
	my %cpu = map { $_ => region_cpu_seconds($_) } $p->regions;
	my $began = time;
	my $rate = pgbench($c, $primary, '-M', 'prepared', '-c', $clients, '-T', $seconds, '-f', script_file($workload, $table));
	await_peer($table);
	my $took = time - $began;
	$cpu{$_} = region_cpu_seconds($_) - $cpu{$_} for $p->regions;
	$wal = wal_bytes($c, $primary) - $wal;
	$writes = $p->sql('eu', $count) - $writes;
	return { rate => $rate, applied => $writes / $took, wal => $wal / $writes, map { $_ => 1e6 * $cpu{$_} / $writes } $p->regions };
}

sub measure_rate
{
	my ($workload) = @_;
	my $results = alternate($runs,
		latest => sub { one_run($workload, 'latest') },
		plain => sub { with_plain_replication(sub { one_run($workload, 'plain') }) },
		home => sub { one_run($workload, 'home') });
	my @columns = qw(rate applied eu us wal);
	print "\n| $workload, median of $runs runs | writes/s | applied/s | CPU per write, us | the same on the peer | WAL per write, bytes |\n";
	print '|---' x 6, "|\n";
	for my $table (@tables)
	{
		printf "| %s | %.0f | %.0f | %.0f | %.0f | %.0f |\n", $table, map { median(column($results->{$table}, $_)) } @columns;
	}
	for my $table (qw(latest home))
	{
		my @sides = @$results{ $table, 'plain' };
		printf "| $table / plain | %s | %s | %s | %s | %s |\n", map { summary(ratios(@sides, $_)) } @columns;
		target("$workload: a $table table over plain logical replication",
			'>=', $least_rate{$table}, ratios(@sides, 'rate'));
		target("$workload: its WAL per write over plain logical replication",
			'<=', $most_wal{$workload}{$table}, ratios(@sides, 'wal'));
	}
	return;
}

create_tables();
printf "%s; %d members write, %d clients, runs of %d s\n", $p->sql('eu', 'SELECT version()') =~ s/ on .*//r, $members, $clients, $seconds;
measure_latency();
$p->set_round_trip(80);
measure_rate($_) for qw(update insert);
for my $table (@tables)
{
	my $contents = "SELECT count(*), sum(n), sum(hashtext(t::text)) FROM $table t";
	is($p->sql('us', $contents), $p->sql('eu', $contents), "the peer has the same rows in $table");
}
done_testing();
