# A link needs a valid token, the other cluster still authenticates the user, and bad input changes nothing.
use strict;
use warnings;
use DBI;
use IO::Socket::INET;
use QuantaCluster;
use QuantaLinks qw(new_linked_cluster add_link link_conninfo link_session link_sql sql_address);
use Test::More;

my $app = new_linked_cluster(n => 1);
my $store = new_linked_cluster(n => 3);
my $address = sql_address($store, 2);
my $token = $store->sql(1, 'SELECT quantadb_link_token()');
my ($port, $other_port, $closed_port) = QuantaCluster::free_ports(3);
my $links = 'SELECT name, port FROM quantadb_links';

sub refused
{
	my ($arguments, $expected, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return like(($app->sql_try(1, "SELECT quantadb_add_link($arguments)"))[2], $expected, $name);
}

my $own_token = $app->sql(1, 'SELECT quantadb_link_token()');
my $mistyped = $token =~ s/^(qdblink\.\w+\.)(.)/$1 . ($2 eq '0' ? '1' : '0')/er;
refused("'', '$address', '$token'", qr/22023: invalid link name/, 'an empty name');
refused("repeat('n', 64), '$address', '$token'", qr/22023: invalid link name/, 'a long name');
refused("'s', NULL, '$token'", qr/22004/, 'no address');
refused("'s', 'db:port', '$token'", qr/22023: invalid address/, 'a bad address');
refused("'s', repeat('db,', 1000), '$token'", qr/22023: invalid address/, 'too many addresses');
refused("'s', '$address', 'qdbapi.1'", qr/does not begin with "qdblink\."/, 'another kind of token');
refused("'s', '$address', left('$token', 60)", qr/token is incomplete/, 'a truncated token');
refused("'s', '$address', '$token', 70000", qr/invalid port number/, 'a bad port');
refused("'s', '$address', '$own_token', $port", qr/08001.*does not accept the link's token/s, 'the token of a different cluster');
refused("'s', '$address', '$mistyped', $port", qr/08001.*may have been mistyped/s, 'a wrong secret');
refused("'s', '127.0.0.1:$closed_port', '$token', $port", qr/08001.*No member of the other cluster is reachable/s, 'a closed port');
{
	my $occupant = IO::Socket::INET->new(LocalAddr => $app->node(1)->{link_address}, LocalPort => $other_port, Listen => 1) or die "listen: $!";
	refused("'s', '$address', '$token', $other_port", qr/08001.*in use/s, 'a local port that is in use');
}
is($app->sql(1, $links), '', 'no link remains');

my $wrapped = substr($token, 0, 40) . "\r\n" . substr($token, 40);
is($app->sql(1, "SELECT quantadb_add_link(' store ', '127.0.0.1:$closed_port, $address ', ' $wrapped ', $port)"), $port,
	'one working address is enough, and white space is ignored');
is($app->sql(1, "SELECT quantadb_add_link('store', '$address', '$token')"), $port, 'the call can be repeated');
refused("'twin', '$address', '$token', $port", qr/port $port is already used by link "store"/, 'a port serves one link');
refused("'store', '$address', '$own_token'", qr/leads to a different cluster/, 'a link keeps its cluster');
refused("'store', '$address', '$mistyped'", qr/may have been mistyped/, 'a bad replacement token');
$app->becomes(sub { (link_sql($app, 1, $port, 'SELECT 1'))[1] }, 1, 'leaves the old one in place');
my $self_port = add_link($app, 'self', $app, $own_token);
is((link_sql($app, 1, $self_port, 'SELECT inet_server_port()'))[1], $app->node(1)->{sql}, 'a cluster can link to itself');

$store->sql(1, q{CREATE USER alice PASSWORD 'secret'; CREATE USER carol; CREATE USER nobody_else; CREATE ROLE clerk ROLE alice});
like(($store->sql_try(1, 'SET ROLE alice; SELECT quantadb_link_token()'))[2], qr/42501/, 'tokens need a privilege');
my $dir = $store->{dir};
QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=carol),
	'-keyout', "$dir/tls.key", '-out', "$dir/tls.crt");
QuantaCluster::run_ok('cp', "$dir/tls.key", "$dir/client.key");
QuantaCluster::run_ok('chown', 'postgres:', "$dir/tls.key", "$dir/tls.crt") if $> == 0;
my $tls = "ssl = on\nssl_cert_file = '$dir/tls.crt'\nssl_key_file = '$dir/tls.key'\nssl_ca_file = '$dir/tls.crt'\n";
for my $i ($store->all)
{
	my $data = $store->node($i)->{data};
	truncate("$data/pg_hba.conf", 0) or die "could not truncate pg_hba.conf: $!";
	QuantaCluster::append_file("$data/pg_hba.conf",
		"host all postgres samehost trust\nhostssl all alice samehost scram-sha-256\nhostssl all carol samehost cert\n");
	QuantaCluster::append_file("$data/node.conf", $tls);
	$store->sql($i, 'SELECT pg_reload_conf()');
	$store->sql_becomes($i, 'SHOW ssl', 'on', "n$i has new rules");
}

sub login
{
	my (undef, $out, $err) = link_sql($app, 1, $port, 'SELECT current_user', @_);
	return $out || $err;
}
is(login('user=alice password=secret'), 'alice', 'a password works, and the link counts as encrypted');
like(login('user=alice password=wrong'), qr/password authentication failed/, 'a wrong password does not');
like(login('user=nobody_else'), qr/no pg_hba.conf entry/, 'pg_hba.conf applies');
QuantaCluster::append_file($app->node(1)->{data} . '/node.conf', $tls);
$app->sql(1, 'SELECT pg_reload_conf()');
$app->becomes(sub { login('user=alice password=secret sslmode=require channel_binding=require') }, 'alice', 'the link offers TLS');
like(login("user=carol sslmode=require sslcert=$dir/tls.crt sslkey=$dir/client.key"), qr/requires a valid client certificate/,
	'another cluster cannot vouch for a certificate');

my $alice = DBI->connect('dbi:Pg:' . link_conninfo($app, 1, $port) =~ s/ user=\w+//r, 'alice', 'secret', { RaiseError => 1, PrintError => 0 });
$alice->do('SET ROLE clerk');
$store->promote(2);
is(join('|', $alice->selectrow_array('SELECT session_user, current_user, inet_server_port()')), 'alice|clerk|' . $store->node(2)->{sql},
	'a session with a password and a role moves');
$alice->disconnect;

my $old_session = link_session($app, 1, $port);
my $new_token = $store->sql(2, 'SELECT quantadb_link_token()');
$app->sql(1, "SELECT quantadb_add_link('store', '$address', '$new_token')");
my $new_session = link_session($app, 1, $port);
is($old_session->sql('SELECT 1'), 1, 'replacing the token keeps sessions');
$store->sql(2, "SELECT quantadb_revoke_link_token('$token')");
is($old_session->answer, 'FATAL:57P01 closed', 'revoking a token ends its sessions');
is($new_session->sql('SELECT 1'), 1, 'but not those of another token');
my $id = $store->sql(2, 'SELECT id FROM quantadb_link_tokens');
like($new_token, qr/^qdblink\.$id\./, 'the view lists the remaining token');
$store->sql(2, "SELECT quantadb_revoke_link_token('$id')");
$app->sql_becomes(1, q{SELECT why_not FROM quantadb_links WHERE name = 'store'}, qr/may have been revoked/, 'the view explains a revoked token');
like(login(''), qr/could not connect to the linked cluster.*may have been revoked/s, 'and so does the error of a new client');
like(($app->sql_try(1, q{SELECT quantadb_drop_link('none')}))[2], qr/42704/, 'an unknown link cannot be dropped');
my ($secret) = $token =~ /^qdblink\.\w+\.(\w+)/;
unlike($app->sql(1, 'SELECT * FROM quantadb_journal; SELECT * FROM quantadb_links'), qr/$secret/, 'no view shows the secret');

done_testing();
