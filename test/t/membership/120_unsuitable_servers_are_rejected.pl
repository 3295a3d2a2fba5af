# quantadb_init() and quantadb_join() reject an unsuitable server immediately and name the cause.  No member
# is left behind, and the join token remains valid.
use strict;
use warnings;
use QuantaCluster;
use IO::Socket::INET;
use Test::More;

my $c = QuantaCluster->new(n => 4);
my ($code, $err);
my $conf = sub { my ($i, $text) = @_; return QuantaCluster::append_file($c->node($i)->{data} . '/node.conf', $text) };
my $restart = sub { my ($i, $text) = @_; $c->stop($i, 'fast'); $conf->($i, $text); return $c->start($i) };

$c->create_first(1);
# All servers created from a machine image that includes a data directory have the same system identifier.
$c->stop(1);
QuantaCluster::run_ok('cp', '-a', $c->node(1)->{data}, $c->node(3)->{data});
$c->start(1);
$c->sql(1, 'CREATE EXTENSION quantadb');
my $held_port = $c->node(1)->{replication};
my $held = IO::Socket::INET->new(LocalAddr => '127.0.0.1', LocalPort => $held_port, Listen => 1, ReuseAddr => 1) or die "port $held_port: $!";
($code, undef, $err) = $c->sql_try(1, "SELECT quantadb_init('test')");
like($err, qr/could not listen for connections.*port $held_port/s, 'a port that somebody else has is refused');
close $held;
$restart->(1, "max_worker_processes = 1\n");
($code, undef, $err) = $c->sql_try(1, "SELECT quantadb_init('test')");
like($err, qr/is not running.*max_worker_processes/s, 'and a server without room for the workers');
if (QuantaCluster::server_version() >= 17)
{
	$restart->(1, "max_worker_processes = 8\nallow_alter_system = off\n");
	like(($c->sql_try(1, "SELECT quantadb_init('test')"))[2], qr/allow_alter_system.*HINT/s, 'and one whose settings must not be changed');
	$conf->(1, "allow_alter_system = on\n");
}
$restart->(1, "max_worker_processes = 8\nquantadb.listen_addresses = '127.0.0.1, localhost, 192.0.2.1'\n");
$c->sql(1, "SELECT quantadb_init('test')");
$c->sql_becomes(1, 'SELECT state FROM quantadb_status()', 'primary', 'one of three addresses that is there is enough');

$c->create_first(2);
$c->sql(2, 'CREATE EXTENSION quantadb');
$restart->(2, "quantadb.advertise_host = '127.0.0.99'\n");
my $token = $c->sql(1, 'SELECT quantadb_join_token()');
my $peer = '127.0.0.1:' . $c->node(1)->{http};
($code, undef, $err) = $c->sql_try(2, "SELECT quantadb_join('$peer', '$token', discard_local_data => true)");
like($err, qr/not reachable.*127\.0\.0\.99/s, 'an advertised address where nobody answers is named');
is($c->sql(1, 'SELECT count(*) FROM quantadb_nodes'), '1', 'no member is left behind');
SKIP:
{
	skip 'uname cannot report another architecture', 1
	  if (eval { QuantaCluster::run_ok(qw(linux32 uname -m)) } // '') !~ /^(?:i686|armv)/;
	local $c->node(2)->{env} = ['linux32'];
	$restart->(2, "quantadb.advertise_host = '127.0.0.1'\n");
	like(($c->ask_join(2, 1, token => $token))[2], qr/ERROR.*(?:i686|armv).*architecture/s, 'another processor architecture is refused');
}
$restart->(2, "quantadb.advertise_host = '127.0.0.1'\n");
# The restart after a small clone can end the session before it has answered.
($code, undef, $err) = $c->sql_try(2, "SELECT quantadb_join(' https://$peer/', E' " . substr($token, 0, 80) . '\n' . substr($token, 80) . "\\r\\n', discard_local_data => true)");
die "quantadb_join on n2: $err" if $err =~ /ERROR/;
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
pass('the same token is good for a server that is in order, as people paste it');

# A joining server that dies before its first contact leaves no member behind.
$c->create_first(4);
$c->stop(4);
$c->start_with_killer(4, 'rename', 'joining');
$c->sql(4, 'CREATE EXTENSION quantadb');
$c->arm_killer;
my $dying = $c->postmaster(4);
$c->ask_join(4, 1);
$c->await_killer(4, $dying);

$c->write_settings(3);
$c->start(3);
$c->sql(3, 'CREATE EXTENSION quantadb; CREATE TABLE own (x int)');
($code, undef, $err) = $c->ask_join(3, 1, keep => 1);
like($err, qr/has user data/, 'a server of the same machine image is no copy: it is asked about its data');
($code, undef, $err) = $c->ask_join(3, 1);
$c->wait_for(sub { $c->state(3) eq 'replica' }, 60, 'n3 streams');
is($c->sql(3, "SELECT to_regclass('own') IS NULL"), 't', 'and is cloned like any other');

$c->wait_for(sub { $c->sql(1, "SELECT count(*) FROM quantadb_nodes WHERE name = 'n4'") eq '0' }, 60, 'the joiner that was never heard is removed');
like(QuantaCluster::slurp($c->node(1)->{log}), qr/removing node "n4" because it has not connected since it joined/, 'and the log says so');
done_testing();
