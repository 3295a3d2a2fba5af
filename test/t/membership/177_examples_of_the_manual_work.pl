# The code blocks of docs/start/tutorial.md and README.md work as they are written, and print what the
# pages show.  Every block is run, except for the make commands that are listed below.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use QuantaManual;
use Test::More;

# These need a source tree and the package manager, and change the system's PostgreSQL.
my %not_run = map { $_ => 1 } ('make demo', 'make demo-stop', 'make test', 'make && sudo make install');

# The only additions to the examples: as in other tests, a node may stall for two seconds.
my $slow_heartbeat = "quantadb.heartbeat_interval = 300ms\n";
my $long_timeouts = "SELECT quantadb_set('lease_duration', '4s'), quantadb_set('failover_timeout', '6s')";

sub blocks_to_run
{
	my ($page) = @_;
	return grep {
		my @commands = map { s/\s*#.*//r } split /\n/, $_->{code};
		grep { !$not_run{$_} } @commands;
	} QuantaManual::blocks($page);
}

# Output without trailing white space, the random ID of the cluster, the lag of replicas, and notices, which depend
# on the progress of an earlier join.  Warnings and errors remain.
sub normalized
{
	my ($output) = @_;
	$output =~ s/^\nNOTICE +RUNBOOK\n(?:.*runbook.*\n?)+//m;
	$output =~ s/^(NODE .* PORT|n\d .* 5432) .*/$1/gm;
	return $output =~ s/^NOTICE: .*\n(?:(?:DETAIL|HINT): .*\n)*//gmr =~ s/ +$//gmr =~ s/\n+\z//r =~ s/^ [0-9a-f-]{36}$/ ID/mr;
}

# The tutorial shows n1 as the winner of the election.  This is its output if n3 wins.
sub with_n3_as_primary
{
	my ($output) = @_;
	$output =~ s/^( n1 .*)primary(\n.*\n n3 .*)replica$/$1replica$2primary/m and return $output;
	return $output =~ s/^(?! apples | bananas )(.*) n1\b/$1 n3/gmr;
}

sub follow_tutorial
{
	my $c = QuantaCluster->new(n => 3);
	my $directory = "$c->{dir}/quantadb-tutorial";
	@{ $c->node($_) }{qw(data log)} = ("$directory/n$_", "$directory/n$_.log") for $c->all;
	my $shell = QuantaManual->shell($c->{dir});
	my ($dashboard) = QuantaCluster::slurp('docs/start/tutorial.md') =~ m{<(http://127[.].*?)>};
	my $n3_won;

	for my $block (blocks_to_run('docs/start/tutorial.md'))
	{
		my ($where, $code) = @$block{qw(where code)};
		die "$where: only shell blocks can be pasted into the tutorial's session\n" if $block->{language} ne 'sh';
		my $kills = $code =~ /kill -9/;
		my @victims = $kills ? map { ($_, QuantaCluster::children_of($_)) } $c->postmaster(2) : ();

		my $output = normalized($shell->run($code));
		$n3_won = $output =~ /^ dates +\| n3$/m if $kills;
		my $shown = normalized($block->{output} // '');
		$shown = with_n3_as_primary($shown) if $n3_won;
		# The tutorial tells the reader to repeat a query if the status has not caught up.
		my $passed = $output ne $shown && $code =~ /^(?:psql "\$cluster" -c .SELECT|quantadb status)/m
		  ? $c->becomes(sub { normalized($shell->run($code)) }, $shown, $where)
		  : is($output, $shown, $where);
		die "the rest of the tutorial depends on $where\n" if !$passed;

		if ($code =~ /\binitdb\b/)
		{
			QuantaCluster::append_file($c->node($_)->{data} . '/postgresql.conf', $slow_heartbeat) for $c->all;
		}
		like($shell->run(qq{psql -h 127.0.0.11 -c "$long_timeouts"}), qr/[(]1 row[)]\s*\z/, 'the timeouts are raised')
		  if $code =~ /quantadb_init/;
		like(QuantaCluster::run_ok(qw(curl --silent --show-error --noproxy * -H Accept:text/html), $dashboard), qr/<html/i, "$dashboard is the dashboard")
		  if $code =~ /bananas/;
		$c->wait_for(sub { !grep { -e "/proc/$_" } @victims }, 30, 'the killed processes are gone');
	}
	$shell->finish;
	ok(defined $n3_won, 'the tutorial killed a primary');
	ok(!-e $directory, 'the tutorial leaves no files');
	return;
}

# Three machines with the README's addresses and the default ports.
sub readme_servers
{
	my ($settings, $hba, $checksums) = @_;
	my ($program, $option) = $checksums =~ m{/bin/(\w+) (\S+) /var/};
	my $net = QuantaNet->new(3);
	my $c = QuantaCluster->new(n => 3, net => $net);
	QuantaNet::run(qw(ip addr add 10.0.0.254/24 dev qdb0));
	for my $i ($c->all)
	{
		my $node = $c->node($i);
		$net->inside($i, qw(ip addr add), "10.0.0.$i/24", qw(dev eth0));
		@$node{qw(host sql)} = ("10.0.0.$i", 5432);
		QuantaCluster::run_ok(@{ $node->{enter} }, "$ENV{PG_BINDIR}/initdb", qw(-N -U postgres --auth-local=trust --auth-host=reject), $node->{data});
		QuantaCluster::run_ok(@{ $node->{enter} }, "$ENV{PG_BINDIR}/$program", $option, '--no-sync', $node->{data})
		  if $i == 1 && QuantaCluster::server_version() < 18;
		QuantaCluster::run_ok(@{ $node->{enter} }, 'mkdir', "$c->{dir}/socket$i");
		QuantaCluster::append_file("$node->{data}/pg_hba.conf", $hba);
		QuantaCluster::append_file("$node->{data}/postgresql.conf",
			($settings =~ s/\bn1\b/n$i/gr =~ s/\b10[.]0[.]0[.]1\b/10.0.0.$i/gr) . "unix_socket_directories = '$c->{dir}/socket$i'\n$slow_heartbeat");
		$c->start($i);
	}
	return $c;
}

sub follow_readme
{
	my @blocks = blocks_to_run('README.md');
	is(join(' ', map { $_->{language} . (defined $_->{output} ? '+output' : '') } @blocks),
		'ini conf sh sql sql sql sh', 'README.md has exactly the blocks that this test runs')
	  or return;
	my ($settings, $hba, $checksums, $init, $join, $check, $connect) = map { $_->{code} } @blocks;
	my $c = readme_servers($settings, $hba, $checksums);
	my $as_superuser = sub {
		my ($i, $sql) = @_;
		my ($status, $out, $err) = QuantaCluster::psql("user=postgres host=$c->{dir}/socket$i", $sql);
		die "n$i: $sql: $err" if $status != 0;
		return $out;
	};
	$as_superuser->(1, "CREATE USER myuser PASSWORD 'secret'; CREATE DATABASE mydb OWNER myuser");

	my (undef, @tokens) = split /\n/, $as_superuser->(1, $init);
	is(scalar @tokens, 2, 'the first server creates the cluster and two tokens');
	$as_superuser->(1, $long_timeouts);
	for my $i (2, 3)
	{
		# The restart after a small clone can end the session before it has answered.
		my (undef, undef, $err) = QuantaCluster::psql("user=postgres host=$c->{dir}/socket$i", $join =~ s/TOKEN/$tokens[$i - 2]/r);
		die "n$i: $join: $err" if $err =~ /ERROR/;
	}
	$c->becomes(sub { $as_superuser->(1, $check) }, 1, 'the cluster tolerates the failure of one node');
	like(QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, qw(curl -s --noproxy * localhost:8432/cluster/nodes)),
		qr/"n3"/, "the runbook's first commands need no token");

	my $shell = QuantaManual->shell($c->{dir});
	my $as_client = sub { $shell->run('PGPASSWORD=secret ' . ($connect =~ s/\n\z//r) . " -Atqc '$_[0]'") };
	is($as_client->('CREATE TABLE t AS SELECT 1 AS i'), '', 'a client writes through the router');

	# A node takes no part in an election for lease_duration after a restart.  With the raised timeouts,
	# that is longer than the README's connect_timeout.
	my $lease_expired = q{SELECT now() - backend_start > '4s' FROM pg_stat_activity WHERE backend_type = 'walreceiver'};
	for my $i (2, 3)
	{
		$c->wait_for(sub { $as_superuser->($i, $lease_expired) eq 't' }, 60, "n$i has run for lease_duration");
	}
	$c->kill_all(1);
	is($as_client->('INSERT INTO t VALUES (2); SELECT sum(i) FROM t'), "3\n", 'the same connection string works after the primary is killed');
	$shell->finish;
	return;
}

follow_tutorial();
follow_readme();
done_testing();
