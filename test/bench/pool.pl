# Many idle clients on few backends, through a failover, and the pool beside PgBouncer in transaction mode.
#
# QUANTADB_BENCH_CLIENTS  number of clients (default 10000); a hundredth as many backends
# QUANTADB_BENCH_PARTS    parts to run (default 'speed bouncer clients')
use strict;
use warnings;
use IPC::Run;
use List::Util qw(sum);
use QuantaBench qw(lacks median percentile private_kb);
use QuantaCluster;
use QuantaProtocol qw(startup);
use QuantaRounds qw(by_length setting target);
use QuantaSession qw(query parse execute sync);
use Test::More;
use Time::HiRes qw(time);

my $clients = setting(CLIENTS => 10000, 3000);
my $requests_per_second = 10000 / 60;
QuantaCluster::run_ok('prlimit', "--pid=$$", '--nofile=' . ($clients + 1000) . ':');
my $c = QuantaCluster->new_cluster(n => 3, conf => "max_connections = 150\nshared_buffers = 64MB\nquantadb.router_max_connections = 100000");
$c->await_routers;
QuantaBench::pgbench($c, 1, '-i', '-q', '-s', '2');

sub router { my ($i) = @_; return $c->sql($i, 'SELECT pid FROM quantadb_router') }
sub cpu_us { my (@pids) = @_; return sum(map { (split(' ', QuantaCluster::slurp("/proc/$_/schedstat")))[0] // 0 } @pids) / 1000 }

# Of the primary and all its processes, including those that have exited.
sub server_us
{
	my $pid = $c->postmaster(1);
	my @stat = split(' ', QuantaCluster::slurp("/proc/$pid/stat") =~ s/.*\) //sr);
	return cpu_us($pid, QuantaCluster::children_of($pid)) + ($stat[13] + $stat[14]) * 10000;
}

sub set_pool
{
	my ($i, $size) = @_;
	$c->sql($i, "ALTER SYSTEM SET quantadb.router_pool_size = $size; SELECT pg_reload_conf()");
	return $c->wait_for(sub { $c->sql($i, 'SHOW quantadb.router_pool_size') == $size }, 10, 'the reload');
}

# Returns the transactions per second, and the CPU time of the process for each.
sub select_only
{
	my ($conninfo, $pid) = @_;
	my $before = cpu_us($pid);
	my $said = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pgbench", qw(-n -S -c 16 -t 500), "$conninfo sslmode=disable");
	return [ $said =~ /tps = (\d+)/, (cpu_us($pid) - $before) / 8000 ];
}

sub speed
{
	my @rounds;
	for my $round (0 .. by_length(30, 10))
	{
		for my $on ($round % 2 ? (0, 1) : (1, 0))
		{
			set_pool(1, 100 * $on);
			$rounds[$round][$on] = select_only($c->conninfo_routed(1), router(1));
		}
	}
	target('16 busy clients, throughput with a pool over that without',
		'>=', 0.75, map { $_->[1][0] / $_->[0][0] } @rounds);
	return target("the same for the router's CPU time per request",
		'<=', 1.35, map { $_->[1][1] / $_->[0][1] } @rounds);
}

# Sends each session its request, at most 100 at a time and $rate per second.  Returns the answers and latencies.
sub in_turn
{
	my ($sessions, $rate, $request, $each) = @_;
	my (@answers, @latencies, %sent);
	my ($next, $began) = (0, time);
	while ($next < @$sessions || %sent)
	{
		while ($next < @$sessions && keys(%sent) < 100 && $next <= (time - $began) * $rate)
		{
			$each->($next) if $each;
			$sessions->[$next]->put($request->($next));
			$sent{ $next++ } = time;
		}
		my $wanted = '';
		vec($wanted, fileno($sessions->[$_]{socket}), 1) = 1 for keys %sent;
		select($wanted, undef, undef, 0.005);
		for my $i (grep { vec($wanted, fileno($sessions->[$_]{socket}), 1) } keys %sent)
		{
			$answers[$i] = $sessions->[$i]->answer;
			push @latencies, time - delete $sent{$i};
		}
	}
	return (\@answers, \@latencies);
}

# 300 clients on 16 backends, so that every request is that of a session without a backend.
sub rotate
{
	my ($port, $pid) = @_;
	local $c->node(1)->{router} = $port;
	my @sessions = map { QuantaSession->new($c, 1) } 1 .. 300;
	$sessions[$_]->sql("SET app.me = $_") for 0 .. $#sessions;
	my ($proxy, $server, $own) = (cpu_us($pid), server_us(), 0);
	for (1 .. 2)
	{
		my ($answers) = in_turn(\@sessions, 1e6, sub { query(q{SELECT current_setting('app.me', true)}) });
		$own += grep { $answers->[$_] =~ /D:$_ / } 0 .. $#sessions;
	}
	return ((cpu_us($pid) - $proxy) / 600, (server_us() - $server) / 600, $own);
}

sub bouncer
{
	return if lacks('the comparison with PgBouncer', '/usr/sbin/pgbouncer');
	my ($port) = QuantaCluster::free_ports(1);
	QuantaCluster::append_file("$c->{dir}/bouncer.ini", "[databases]\npostgres = host=127.0.0.1 user=postgres port=" . $c->node(1)->{sql}
		  . "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = $port\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\n"
		  . "server_tls_sslmode = disable\nmax_client_conn = 400\ndefault_pool_size = 16\npidfile = $c->{dir}/bouncer.pid\n");
	my $conninfo = "host=127.0.0.1 port=$port user=postgres dbname=postgres";
	my $run = IPC::Run::start([ qw(setpriv --pdeathsig KILL /usr/sbin/pgbouncer -q), "$c->{dir}/bouncer.ini" ]);
	$c->wait_for(sub { (QuantaCluster::psql($conninfo, 'SELECT'))[0] == 0 }, 10, 'PgBouncer');
	my $pid = QuantaCluster::slurp("$c->{dir}/bouncer.pid") + 0;
	set_pool(1, 16);
	my @rounds = map { [ select_only($c->conninfo_routed(1), router(1)), select_only($conninfo, $pid) ] } 1 .. 7;
	printf "pool, 16 clients on 16 backends, CPU time per request: router %.1f us, PgBouncer %.1f us\n",
	  map { my $k = $_; median(map { $_->[$k][1] } @rounds) } 0, 1;
	target('CPU time per request over PgBouncer', '<=', 1.75, map { $_->[0][1] / $_->[1][1] } @rounds);
	my $format = "pool, 300 clients in turn on 16 backends, %s: %d us per request, and %d us in the server; %d of 600 saw their own setting\n";
	printf $format, 'router', my @ours = rotate($c->node(1)->{router}, router(1));
	printf $format, 'PgBouncer', rotate($port, $pid);
	$run->kill_kill;
	return is($ours[2], 600, 'each session of the router keeps its setting');
}

sub clients
{
	set_pool(3, int($clients / 100));
	my ($pid, $batch) = (router(3), int($clients / 20));
	my ($kb, @sessions, @cpu) = private_kb($pid);
	while (@sessions < $clients)
	{
		my ($first, $before) = (scalar @sessions, cpu_us($pid));
		while (@sessions < $first + $batch)
		{
			my @new = map { QuantaSession->dial($c, 3)->put(startup(database => 'postgres')) } 1 .. 10;
			for my $s (@new)
			{
				$s->answer eq 'R K Z:I' or die "could not log in: $s->{error}";
				$s->put(query('SET app.me = ' . push(@sessions, $s)), parse('p', q{SELECT current_setting('app.me')}), sync);
			}
			$_->answer . $_->answer eq 'C:SET Z:I1 Z:I' or die "could not prepare: $_->{error}" for @new;
		}
		push @cpu, (cpu_us($pid) - $before) / $batch;
	}
	printf "pool, router's CPU time per login: %d us at %d clients, %d us at %d\n",
	  $cpu[1], 2 * $batch, $cpu[-1], $clients;
	target('the later logins over the earlier ones', '<=', 2.5, $cpu[-1] / $cpu[1]);
	my $released = $c->sql(3, 'SELECT released FROM quantadb_router');
	target("kB for each of $released released sessions", '<=', 10, (private_kb($pid) - $kb) / $released);
	my $began = time;
	my ($answers, $latencies) = in_turn(\@sessions, $requests_per_second, sub { execute('p') . sync },
		sub { $c->kill_all(1) if $_[0] == int($clients / 2) });
	my @wrong = grep { $answers->[ $_ - 1 ] ne "2 D:$_ C:SELECT 1 Z:I" } 1 .. $clients;
	printf "pool, one request of each client, through a failover: %d s, %d errors; latency p50 %d ms, p99 %d ms\n",
	  time - $began, scalar @wrong, map { 1000 * percentile($_, @$latencies) } 50, 99;
	return is(scalar @wrong, 0, 'each client got its own answer') || diag($answers->[ $wrong[0] - 1 ]);
}

my %part = (speed => \&speed, bouncer => \&bouncer, clients => \&clients);
($part{$_} or die "unrecognized part \"$_\"")->() for split(' ', $ENV{QUANTADB_BENCH_PARTS} || 'speed bouncer clients');
done_testing();
