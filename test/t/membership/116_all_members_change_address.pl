# All servers get new addresses while they are down.  On the same network they find each other automatically,
# and otherwise through quantadb.peers.  Until then, each reports the members and addresses that it cannot
# reach.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
$c->sql($c->primary, 'CREATE TABLE t (x int)');

sub move
{
	my ($network, $peers) = @_;
	$c->stop($_) for reverse $c->all;
	for my $i ($c->all)
	{
		QuantaCluster::append_file($c->node($i)->{data} . '/node.conf', "quantadb.listen_addresses = '$network.1$i'\nquantadb.peers = '$peers'\n");
		$c->start($i);
	}
}

move('127.0.2', '127.0.2.99:1');
$c->sql_becomes(1, 'SELECT why_not FROM quantadb_status()', qr/could not reach member \d+ at 127\.0\.0\.1:\d+/, 'why_not names an old address');
$c->becomes(sub { QuantaCluster::slurp($c->node(1)->{log}) }, qr/could not reach member \d+ at 127\.0\.0\.1:\d+.*\n.*HINT: .*quantadb\.peers/, 'the log too, and says what to do');
is($c->sql(1, "SELECT string_agg(name, ' ' ORDER BY name) FROM quantadb_nodes"), 'n1 n2 n3', 'the members are shown without a majority');
like($c->sql(1, "SELECT string_agg(event, ' ') FROM quantadb_journal"), qr/^init/, 'so is the journal');
is($c->sql(1, 'SELECT "primary" IS NULL FROM quantadb_status()'), 't', 'and no primary');

my $peers = join(', ', map { "127.0.2.1$_:" . $c->node($_)->{raft} } $c->all);
for my $i ($c->all)
{
	$c->sql($i, "ALTER SYSTEM SET quantadb.peers = '$peers'");
	$c->sql($i, 'SELECT pg_reload_conf()');
}
$c->wait_complete;
pass('they find each other where the operator says');
my $p = $c->primary;
ok($c->write_ok($p), 'and take writes');
$c->sql_becomes($p, "SELECT string_agg(host, ' ' ORDER BY host) FROM quantadb_nodes", '127.0.2.11 127.0.2.12 127.0.2.13', 'the cluster knows the new addresses');
$c->sql_becomes($p, 'SELECT count(sql_port) FROM quantadb_nodes', '0', 'and that PostgreSQL does not listen there');
my ($r) = grep { $_ != $p } $c->all;
$c->sql_becomes($r, "SELECT host, sql_port FROM quantadb_nodes WHERE name = 'n$p'", "127.0.2.1$p|", 'a standby knows it too');
my ($code, undef, $err) = $c->sql_try($r, 'CREATE TABLE u (x int)');
like($err, qr/does not accept client connections at 127\.0\.2\.1$p\. Check its listen_addresses/, 'so nobody is sent there');
($code, undef, $err) = $c->sql_try($p, "ALTER SYSTEM SET quantadb.peers = 'n2:http'");
like($err, qr/invalid value for parameter "quantadb\.peers".*\n.*DETAIL: .*n2:http/, 'an address that is none is refused');

$c->sql($_, 'ALTER SYSTEM RESET quantadb.peers') for $c->all;
move('127.0.3', '');
$c->wait_complete;
pass('without the setting they find each other on their own network');
done_testing();
