# A server cannot join a cluster of another major version of PostgreSQL, and the join token remains valid.
# The machine has one version, so a mock server returns the status of a real member with another version
# number.
use strict;
use warnings;
use IO::Socket::INET;
use POSIX ();
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2, conf => "quantadb.development_plaintext = on\n");
$c->create_first($_) for 1, 2;
$c->init(1);
$c->sql(2, 'CREATE EXTENSION quantadb');
my $ours = QuantaCluster::server_version();
my $theirs = $ours + 1;
my $status = QuantaCluster::run_ok(qw(curl -sf --noproxy *), 'http://127.0.0.1:' . $c->node(1)->{http} . '/cluster/status');
ok($status =~ s/"postgresql": ?\K$ours\b/$theirs/, 'a member says its version');

my $listener = IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 1, Timeout => 90) or die "listen: $!";
my $pid = fork() // die "fork: $!";
if ($pid == 0)
{
	my $client = $listener->accept or POSIX::_exit(1);
	1 while (<$client> // '') =~ /\S/;
	print {$client} "HTTP/1.0 200 OK\r\n\r\n$status";
	POSIX::_exit(0);
}
my $token = $c->sql(1, 'SELECT quantadb_join_token()');
like(($c->ask_join(2, 1, token => $token, http => $listener->sockport))[2],
	qr/cluster runs PostgreSQL $theirs, and this server is PostgreSQL $ours/, 'the refusal names both versions');
waitpid($pid, 0);
is($c->sql(1, 'SELECT count(*) FROM quantadb_nodes'), 1, 'no member is left behind');
$c->ask_join(2, 1, token => $token);
$c->becomes(sub { $c->state(2) }, 'replica', 'the same token lets the right version in');
done_testing();
