# A rolling restart stops at a member that does not come back, refuses limits that the load does not
# fit, and gets along with whatever started the server.
use strict;
use warnings;
use Cwd qw(getcwd);
use IO::Socket::UNIX;
use QuantaCluster;
use QuantaRestart qw(progress settle await_end roll everywhere start_times);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => 'max_prepared_transactions = 2');

sub alter { my ($name, $value) = @_; return $c->sql($c->await_primary, "SELECT quantadb_alter_system('$name', $value)") }
sub refusal { return ($c->sql_try($c->await_primary, 'SELECT quantadb_restart()'))[2] }

settle($c);
$c->sql(1, 'SELECT quantadb_pause()');
like(refusal(), qr/55000: .*automatic failover is paused/, 'no restart while the cluster is paused');
$c->sql(1, 'SELECT quantadb_resume()');
$c->stop(3);
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', '0', 'n3 is down');
like(refusal(), qr/55000: .*node "n3" is unreachable/, 'no restart while a member is down');

# n3 gets a relative data directory, a logging collector, and a socket like that of systemd.
my $manager = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => "$c->{dir}/notify") or die "could not create a socket: $!";
$manager->blocking(0);
chmod 0777, "$c->{dir}/notify";
sub notifications
{
	my ($all, $one) = ('');
	$all .= $one while defined $manager->recv($one, 1000);
	return $all;
}
{
	my $cwd = getcwd();
	local $c->node(3)->{data} = 'n3';
	local $c->node(3)->{env} = ["NOTIFY_SOCKET=$c->{dir}/notify"];
	QuantaCluster::append_file("$c->{dir}/n3/node.conf", "logging_collector = on\n");
	chdir $c->{dir} or die "chdir: $!";
	$c->start(3);
	chdir $cwd or die "chdir: $!";
}
settle($c);
my $notifies = notifications() =~ /READY=1/;

$c->sql(1, "BEGIN; CREATE TABLE t (); PREPARE TRANSACTION 'p'");
my @before = start_times($c);
alter('max_prepared_transactions', "'0'");
like(roll($c), qr/^failed.*cannot lower max_prepared_transactions to 0/, 'a limit below the current use is refused');
$c->sql(1, "COMMIT PREPARED 'p'");
alter('max_prepared_transactions', 'NULL');
$c->sql($_, 'ALTER SYSTEM SET max_connections = 3') for $c->all;
like(roll($c), qr/^failed.*cannot lower max_connections to 3/, 'also for sessions');
is_deeply([ start_times($c) ], \@before, 'no member has restarted');
$c->becomes(sub { (QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_controldata", $c->node(2)->{data}) =~ /max_connections setting: +(\d+)/)[0] },
	50, 'and the WAL has the real limit again');
$c->sql($_, 'ALTER SYSTEM RESET max_connections') for $c->all;

is(roll($c), 'completed||{}|', 'a restart completes with a relative data directory');
$c->becomes(sub { scalar grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /logger/ } QuantaCluster::children_of($c->postmaster(3)) },
	1, 'the old logging collector has exited');
SKIP:
{
	skip 'the server was built without systemd', 1 unless $notifies;
	is(notifications(), 'READY=1', 'the service manager is not told that the server stops');
}

# A member tries its files before it restarts, even if it has not reloaded them.
settle($c);
my $p = $c->await_primary;
my @started = start_times($c);
$c->sql($_, "ALTER SYSTEM SET min_wal_size = '2MB'") for $c->all;
$c->sql($p, 'SELECT quantadb_restart()');
$c->sql_becomes($p, "SELECT count(*) FROM quantadb_pending WHERE needs = 'reload'", '2', 'files that prevent a start are noticed');
like(progress($c, $p), qr/running\|\|.*configuration files of node/, 'and hold up the restart');
$c->sql($p, 'SELECT quantadb_cancel_restart()');
for my $i ($c->all)
{
	$c->sql_becomes($i, 'SELECT state FROM quantadb_restarts', 'failed', "n$i knows that it is canceled");
	$c->sql($i, $_) for 'ALTER SYSTEM RESET min_wal_size', 'SELECT pg_reload_conf()';
}
$c->sql_becomes($p, "SELECT count(*) FROM quantadb_pending WHERE needs = 'reload'", '0', 'the files are corrected');
is_deeply([ start_times($c) ], \@started, 'no member has stopped');

# A trial opens no socket, so it cannot foresee this failure.
settle($c);
$c->sql($_, "ALTER SYSTEM SET unix_socket_directories = '/nonexistent'") for $c->all;
my %postmasters = map { $_ => $c->postmaster($_) } $c->all;
my $number = $c->sql($p, 'SELECT quantadb_restart()');
$c->wait_for(sub { progress($c, $p) =~ /^$number\|running\|n(\d)\|.*is unreachable/ && !QuantaCluster::alive($postmasters{$1}) },
	60, 'a member fails to start');
my ($down) = progress($c, $p) =~ /running\|n(\d)/;
my ($other) = grep { $_ != $p } $c->all_but($down);
like(refusal(), qr/55006: .*already in progress/, 'a second restart is refused');
$c->sql($_, 'ALTER SYSTEM RESET unix_socket_directories') for $p, $other;
ok($c->write_ok($p), 'the cluster accepts writes');
is($c->sql($other, 'SHOW unix_socket_directories'), $c->{dir}, 'the other standby is running');
$c->becomes(sub { progress($c, $other) }, qr/running\|n$down\|\{n1,n2,n3\}/, 'the failed member keeps the turn');

QuantaCluster::append_file($c->node($down)->{data} . '/postgresql.auto.conf', "unix_socket_directories = '$c->{dir}'\n");
$c->start($down);
is(await_end($c, $number), 'completed||{}|', 'the restart continues when that member is repaired');

# A stopped backend holds up the shutdown of whichever standby goes first.
settle($c);
$p = $c->await_primary;
my (%sessions, %backends);
for my $i ($c->all_but($p))
{
	open($sessions{$i}, '|-', "$ENV{PG_BINDIR}/psql", '-Xq', '-d', $c->conninfo($i) . ' application_name=held') or die "could not run psql: $!";
	$c->wait_for(sub { $backends{$i} = $c->sql($i, "SELECT pid FROM pg_stat_activity WHERE application_name = 'held' AND wait_event = 'ClientRead'") },
		60, "a session on n$i is idle");
	kill 'STOP', $backends{$i};
}
$number = $c->sql($p, 'SELECT quantadb_restart()');
my $stopping;
$c->wait_for(sub { ($stopping) = grep { QuantaCluster::slurp($c->node($_)->{data} . '/postmaster.pid') =~ /^stopping/m } $c->all }, 60, 'a member shuts down');
my $postmaster = $c->postmaster($stopping);
kill 'INT', $postmaster;
kill 'CONT', values %backends;
close $_ for values %sessions;
$c->wait_for(sub { !QuantaCluster::alive($postmaster) }, 60, 'the server exits');
pass('a server that is told to stop during its restart stays down');
$c->sql($p, 'SELECT quantadb_cancel_restart()');
like(progress($c, $p), qr/^$number\|failed\|n$stopping\|.*was canceled/, 'the restart can be canceled, and the member keeps the turn');
$c->start($stopping);
$c->sql_becomes($p, 'SELECT node IS NULL FROM quantadb_restarts', 't', 'until it is back');

done_testing();
