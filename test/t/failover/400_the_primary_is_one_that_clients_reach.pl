# A node whose PostgreSQL port cannot be reached says so, is not elected, and gives up the primary role.  It opens
# a port that was missing at startup by itself.  A firewall between all members causes no failover.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use Test::More;

my $net = QuantaNet->new(3);
my $c = QuantaCluster->new_cluster(n => 3, net => $net, conf => "quantadb.http_tls = off\n",
	conf_of => sub { "listen_addresses = '127.0.0.1, " . $net->host($_[0]) . "'\n" . ($_[0] == 2 ? 'quantadb.priority = 200' : '') });

sub why_not_becomes
{
	my ($asked, $i, $want, $name) = @_;
	return $c->sql_becomes($asked, "SELECT why_not FROM quantadb_nodes WHERE name = 'n$i'", $want, $name);
}

# The test itself still reaches the port.
sub block
{
	my ($i, @action) = @_;
	$net->inside($i, qw(iptables -A INPUT -p tcp -s 10.77.0.0/29 --dport), $c->node($i)->{sql}, '-j', @action);
	return;
}

sub start_before_address
{
	my ($i) = @_;
	my @address = ($net->host($i) . '/24', 'dev', 'eth0');
	$net->inside($i, qw(ip addr del), @address);
	$c->start($i);
	$net->inside($i, qw(ip addr add), @address);
	return;
}

# A paused cluster restarts no node, so the state can be examined.
$c->sql(1, 'SELECT quantadb_pause()');
$c->sql_becomes(2, 'SELECT paused FROM quantadb_status()', 't', 'the cluster is paused');
$c->stop(2);
start_before_address(2);
why_not_becomes(1, 2, qr/^clients cannot connect: PostgreSQL is not listening on "10\.77\.0\.2"/, 'a node that started before its address says so');
$c->becomes(sub { join ' ', $c->http(2, '/readiness') }, qr/^503 .*clients cannot connect/, 'it is not ready');
like($c->sql(1, "SELECT why_not FROM quantadb_rehearse('n2')"), qr/clients cannot connect/, 'it fails the dry run');
$c->sql(1, 'SELECT quantadb_resume()');
$c->wait_complete;
why_not_becomes(1, 2, '', 'it opens the port by itself');
is(scalar(() = $c->log_of(2) =~ /restarting this node to listen/g), 1, 'with one restart');

# A port that the others have just reached counts as lost when it is blocked.
$c->wait_complete;
$c->promote(2);
$c->wait_complete;
$c->await_routers;
block(2, 'DROP');
$c->sql_becomes(3, "SELECT count(*) FROM quantadb_nodes WHERE state = 'primary' AND name <> 'n2'", '1', 'a primary behind a new firewall steps down');
$c->wait_complete;
my $p = $c->primary;
my ($other) = grep { $_ != $p } 1, 3;
why_not_becomes($other, 2, qr/^clients cannot connect: no other member can reach/, 'and says why');
like(($c->sql_try($p, "SELECT quantadb_promote('n2')"))[2], qr/clients cannot connect/, 'a switchover to it is refused');
$c->kill_all($p);
is($c->await_primary, $other, 'a failover prefers the reachable node, whatever the priorities');
$c->start($p);
$net->heal;
$c->wait_complete;
why_not_becomes($other, 2, '', 'the node is eligible once the firewall is gone');

# The primary is blocked last, so that it never looks worse than the others.
my $epoch = $c->sql($other, 'SELECT epoch FROM quantadb_status()');
block($_, qw(REJECT --reject-with tcp-reset)) for 2, $p, $other;
why_not_becomes($other, $other, qr/no other member can reach/, 'a firewall between all members is reported');
my $since = $c->sql($other, 'SELECT now()');
$c->sql_becomes($other, "SELECT now() > '$since'::timestamptz + interval '12 s'", 't', 'stall_timeout passes');
is($c->sql($other, 'SELECT epoch FROM quantadb_status()'), $epoch, 'without a failover');
is(($c->http($other, '/primary'))[0], 200, 'the primary passes its health check');
$c->kill_all($other);
ok($c->write_ok($c->await_primary), 'and a failed primary is still replaced');
unlike(join('', map { $c->log_of($_) } $c->all), qr/(?:incomplete|invalid length of) startup packet/, 'the probes are not logged');

# After a power failure, every machine can start before its address.
$c->kill_all($_) for $c->all_but($other);
$net->heal;
start_before_address($_) for $c->all;
$c->wait_complete(120);
$c->sql_becomes(1, 'SELECT count(sql_port), count(why_not) FROM quantadb_nodes', '3|0', 'a cluster without any open port repairs itself');
done_testing();
