# What the route auto gains with 95% reads, beside Pgpool-II, what it costs writers, and how fast a region reads.
use strict;
use warnings;
use QuantaNet;
use IPC::Run;
use QuantaAuto;
use QuantaBench;
use QuantaCgroup;
use QuantaCluster;
use QuantaRegions;
use QuantaRounds qw(alternate by_length median ratios setting target);
use Test::More;
use Time::HiRes qw(time);

my $rounds = setting(ROUNDS => 9, 3);
my $seconds = by_length(10, 3);
my $auto = q{options='-c quantadb.route=auto'};

sub rate
{
	my ($conninfo, @arguments) = @_;
	my $said = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pgbench", qw(-n -T), $seconds, @arguments, $conninfo);
	return ($said =~ /tps = ([\d.]+)/)[0] // die "pgbench reported no rate: $said";
}

sub script
{
	my ($c, $name, $text) = @_;
	QuantaCluster::append_file("$c->{dir}/$name", $text);
	return "$c->{dir}/$name";
}

# Returns its process and its connection string.  Nodes 1 to 5 have data.
sub start_pgpool
{
	my ($c) = @_;
	my ($port, $control) = QuantaCluster::free_ports(2);
	my $servers = join('', map { my $i = $_ - 1; "backend_hostname$i = '127.0.0.1'\nbackend_weight$i = 1\n"
		. "backend_port$i = " . $c->node($_)->{sql} . "\n" } 1 .. 5);
	my $file = script($c, 'pgpool.conf', "backend_clustering_mode = 'streaming_replication'\nport = $port\n"
		  . "pcp_port = $control\npcp_socket_dir = '$c->{dir}'\nsocket_dir = '$c->{dir}'\nlogdir = '$c->{dir}'\n"
		  . "pid_file_name = '$c->{dir}/pgpool.pid'\npool_passwd = ''\nsr_check_user = 'postgres'\n$servers");
	my $conninfo = "host=127.0.0.1 port=$port user=postgres dbname=postgres";
	my $process = IPC::Run::start([ qw(runuser -u postgres -- pgpool -n -f), $file, '-F', script($c, 'pcp.conf', '') ],
		'>&', "$c->{dir}/pgpool.log");
	$c->wait_for(sub { (QuantaCluster::psql($conninfo, 'SELECT 1'))[0] == 0 }, 60, 'Pgpool-II serves');
	return ($process, $conninfo);
}

# The router is that of a witness, so that it is outside the limits, like Pgpool-II.
sub throughput
{
	my $c = QuantaCluster->new(n => 6, conf => 'hot_standby_feedback = on');
	$c->create_first;
	$c->init(1);
	$c->join_copy($_, 1, role => $_ == 2 ? 'voter' : 'replica') for 2 .. 5;
	$c->join_witness(6, 1);
	$c->await_routers(6);
	$c->sql(1, <<'SQL');
CREATE TABLE t AS SELECT generate_series(1, 20000) x; CREATE TABLE w (x int);
CREATE FUNCTION writes() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN nextval(''s''); END'; CREATE SEQUENCE s;
SQL
	my $plain = $c->conninfo_routed(6);
	my $write = script($c, 'write.sql', "INSERT INTO w VALUES (1);\n");
	my $block = script($c, 'block.sql', "BEGIN;\nSELECT x FROM t LIMIT 1;\nINSERT INTO w VALUES (1);\nCOMMIT;\n");
	for my $script ($write, $block)
	{
		my $r = alternate($rounds, plain => sub { rate($plain, qw(-c 4 -f), $script) },
			auto => sub { rate("$plain $auto", qw(-c 4 -f), $script) });
		target(($script eq $write ? 'writes' : 'writing blocks') . ' with auto, over without', '>=', 0.95,
			ratios(@$r{qw(auto plain)}));
	}

	my ($pgpool, $pooled) = QuantaBench::lacks('the comparison with Pgpool-II', 'pgpool') ? () : start_pgpool($c);
	my %conninfo = (primary => $plain, auto => "$plain $auto", $pgpool ? (pgpool => $pooled) : ());
	for my $name (grep { $_ ne 'primary' } sort keys %conninfo)
	{
		my $failures = grep { (QuantaCluster::psql($conninfo{$name}, 'SELECT writes()'))[0] != 0 } 1 .. 20;
		print "auto, a SELECT that writes through $name: $failures of 20 fail\n";
		is($failures, 0, 'a SELECT that writes succeeds') if $name eq 'auto';
	}
	if (grep { !QuantaCgroup::limit_cpu($c, $_, 0.1) } 1 .. 5)
	{
		Test::More->builder->skip('the mixed workload: cgroups cannot limit CPU time here');
	}
	else
	{
		my @mix = (qw(-c 16 -f), script($c, 'read.sql', "SELECT sum(x) FROM t;\n") . '@95', '-f', "$write\@5");
		my $r = alternate($rounds, map { my $to = $conninfo{$_}; ($_ => sub { rate($to, @mix) }) } sort keys %conninfo);
		printf "auto, 95%% reads through %s: %d transactions/s\n", $_, median(@{ $r->{$_} }) for sort keys %$r;
		target('95% reads on five servers, over the primary alone', '>=', 3, ratios(@$r{qw(auto primary)}));
	}
	QuantaCgroup::remove_all();
	$pgpool->kill_kill if $pgpool;
	$c->stop($_) for reverse $c->all;
	return;
}

sub distant_reads
{
	my $c = QuantaRegions->new_cluster(regions => [ eu => 3, us => 1 ], networks => 1);
	$c->await_routers(4);
	$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
	$c->slow_line(80);
	for my $level (qw(strict session))
	{
		my $s = QuantaAuto->new($c, 4, "read_consistency=$level");
		my @ms = map { my $began = time; $s->sql('TABLE t'); 1000 * (time - $began) } 1 .. 50;
		printf "auto, a %s read 80 ms from the primary: %.1f ms\n", $level, median(@ms);
		target('ms of a read in a standby region', '<=', 20, @ms) if $level eq 'session';
	}
	return $c->fast_line;
}

throughput();
distant_reads();
done_testing();
