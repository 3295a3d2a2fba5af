# A login holds a snapshot while it waits for the client's password, and ignores query cancellation.  Replay
# of a VACUUM of a shared catalog waits for that snapshot, but a failover must not.
use strict;
use warnings;
use IO::Socket::INET;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "max_standby_streaming_delay = -1\nauthentication_timeout = 10min\n",
	conf_of => sub { $_[0] == 2 ? "quantadb.priority = 0\n" : '' });
my $old = $c->primary;
$c->sql($old, "CREATE ROLE app LOGIN PASSWORD 'a'");
$c->wait_replayed(3, $old);

my $hba = $c->node(3)->{data} . '/pg_hba.conf';
my $rules = QuantaCluster::slurp($hba);
truncate($hba, 0) or die "$hba: $!";
QuantaCluster::append_file($hba, "host all app all scram-sha-256\n$rules");
$c->sql(3, 'SELECT pg_reload_conf()');
$c->wait_for(sub { (QuantaCluster::psql($c->conninfo(3) . ' user=app password=b', 'SELECT 1'))[2] =~ /password/ }, 30, 'n3 asks for passwords');

my $login = IO::Socket::INET->new(PeerAddr => $c->node(3)->{host}, PeerPort => $c->node(3)->{sql}) or die "n3: $!";
my $startup = pack('n n', 3, 0) . join("\0", user => 'app', database => 'postgres', '', '');
syswrite($login, pack('N', 4 + length($startup)) . $startup);
sysread($login, my $request, 100);
like($request, qr/^R.*SCRAM/s, 'a login waits for its password');

$c->wait_for(sub {
	$c->sql($old, 'ALTER ROLE app CONNECTION LIMIT 9; VACUUM pg_authid');
	$c->sql(3, "SELECT pid FROM pg_stat_activity WHERE wait_event = 'RecoveryConflictSnapshot'");
}, 60, 'replay waits for it');
$c->kill_all($old);
my $new = $c->await_primary;
is($c->sql($new, 'CREATE TABLE t (x int); SELECT count(*) FROM t'), 0, 'the next primary commits');
like(QuantaCluster::slurp($c->node(3)->{log}), qr/terminating process \d+ because it blocks recovery while waiting for its client to authenticate/, 'the login was ended');
done_testing();
