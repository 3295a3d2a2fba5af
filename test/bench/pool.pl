# The pool beside PgBouncer in transaction mode, and many idle clients on few backends through a failover.
#
# QUANTADB_BENCH_PARTS    parts to run (default 'bouncer clients')
# QUANTADB_BENCH_LOAD     a pattern for the loads of the first part; prepared statements need PgBouncer 1.21 or later
# QUANTADB_BENCH_ROUNDS   rounds of each load (default 5)
# QUANTADB_BENCH_CLIENTS  clients of the second part (default 10000); a hundredth as many backends
use strict;
use warnings;
use IPC::Run;
use List::Util qw(sum uniq);
use QuantaBench qw(lacks median percentile private_kb);
use QuantaCluster;
use QuantaProtocol qw(startup);
use QuantaRounds qw(alternate by_length column ratios setting summary target);
use QuantaSession qw(query parse execute sync);
use Test::More;
use Time::HiRes qw(time);

$ENV{PATH} .= ':/usr/sbin';
my $clients = setting(CLIENTS => 10000, 3000);
my $requests_per_second = 10000 / 6;
QuantaCluster::run_ok('prlimit', "--pid=$$", '--nofile=' . ($clients + 5000) . ':');
my $c = QuantaCluster->new_cluster(
	n => 3,
	conf => "max_connections = 150\nshared_buffers = 64MB\nquantadb.router_max_connections = 100000"
);
$c->await_routers;
QuantaBench::pgbench($c, 1, '-i', '-q', '-s', '2');

# The name, the least ratio of PgBouncer's CPU time to ours, and pgbench's options.
my @loads = (
	[ '1 client', 0.5, '-S -c1', p99 => 3 ],
	[ '16 clients', 0.85, '-S -c16' ],
	[ '300 clients', 1.2, '-S -c300' ],
	[ '300 clients, TLS', 1, '-S -c300', tls => 1 ],
	[ '300 clients, prepared', 1.5, '-S -c300 -Mprepared' ],
	[ '2,000 clients, prepared', 1.5, '-S -c2000 -Mprepared' ],
	[ '300 clients, prepared, own SET', 1.3, "-c300 -Mprepared -Dfirst=1 -f$c->{dir}/tenant.sql" ],
	[ '300 clients, prepared, a standby', 0.7, '-S -c300 -Mprepared', node => 2 ],
	[ '300 clients, blocks that write', 0.7, '-N -c300' ],
	[ 'a SCRAM login for each request', 0.35, '-S -c4 -C', user => 'web', p99 => 2.5 ]
);

sub router { my ($i) = @_; return $c->sql($i, 'SELECT pid FROM quantadb_router') }

# Includes the threads of each process, and its children that have exited.
sub cpu_us
{
	my (@pids) = @_;
	my @running = map { QuantaCluster::slurp($_) =~ /^(\d+)/ } map { glob "/proc/$_/task/*/schedstat" } @pids;
	my @exited = map { (split(' ', QuantaCluster::slurp("/proc/$_/stat") =~ s/.*\) //sr))[ 13, 14 ] } @pids;
	return sum(0, @running) / 1000 + sum(0, @exited) * 10000;
}

sub servers
{
	return map { ($_, QuantaCluster::children_of($_)) } map { $c->postmaster($_) } 1 .. 3
}

sub set_pool
{
	my ($i, $size) = @_;
	$c->sql($i, "ALTER SYSTEM SET quantadb.router_pool_size = $size; SELECT pg_reload_conf()");
	return $c->wait_for(sub { $c->sql($i, 'SHOW quantadb.router_pool_size') == $size }, 10, 'the reload');
}

# The figures are those between pgbench's first report of progress and its last, so they exclude the first logins.
sub measure
{
	my ($conninfo, $options, @others) = @_;
	my $seconds = 3 + int(($options =~ /-c(\d+)/)[0] / 1000);
	my @logging = ('-l', '--sampling-rate=0.25', "--log-prefix=$c->{dir}/latency");
	my (@reports, $said);
	push @others, map { $c->routers($_) } 1 .. 3;
	my $report = sub {
		my ($text) = @_;
		$said .= $text;
		my ($at, $tps) = $text =~ /^progress: ([\d.]+) s, ([\d.]+) tps/m or return;
		push @reports, { at => $at, tps => $tps, us => cpu_us(uniq(servers(), @others)) } if $tps > 0;
	};
	my @command = ("$ENV{PG_BINDIR}/pgbench", '-n', "-T$seconds", qw(-P1 --progress-timestamp), @logging);
	IPC::Run::run([ @command, split(' ', $options), $conninfo ], '>', \my $summary, '2>', $report) && @reports >= 2
	  or die "pgbench failed: $said";
	my ($first, $last) = @reports[ 0, -1 ];
	my $count = sum(map { $reports[$_]{tps} * ($reports[$_]{at} - $reports[ $_ - 1 ]{at}) } 1 .. $#reports);
	my ($log) = glob "$c->{dir}/latency.*";
	my @latencies = map { $_->[2] } grep { $_->[4] + $_->[5] / 1e6 > $first->{at} } map { [split] }
	  split /\n/, QuantaCluster::slurp($log);
	unlink $log or die "could not remove $log: $!";
	return {
		tps => $count / ($last->{at} - $first->{at}),
		us => ($last->{us} - $first->{us}) / $count,
		p99 => percentile(99, @latencies) / 1000
	};
}

# Beside the primary, PgBouncer gets a Unix-domain socket.  In the place of a standby's router it uses TLS, as that
# does.
sub start_bouncer
{
	my ($node) = @_;
	my ($port) = QuantaCluster::free_ports(1);
	my $base = "$c->{dir}/bouncer$node";
	my ($host, $tls) = $node == 1 ? ($c->sql(1, 'SHOW unix_socket_directories'), 'disable') : ('127.0.0.1', 'require');
	QuantaCluster::append_file("$base.ini", <<~"INI");
		[databases]
		postgres = host=$host port=@{[ $c->node(1)->{sql} ]}
		[pgbouncer]
		listen_addr = 127.0.0.1
		listen_port = $port
		listen_backlog = 4096
		unix_socket_dir =
		auth_type = hba
		auth_hba_file = $c->{dir}/bouncer.hba
		auth_file = $c->{dir}/users.txt
		client_tls_sslmode = allow
		client_tls_cert_file = $c->{dir}/pool.pem
		client_tls_key_file = $c->{dir}/pool.pem
		server_tls_sslmode = $tls
		pool_mode = transaction
		max_client_conn = 3000
		default_pool_size = 16
		log_connections = 0
		log_disconnections = 0
		pidfile = $base.pid
		INI
	my $run = IPC::Run::start([ qw(setpriv --pdeathsig KILL pgbouncer -q), "$base.ini" ]);
	my $conninfo = "host=127.0.0.1 port=$port user=postgres dbname=postgres";
	$c->wait_for(sub { (QuantaCluster::psql($conninfo, 'SELECT'))[0] == 0 }, 10, 'PgBouncer');
	return { run => $run, port => $port, pid => QuantaCluster::slurp("$base.pid") + 0 };
}

sub prepare_logins
{
	my $rules = "host all web 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\n";
	my $pem = "$c->{dir}/pool.pem";
	QuantaCluster::run_ok(
		qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pool),
		'-keyout', $pem, '-out', $pem
	);
	$c->sql(1, "CREATE ROLE web LOGIN PASSWORD 'secret'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO web");
	my $verifier = $c->sql(1, q{SELECT rolpassword FROM pg_authid WHERE rolname = 'web'});
	QuantaCluster::append_file("$c->{dir}/users.txt", qq{"postgres" ""\n"web" "$verifier"\n});
	QuantaCluster::append_file("$c->{dir}/bouncer.hba", $rules);
	my $file = $c->sql(1, 'SHOW hba_file');
	my $earlier = QuantaCluster::slurp($file);
	unlink $file or die "could not remove $file: $!";
	QuantaCluster::append_file($file, $rules . $earlier);
	$c->sql(1, "ALTER SYSTEM SET $_") for "ssl_cert_file = '$pem'", "ssl_key_file = '$pem'", 'ssl = on';
	return;
}

sub bouncer
{
	return if lacks('the comparison with PgBouncer', 'pgbouncer');
	my ($version) = QuantaCluster::run_ok(qw(pgbouncer --version)) =~ /(\d+\.\d+)/;
	my $pattern = $ENV{QUANTADB_BENCH_LOAD} // by_length('.', '^(16|300) clients$');
	QuantaCluster::append_file("$c->{dir}/tenant.sql", <<~'SQL');
		\if :first
		SELECT set_config('app.tenant', :client_id::text, false);
		\set first 0
		\endif
		\set aid random(1, 200000)
		SELECT abalance, current_setting('app.tenant', true) FROM pgbench_accounts WHERE aid = :aid;
		SQL
	prepare_logins();
	set_pool($_, 16) for 1, 2;
	my %bouncer = map { $_ => start_bouncer($_) } 1, 2;
	for my $load (grep { $_->[0] =~ /$pattern/ } @loads)
	{
		my ($name, $limit, $options, %how) = @$load;
		my $node = $how{node} // 1;
		my $rest = sprintf 'host=127.0.0.1 dbname=postgres user=%s password=secret sslmode=%s',
		  $how{user} // 'postgres', $how{tls} ? 'require' : 'disable';
		my $results = alternate(
			setting(ROUNDS => 5, 3),
			ours => sub { measure("$rest port=" . $c->node($node)->{router}, $options) },
			theirs => sub { measure("$rest port=$bouncer{$node}{port}", $options, $bouncer{$node}{pid}) }
		);
		my ($ours, $theirs) = @$results{qw(ours theirs)};
		for my $side ([ router => $ours ], [ "PgBouncer $version" => $theirs ])
		{
			printf "pool, %s, %s: %.1f us, %.0f tps, p99 %.2f ms\n", $name, $side->[0],
			  map { median(column($side->[1], $_)) } qw(us tps p99);
		}
		printf "pool, %s, our throughput over PgBouncer's: %s\n", $name, summary(ratios($ours, $theirs, 'tps'));
		target("$name, PgBouncer's CPU time over ours", '>=', $limit, ratios($theirs, $ours, 'us'));
		target("$name, our p99 over PgBouncer's", '<=', $how{p99} // 1.5, ratios($ours, $theirs, 'p99'));
	}
	$_->{run}->kill_kill for values %bouncer;
	return;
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
				$s->put(query('SET app.me = ' . push(@sessions, $s)), parse('p', q{SELECT current_setting('app.me')}),
					sync);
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
	my ($answers, $latencies) = in_turn(
		\@sessions, $requests_per_second, sub { execute('p') . sync },
		sub { $c->kill_all(1) if $_[0] == int($clients / 2) }
	);
	my @wrong = grep { $answers->[ $_ - 1 ] ne "2 D:$_ C:SELECT 1 Z:I" } 1 .. $clients;
	printf "pool, one request of each client, through a failover: %d s, %d errors; latency p50 %d ms, p99 %d ms\n",
	  time - $began, scalar @wrong, map { 1000 * percentile($_, @$latencies) } 50, 99;
	return is(scalar @wrong, 0, 'each client got its own answer') || diag($answers->[ $wrong[0] - 1 ]);
}

my %part = (bouncer => \&bouncer, clients => \&clients);
($part{$_} or die "unrecognized part \"$_\"")->() for split(' ', $ENV{QUANTADB_BENCH_PARTS} || 'bouncer clients');
done_testing();
