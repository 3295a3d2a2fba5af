# What the route auto gains with 95% reads, beside Pgpool-II, what it costs writers, and how fast a region reads.
#
# QUANTADB_BENCH_ROUNDS (9) is the number of rounds with 95% reads, and QUANTADB_BENCH_PAIRS (21) that with writes.
use strict;
use warnings;
use QuantaNet;
use IPC::Run;
use List::Util qw(pairmap pairs sum);
use QuantaAuto;
use QuantaBench qw(lacks);
use QuantaCgroup;
use QuantaCluster;
use QuantaRegions;
use QuantaRounds qw(alternate by_length median ratios setting summary target);
use Test::More;
use Time::HiRes qw(time);

my $rounds = setting(ROUNDS => 9, 3);
my $pairs = setting(PAIRS => 21, 5);
my $pgpool = '/usr/sbin/pgpool';
my @servers = 1 .. 5;

sub pgbench
{
	my ($conninfo, @arguments) = @_;
	return QuantaCluster::run_ok('sh', '-c', '"$@" 2>&1', 'sh', "$ENV{PG_BINDIR}/pgbench", '-n', @arguments, $conninfo);
}

# This omits the first second, in which the sessions start their backends on replicas.
sub rate
{
	my ($seconds, @arguments) = @_;
	my $said = pgbench(@arguments, qw(-P 1 -T), $seconds);
	my (undef, @rates) = $said =~ /^progress: [\d.]+ s, ([\d.]+) tps/mg;
	return @rates ? sum(@rates) / @rates : die "pgbench reported no progress: $said";
}

sub file
{
	my ($c, $name, $text) = @_;
	QuantaCluster::append_file("$c->{dir}/$name", $text);
	QuantaCluster::run_ok('chown', 'postgres:', "$c->{dir}/$name");
	return "$c->{dir}/$name";
}

# The router is that of a witness, so that it is outside the limits, like Pgpool-II.
sub start_cluster
{
	my $c = QuantaCluster->new(n => 6, conf => 'hot_standby_feedback = on');
	$c->create_first;
	$c->init(1);
	$c->join_copy($_, 1, role => $_ == 2 ? 'voter' : 'replica') for 2 .. 5;
	$c->join_witness(6, 1);
	$c->make_voter(2);
	$c->await_routers(6);
	$c->sql(1, <<'SQL');
CREATE TABLE t AS SELECT generate_series(1, 20000) x; CREATE TABLE w (x int); CREATE TABLE calls (x int);
CREATE FUNCTION writes() RETURNS int LANGUAGE sql AS 'INSERT INTO calls VALUES (1) RETURNING x';
CREATE VIEW writing AS SELECT writes();
SQL
	$c->sql(1, 'VACUUM (FREEZE, ANALYZE) t');
	$c->wait_replayed($_, 1) for 2 .. 5;
	return $c;
}

# Returns its process and its connection string.  Version 4.4 has renamed socket_dir.
sub start_pgpool
{
	my ($c) = @_;
	my ($port, $control) = QuantaCluster::free_ports(2);
	my %settings = (
		backend_clustering_mode => 'streaming_replication', load_balance_mode => 'on', num_init_children => 20,
		listen_addresses => '127.0.0.1', port => $port, pcp_listen_addresses => '127.0.0.1', pcp_port => $control,
		pid_file_name => "$c->{dir}/pgpool.pid", pool_passwd => '', sr_check_user => 'postgres',
		map { ($_ => $c->{dir}) } qw(socket_dir unix_socket_directories pcp_socket_dir logdir));
	@settings{ map { "backend_$_" } "hostname$_", "port$_", "weight$_" } = ('127.0.0.1', $c->node($_ + 1)->{sql}, 1)
	  for 0 .. $#servers;
	my @files = ('-f', file($c, 'pgpool.conf', join('', pairmap { "$a = '$b'\n" } %settings)),
		'-F', file($c, 'pcp.conf', ''));
	my $process = IPC::Run::start(
		[ qw(setpriv --reuid postgres --regid postgres --init-groups setsid), $pgpool, '-n', @files ],
		'<', '/dev/null', '>&', "$c->{dir}/pgpool.log");
	my $conninfo = "host=127.0.0.1 port=$port user=postgres dbname=postgres";
	$c->wait_for(sub { (QuantaCluster::psql($conninfo, 'SELECT 1'))[0] == 0 }, 60, 'Pgpool-II serves');
	return ($process, $conninfo);
}

sub writes
{
	my ($c, %to) = @_;
	my $insert = "INSERT INTO w VALUES (1);\n";
	for (pairs inserts => $insert, blocks => "BEGIN;\nSELECT x FROM t LIMIT 1;\n${insert}COMMIT;\n")
	{
		my @options = (qw(-c 4 -f), file($c, $_->key . '.sql', $_->value));
		my $r = alternate($pairs, map { my $to = $to{$_}; ($_ => sub { rate(3, $to, @options) }) } qw(primary strict));
		target('only writes, ' . $_->key . ', with auto over without', '>=', 0.8, ratios(@$r{qw(strict primary)}));
	}

	# Autovacuum would otherwise use the primary's tenth of a core.
	return $c->sql(1, 'TRUNCATE w');
}

# Pgpool-II chooses a server for each session, so each attempt has its own.
sub selects_that_write
{
	my ($c, %to) = @_;
	for my $name (grep { $to{$_} } qw(strict pgpool))
	{
		for my $query ('SELECT writes()', 'SELECT * FROM writing')
		{
			$c->sql(1, 'DELETE FROM calls');
			my $failed = grep { (QuantaCluster::psql($to{$name}, $query))[0] != 0 } 1 .. 20;
			print "auto, \"$query\" through $name: $failed of 20 fail\n";
			is("$failed " . $c->sql(1, 'SELECT count(*) FROM calls'), '0 20', "\"$query\" writes once for each call")
			  if $name eq 'strict';
		}
	}
	return;
}

sub mostly_reads
{
	my ($c, %to) = @_;
	return Test::More->builder->skip('95% reads: cgroups cannot limit CPU time here')
	  if grep { !QuantaCgroup::limit_cpu($c, $_, 0.1) } @servers;
	my @options = (qw(-c 16 -f), file($c, 'read.sql', "SELECT sum(x) FROM t;\n") . '@95',
		'-f', file($c, 'write.sql', "INSERT INTO w VALUES (1);\n") . '@5');
	my $seconds = by_length(11, 5);
	my $r = alternate($rounds, map { my $to = $to{$_}; ($_ => sub { rate($seconds, $to, @options) }) } sort keys %to);
	QuantaCgroup::remove_all();
	printf "auto, 95%% reads, %s: %d transactions/s, %s of the primary alone\n",
	  $_, median(@{ $r->{$_} }), summary(ratios(@$r{ $_, 'primary' }))
	  for sort keys %to;
	target("95% reads at the level $_, over the primary alone", '>=', 2.5, ratios(@$r{ $_, 'primary' }))
	  for qw(strict session);
	return;
}

sub throughput
{
	my $c = start_cluster();
	my %to = (primary => $c->conninfo_routed(6));
	$to{$_} = "$to{primary} options='-c quantadb.route=auto -c quantadb.read_consistency=$_'" for qw(strict session);
	writes($c, %to);
	my $process;
	($process, $to{pgpool}) = start_pgpool($c) if !lacks('the comparison with Pgpool-II', $pgpool);
	selects_that_write($c, %to);
	mostly_reads($c, %to);
	$process->kill_kill(grace => 10) if $process;
	return $c->teardown;
}

# The times of 21 reads, each after a call of $before.
sub read_times
{
	my ($session, $before) = @_;
	return map { $before->(); my $began = time; $session->sql('TABLE t'); 1000 * (time - $began) } 1 .. 21;
}

# A client in the primary's region commits just before each read, so the replica is never up to date.
sub distant_reads
{
	my $c = QuantaRegions->new_cluster(regions => [ eu => 3, us => 1 ], networks => 1);
	$c->await_routers(4);
	$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
	$c->slow_line(80);
	my $update = 'UPDATE t SET x = x + 1';
	for my $level (qw(strict session))
	{
		my $s = QuantaAuto->new($c, 4, "read_consistency=$level");
		my @others = read_times($s, sub { $c->sql(1, $update) });
		my @own = read_times($s, sub { $s->sql($update) });
		printf "auto, a read at the level %s, 80 ms from the primary: %.1f ms, and %.1f ms after its own write\n",
		  $level, median(@others), median(@own);
		target('ms of a read in a standby region', '<=', 20, @others) if $level eq 'session';
		target('ms of a strict read there, which shows the delay', '>=', 80, @others) if $level eq 'strict';
	}
	return $c->fast_line;
}

throughput();
distant_reads();
done_testing();
