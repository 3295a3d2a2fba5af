# Counts the instructions and system calls of a transaction block, in the router or PgBouncer and in the
# backend, with callgrind.
#
# QUANTADB_BENCH_PROFILES  directory in which to keep the profiles, for callgrind_annotate
use strict;
use warnings;
use IPC::Run;
use QuantaCallgrind;
use QuantaCluster;
use QuantaRounds qw(target);
use QuantaSession;
use Test::More;

plan skip_all => 'valgrind is not installed' unless QuantaCallgrind::is_installed();
plan skip_all => 'PgBouncer is not installed' unless -x '/usr/sbin/pgbouncer';

my $TRANSACTIONS = 300;

# The most instructions and system calls over those with PgBouncer, by the value of quantadb.router_replay.
my %limits = (
	on => { proxy => [ 1.45, 0.8 ], backend => [ 1.12, 1.15 ] },
	off => { proxy => [ 1.1, 0.8 ], backend => [ 1.08, 1.1 ] });
my $c = QuantaCluster->new_cluster(n => 1, conf => "autovacuum = off\nshared_buffers = 32MB\n");
my $dir = $c->{dir};
my $profiles = $ENV{QUANTADB_BENCH_PROFILES} || $dir;
$c->sql(1, q{CREATE TABLE accounts AS SELECT id, 0 balance, ''::char(84) filler FROM generate_series(1, 20000) id;
	ALTER TABLE accounts ADD PRIMARY KEY (id)});
$c->sql(1, 'VACUUM ANALYZE accounts');
$c->stop(1);
QuantaCallgrind::wrap_servers($c);
$c->start(1);
$c->wait_for(sub { (QuantaCluster::psql($c->conninfo_routed(1), 'SELECT 1'))[0] == 0 }, 300, 'the router serves');

my ($port) = QuantaCluster::free_ports(1);
QuantaCluster::append_file("$dir/bouncer.ini", "[databases]\npostgres = host=127.0.0.1 user=postgres port=" . $c->node(1)->{sql}
	  . "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = $port\nunix_socket_dir =\nauth_type = any\npidfile = $dir/bouncer.pid\n");
my $bouncer = IPC::Run::start([ qw(setpriv --pdeathsig KILL), QuantaCallgrind::prefix($dir), qw(/usr/sbin/pgbouncer -q), "$dir/bouncer.ini" ]);
$c->wait_for(sub { (QuantaCluster::psql("host=127.0.0.1 port=$port user=postgres", 'SELECT'))[0] == 0 }, 120, 'PgBouncer');

# The block of test/bench/router.pl.
my $id = 0;

sub run_block
{
	my ($session) = @_;
	my $row = ($id += 7919) % 20000 + 1;
	my $select = "SELECT balance FROM accounts WHERE id = $row";
	$session->sql($_) for 'BEGIN', $select, "UPDATE accounts SET balance = balance + 1 WHERE id = $row", $select, 'ROLLBACK';
	return;
}

# Returns the instructions and system calls of one transaction.
sub collect
{
	my ($pid, $name) = @_;
	return [ map { $_ / $TRANSACTIONS } QuantaCallgrind::collect($dir, $pid, "$profiles/$name") ];
}

sub measure
{
	my ($name, $proxy, $session) = @_;
	my $backend = $session->sql('SELECT pg_backend_pid()');
	$c->sql(1, 'VACUUM FULL accounts');
	QuantaCallgrind::control($_, qw(instrumentation on)) for $backend, $proxy;
	run_block($session) for 1 .. 20;
	QuantaCallgrind::control($_, 'zero') for $backend, $proxy;
	$id = 0;
	run_block($session) for 1 .. $TRANSACTIONS;
	my %counts = (proxy => collect($proxy, "$name.proxy"), backend => collect($backend, "$name.backend"));
	printf "a block through %s: %d instructions and %.1f system calls in the %s\n",
	  $name =~ tr/_/ /r, @{ $counts{$_} }, $_ for qw(proxy backend);
	return \%counts;
}

my $router = $c->sql(1, 'SELECT pid FROM quantadb_router');
my %ours = map {
	$_ => measure("router_with_replay_$_", $router, QuantaSession->new($c, 1, 'quantadb.router_replay' => $_))
} qw(on off);
my $theirs = do {
	local $c->node(1)->{router} = $port;
	measure('PgBouncer', QuantaCluster::slurp("$dir/bouncer.pid") + 0, QuantaSession->new($c, 1));
};
$bouncer->kill_kill;
for my $replay (qw(on off))
{
	for my $process (qw(proxy backend))
	{
		target("replay $replay, " . (('instructions', 'system calls')[$_]) . " in the $process, over PgBouncer", '<=',
			$limits{$replay}{$process}[$_], $ours{$replay}{$process}[$_] / $theirs->{$process}[$_]) for 0, 1;
	}
}
done_testing();
