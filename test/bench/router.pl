# Compares the router with direct connections and with PgBouncer in session mode, and measures how long
# its clients pause in a failover or switchover.
#
# QUANTADB_BENCH_RUNS     number of kills (default 20); there are half as many switchovers
# QUANTADB_BENCH_ROUNDS   number of rounds of each comparison (default 15)
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 1)
# QUANTADB_BENCH_PARTS    parts to run (default 'logins writes speed memory kills switchovers')
use strict;
use warnings;
use IPC::Run;
use List::Util qw(max pairmap pairs);
use POSIX ();
use QuantaClient;
use QuantaBench qw(lacks private_kb);
use QuantaCluster;
use QuantaRounds qw(setting alternate ratios median summary target);
use QuantaSession;
use Test::More;
use Time::HiRes qw(time sleep);

my $runs = setting(RUNS => 20, 6);
my $rounds = setting(ROUNDS => 15, 7);
my $seconds = setting(SECONDS => 1);
my $pgbench = "$ENV{PG_BINDIR}/pgbench";

# Ready links would add to the memory of the idle connections, by an amount that depends on how long those take to open.
my $c = QuantaCluster->new_cluster(n => 3, quick => 1,
	conf => "max_connections = 1050\nshared_buffers = 64MB\nquantadb.router_ready_links = 0");
my $dir = $c->{dir};
$c->await_routers;
QuantaBench::pgbench($c, 1, '-i', '-q', '-s', '2');
$c->sql(1, 'CREATE TABLE t (x bigint); CREATE TABLE direct (x bigint)');

sub start_bouncer
{
	my ($mode) = @_;
	my ($port) = QuantaCluster::free_ports(1);
	QuantaCluster::append_file("$dir/$mode.ini", "[databases]\npostgres = host=127.0.0.1 user=postgres port=" . $c->node(1)->{sql}
		  . "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = $port\nunix_socket_dir =\nauth_type = any\nserver_tls_sslmode = $mode\n");
	my $conninfo = "host=127.0.0.1 port=$port user=postgres dbname=postgres";
	my $run = IPC::Run::start([ qw(setpriv --pdeathsig KILL setsid /usr/sbin/pgbouncer -q), "$dir/$mode.ini" ]);
	$c->wait_for(sub { (QuantaCluster::psql($conninfo, 'SELECT'))[0] == 0 }, 10, 'PgBouncer');
	return { run => $run, conninfo => $conninfo };
}

sub enable_tls
{
	my $data = $c->node(1)->{data};
	return if -e "$data/server.key";
	QuantaCluster::run_ok(qw(openssl req -x509 -nodes -subj /CN=n1 -keyout), "$data/server.key", '-out', "$data/server.crt");
	$c->sql(1, 'ALTER SYSTEM SET ssl = on; SELECT pg_reload_conf()');
	return $c->wait_for(sub { (QuantaCluster::psql($c->conninfo(1) . ' sslmode=require', 'SELECT'))[0] == 0 }, 10, 'TLS');
}

# Runs pgbench with these options on each connection in turn, and returns the rates by name.
sub rates
{
	my ($options, @connections) = @_;
	my $rate = sub { QuantaCluster::run_ok($pgbench, '-n', @$options, $_[0]) =~ /tps = ([\d.]+)/ ? $1 : die 'pgbench reported no rate' };
	return alternate($rounds, map { my ($name, $conninfo) = @$_; ($name => sub { $rate->($conninfo) }) } pairs @connections);
}

# A login, an empty query and a logout.
sub logins
{
	enable_tls();
	QuantaCluster::append_file("$dir/empty.sql", "SELECT;\n");
	my ($direct, $own, $other) = ($c->conninfo(1), $c->conninfo_routed(1), $c->conninfo_routed(2));
	my $rates = rates([ qw(-C -t 30 -f), "$dir/empty.sql" ], direct => "$direct sslmode=disable", own => "$own sslmode=disable",
		other => "$other sslmode=disable", direct_tls => "$direct sslmode=require", own_tls => "$own sslmode=require");
	target('logins per second on the primary, over direct, both without TLS',
		'>=', 0.4, ratios(@$rates{qw(own direct)}));
	target('logins per second on the primary, over direct, both with TLS',
		'>=', 0.5, ratios(@$rates{qw(own_tls direct_tls)}));
	return target('logins per second on another member, over direct with TLS', '>=', 0.9, ratios(@$rates{qw(other direct_tls)}));
}

sub writes
{
	my $rates = rates([ qw(-N -c 16 -j 2 -T), $seconds ], pairmap { ($a => "$b sslmode=disable") }
		  own => $c->conninfo_routed(1), direct => $c->conninfo(1), other => $c->conninfo_routed(2));
	target('writes of 16 clients on the primary, over direct', '>=', 0.55, ratios(@$rates{qw(own direct)}));
	return target('writes of 16 clients on another member, over direct', '>=', 0.48, ratios(@$rates{qw(other direct)}));
}

# The transaction block does not wait for a commit, which would hide the cost of the router.
sub speed
{
	return if lacks('the comparison with PgBouncer', '/usr/sbin/pgbouncer');
	enable_tls();
	QuantaCluster::append_file("$dir/block.sql", "\\set aid random(1, 200000)\nBEGIN;\n"
		  . "SELECT abalance FROM pgbench_accounts WHERE aid = :aid;\nUPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :aid;\n"
		  . "SELECT abalance FROM pgbench_accounts WHERE aid = :aid;\nROLLBACK;\n");
	my @bouncers = map { start_bouncer($_) } qw(disable require);
	for ([ '1 client', 1, 1, '-S' ], [ '16 clients', 16, 1, '-S' ], [ '16 clients in transaction blocks', 16, 5, "-f$dir/block.sql" ])
	{
		my ($what, $clients, $queries, $script) = @$_;
		my $rates = rates([ $script, '-c', $clients, '-T', $seconds ], pairmap { ($a => "$b sslmode=disable") }
			  own => $c->conninfo_routed(1), bouncer => $bouncers[0]{conninfo},
			  other => $c->conninfo_routed(2), bouncer_tls => $bouncers[1]{conninfo});
		printf "router, %s, on the primary: %d queries/s, %s of PgBouncer; both without TLS\n",
		  $what, $queries * median(@{ $rates->{own} }), summary(ratios(@$rates{qw(own bouncer)}));
		printf "router, %s, on a standby: %d queries/s, %s of PgBouncer; both with TLS to the primary; %s of PgBouncer without TLS\n",
		  $what, $queries * median(@{ $rates->{other} }), map { summary(ratios(@$rates{ 'other', $_ })) } qw(bouncer_tls bouncer);
		my $limit = $queries == 1 ? 0.7 : 0.6;
		target("$what on the primary, over PgBouncer", '>=', $limit, ratios(@$rates{qw(own bouncer)}));
		target("$what on a standby, over PgBouncer with TLS", '>=', $limit, ratios(@$rates{qw(other bouncer_tls)}));
	}
	$_->{run}->kill_kill for @bouncers;
	return;
}

sub memory
{
	my $pid = $c->sql(3, 'SELECT pid FROM quantadb_router');
	my $before = private_kb($pid);
	my @sessions = map { QuantaSession->new($c, 3) } 1 .. 1000;
	is(scalar(grep { $_->sql('SELECT 1') } @sessions), 1000, '1,000 sessions are served');
	printf "router, without connections: %.1f MB of private memory\n", $before / 1024;
	return target('MB that 1,000 idle connections add', '<=', 40, (private_kb($pid) - $before) / 1024);
}

# Inserts numbers until the file "stop" exists, then prints their count and the longest pause.
# Never retries.
sub start_inserter
{
	my ($through, $first) = @_;
	my $s = QuantaSession->new($c, $through);
	my $pid = open(my $report, '-|') // die "fork: $!";
	return $report if $pid;
	my ($n, $pause, $answer) = (0, 0, '');
	until (-e "$dir/stop")
	{
		my $began = time;
		last if ($answer = $s->ask('INSERT INTO t VALUES (' . ($first + $n++) . ')')) ne 'C:INSERT 0 1 Z:I';
		$pause = max($pause, time - $began);
	}
	syswrite(STDOUT, "$n $pause $answer");
	return POSIX::_exit(0);
}

# Injects one fault under load.  Returns the longest pause of a routed client and, if $compares is
# set, that of a client that connects directly.  That client's attempts compete with the servers for
# CPU time, which lengthens both pauses.
sub measure_fault
{
	my ($through, $tries, $compares, $fault) = @_;
	$c->await_routers($through);
	$c->sql($c->await_primary, 'TRUNCATE t, direct; CHECKPOINT');
	unlink "$dir/stop";
	my @direct = QuantaClient::start($c, $compares, 'direct');
	my @inserters = map { start_inserter($through, $_ * 1e9) } 1, 2;
	my $bench = IPC::Run::start([ $pgbench, qw(-n -c 2 -T 600 -M prepared), "--max-tries=$tries", $c->conninfo_routed($through) ], '>&', \my $said);
	sleep 0.4;
	$fault->();
	my $over = time;
	sleep 0.3;
	$c->wait_for(sub { !$compares || (stat "$dir/acked.1")[7] && (`tail -n 1 $dir/acked.1` =~ /(\S+)$/)[0] > $over + 0.3 }, 60, 'writes resume');
	QuantaCluster::append_file("$dir/stop", '');
	$bench->signal('ALRM');
	my @reports = map { [ split(' ', readline($_), 3) ] } @inserters;
	my $ended = $bench->finish;
	QuantaClient::stop(@direct);
	my $rows = $reports[0][0] + $reports[1][0];
	is(join(', ', (map { $_->[2] } @reports), $c->sql($c->await_primary, 'SELECT count(*), count(DISTINCT x) FROM t')),
		"C:INSERT 0 1 Z:I, C:INSERT 0 1 Z:I, $rows|$rows", 'no error, and each number once');
	ok($ended && $said =~ /failed transactions: 0 /, 'no pgbench transaction failed') or diag($said);
	my @at = QuantaCluster::slurp("$dir/acked.1") =~ /(\S+)$/mg;
	return [ 1000 * max(map { $_->[1] } @reports), 1000 * max(0, map { $at[$_] - $at[ $_ - 1 ] } 1 .. $#at) ];
}

sub report_pauses
{
	my ($what, @pauses) = @_;
	my $beside = sprintf('; p50 %+d ms compared with a client that tries each node', median(map { $_->[0] - $_->[1] } @pauses));
	printf "router, %d %s: longest pause p50 %d ms, max %d ms%s\n",
	  scalar @pauses, $what, median(map { $_->[0] } @pauses), max(map { $_->[0] } @pauses), $pauses[0][1] ? $beside : '';
	return target("$what, longest pause in ms", '<=', 700, map { $_->[0] } @pauses);
}

sub kills
{
	my @pauses;
	for my $run (1 .. $runs)
	{
		my $p = $c->await_primary;
		push @pauses, measure_fault(($c->all_but($p))[ $run % 2 ], 10, 1, sub { $c->kill_all($p) });
		$c->start($p);
		$c->wait_complete;
	}
	return report_pauses('kills', @pauses);
}

sub switchovers
{
	my @pauses;
	for my $run (1 .. max(1, $runs / 2))
	{
		my $next = $c->await_primary % 3 + 1;
		push @pauses, measure_fault(1, 1, 0, sub { $c->sql($next, 'SELECT quantadb_promote()') });
		$c->wait_complete;
	}
	return report_pauses('switchovers', @pauses);
}

my %part = (logins => \&logins, writes => \&writes, speed => \&speed, memory => \&memory, kills => \&kills, switchovers => \&switchovers);
($part{$_} or die "unrecognized part \"$_\"")->() for split(' ', $ENV{QUANTADB_BENCH_PARTS} || 'logins writes speed memory kills switchovers');
done_testing();
