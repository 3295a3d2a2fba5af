# Passwords, certificates and pg_hba.conf apply through the router as they do on PostgreSQL's port, using
# the client's real address.  Sessions survive a broken link and an unreachable primary.
use strict;
use warnings;
use QuantaNet;
use DBI;
use Digest::MD5 qw(md5_hex);
use IPC::Run;
use QuantaCluster;
use QuantaProtocol qw(read_bytes);
use QuantaSession qw(message query);
use Test::More;

my $net = QuantaNet->new(3);
my $c = QuantaCluster->new_cluster(n => 3, net => $net, conf => "quantadb.router_timeout = 2min\nlog_connections = on");
my $dir = $c->{dir};
my $me = $net->host(254);
for my $name (qw(ca n1 n2 n3 carol))
{
	QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj), "/CN=$name",
		'-keyout', "$dir/$name.key", '-out', "$dir/$name.crt", $name eq 'ca' ? () : ('-CA', "$dir/ca.crt", '-CAkey', "$dir/ca.key"));
}
QuantaCluster::run_ok('chown', 'postgres:', glob("$dir/n?.key $dir/*.crt"));
$c->sql(1, q{CREATE TABLE t (x int); CREATE USER alice PASSWORD 'a'; CREATE USER dave PASSWORD 'd'; CREATE USER carol;
	CREATE USER near; CREATE USER erin; CREATE USER frank; SET password_encryption = md5; CREATE USER bob PASSWORD 'b';
	CREATE USER grace PASSWORD 'g'});
for my $i ($c->all)
{
	my $data = $c->node($i)->{data};
	truncate("$data/pg_hba.conf", 0) or die "pg_hba.conf: $!";
	QuantaCluster::append_file("$data/pg_hba.conf", "host all postgres $me/32 trust\nhostssl all alice,dave $me/32 scram-sha-256\n"
		  . "hostnossl all bob,dave,grace $me/32 md5\nhostssl all carol,near,frank $me/32 cert\nhost all near 127.0.0.1/32 trust\n"
		  . ($i == 1 ? "host all erin $me/32 trust\n" : ''));
	QuantaCluster::append_file("$data/node.conf", "ssl = on\nssl_ca_file = '$dir/ca.crt'\nssl_cert_file = '$dir/n$i.crt'\n"
		  . "ssl_key_file = '$dir/n$i.key'\nlisten_addresses = '*'\n");
	$c->sql($i, 'SELECT pg_reload_conf()');
}
$c->stop(3);
$c->start(3);
$c->wait_complete;

# The earlier router serves until it closes the port, and only then can the new one listen on all addresses.
my $on_all_addresses = sprintf ' 00000000:%04X ', $c->node(3)->{router};
$c->wait_for(sub { QuantaCluster::slurp('/proc/' . $c->postmaster(3) . '/net/tcp') =~ /$on_all_addresses/ },
	30, 'the new router of n3 listens');
$c->await_routers;

sub login
{
	my ($options, $i) = @_;
	my (undef, $out, $err) = QuantaCluster::psql($c->conninfo_routed($i // 3) . " $options", 'SELECT current_user, inet_client_addr()');
	return $out || $err;
}

my $alice = "user=alice password=a channel_binding=require sslmode=verify-ca sslrootcert=$dir/ca.crt";
my $carol = "user=carol sslmode=require sslcert=$dir/carol.crt sslkey=$dir/carol.key";
is(login($alice), "alice|$me", 'SCRAM, bound to the certificate of the member');
$c->becomes(sub { login($alice, 2) }, "alice|$me", 'also where a reload has brought TLS');
like(login("$alice password=x"), qr/password authentication failed/, 'a wrong password');
like(login('user=alice password=a sslmode=disable'), qr/no pg_hba.conf entry for host "\Q$me\E".*no encryption/, 'hostssl means the client');
is(login('user=bob password=b sslmode=disable'), "bob|$me", 'md5, hostnossl');
like(login('user=bob password=b sslmode=require'), qr/no pg_hba.conf entry/, 'and not with TLS');
is(login($carol), "carol|$me", 'a certificate');
like(login("$carol user=near"), qr/certificate authentication failed/, "another user's");
like(login('user=carol sslmode=require'), qr/requires a valid client certificate/, 'none');
QuantaCluster::append_file("$dir/ca.cnf", "[ca]\ndefault_ca = ca\ndatabase = $dir/index\ndefault_md = sha256\ndefault_crl_days = 1\n");
QuantaCluster::append_file("$dir/index", '');
QuantaCluster::run_ok(qw(openssl ca -config), "$dir/ca.cnf", '-cert', "$dir/ca.crt", '-keyfile', "$dir/ca.key", @$_)
  for [ '-revoke', "$dir/carol.crt" ], [ '-gencrl', '-out', "$dir/crl" ];
chmod 0644, "$dir/crl";
$c->sql(2, "ALTER SYSTEM SET ssl_crl_file = '$dir/crl'; ALTER SYSTEM SET ssl_min_protocol_version = 'TLSv1.3'; SELECT pg_reload_conf()");
$c->becomes(sub { login($carol, 2) }, qr/certificate revoked/, 'one that the member has revoked');

# The router of n3 trusts a second CA, which the primary does not.  frank has an intermediate CA.
for my $pair ([qw(other)], [qw(mallory other carol)], [qw(middle ca)], [qw(frank middle)])
{
	my ($name, $issuer, $subject) = @$pair;
	QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj), '/CN=' . ($subject // $name),
		'-keyout', "$dir/$name.key", '-out', "$dir/$name.crt", $issuer ? ('-CA', "$dir/$issuer.crt", '-CAkey', "$dir/$issuer.key") : ());
}
QuantaCluster::append_file("$dir/both.crt", QuantaCluster::slurp("$dir/$_.crt")) for qw(ca other);
QuantaCluster::append_file("$dir/frank.crt", QuantaCluster::slurp("$dir/middle.crt"));
chmod 0644, "$dir/both.crt";
$c->sql(3, "ALTER SYSTEM SET ssl_ca_file = '$dir/both.crt'; SELECT pg_reload_conf()");
$c->becomes(sub { login("$carol sslcert=$dir/mallory.crt sslkey=$dir/mallory.key") }, qr/node "n1" does not accept the client certificate/,
	'one that only the router trusts');
is(login("user=frank sslmode=require sslcert=$dir/frank.crt sslkey=$dir/frank.key"), "frank|$me", 'one with its chain');
for my $protocol ([ [], '' ], [ [qw(-alpn postgresql)], 'in' ])
{
	my $packet = message('', pack('n n', 3, 0) . "user\0postgres\0application_name\0direct_tls\0\0") . message('X', '');
	IPC::Run::run([ qw(openssl s_client -quiet -connect), join(':', @{ $c->node(3) }{qw(host router)}), @{ $protocol->[0] } ],
		'<', \$packet, '>', \my $out, '2>', \my $err);
	like($out, $protocol->[1] ? qr/direct_tls/ : qr/requires the ALPN/, 'direct TLS ' . ($protocol->[1] ? 'with' : 'without') . ' ALPN');
}
like(QuantaCluster::slurp($c->node(1)->{log}), qr/connection authorized: .*application_name=direct_tls/, 'the log has the application name');
like(login("$alice ssl_max_protocol_version=TLSv1.2", 2), qr/protocol version/, 'a version of TLS that it has ruled out');
like(login('dbname=nowhere'), qr/database "nowhere" does not exist/, "the server's errors arrive");
like(login('replication=database'), qr/does not accept replication connections/, 'replication is sent elsewhere');
ok(!eval { QuantaCluster::run_ok($net->enter(3), "$ENV{PG_BINDIR}/psql", '-Xc', '', $c->conninfo_routed(3) . ' host=127.0.0.1 user=near'); 1 },
	"the primary's trust in its own machine is not for users of another");
like($@, qr/no pg_hba.conf entry for host "\Q${\ $net->host(3)}\E"/, 'they have the address of that machine');

my $npgsql = QuantaSession->dial($c, 3);
$npgsql->put(message('', pack('n n', 3, 0) . "user\0dave\0\0"))->answer('R');
is($npgsql->put(message('p', pack('Z* N/a*', 'SCRAM-SHA-256', 'y,,n=,r=nonce')))->answer('R'), 'R',
	'a client without TLS may say that it could bind the channel');
is(login('user=dave password=d sslmode=disable'), "dave|$me", 'SCRAM without TLS');

# The password of grace expires between the challenge and the response, so her ticket is that of a role without a password.
my $expiry = $c->sql(1, q{SELECT now() + '5 s'});
$c->sql(1, "ALTER USER grace VALID UNTIL '$expiry'");
my $grace = QuantaSession->dial($c, 3)->put(message('', pack('n n', 3, 0) . "user\0grace\0database\0postgres\0\0"));
my $salt = substr(read_bytes($grace->{socket}, 13, time + 60), 9);

my $startup = pack('n n', 3, 0) . "user\0postgres\0\0";
my %no_packet = (HTTP => "GET / HTTP/1.1\r\n\r\n", 'no length' => "\0\0\0\0", Terminate => message('X', ''));
is(QuantaSession->dial($c, 3)->put($no_packet{$_})->answer, 'closed', "no message: $_") for sort keys %no_packet;
my %bad = (
	'no end' => message('', substr($startup, 0, -3)),
	'bytes before TLS' => message('', pack('n n', 1234, 5679)) . message('', $startup));
is(QuantaSession->dial($c, 3)->put($bad{$_})->answer, 'FATAL:08P01 closed', "refused: $_") for sort keys %bad;
is(QuantaSession->new($c, 3)->put(message('q', "\2"))->answer, 'FATAL:08P01 closed', 'a client sends no notes');
is(QuantaSession->new($c, 3)->put('Q' . pack('N', 0x7fff_0000) . 'a')->answer, 'FATAL:08P01 closed', 'nor more than the server takes');
is(QuantaSession->dial($c, 3)->put(message('', pack('n n', 3, 2) . "user\0postgres\0_pq_.quantadb_router_1\0on\0\0"))->answer,
	'v R K Z:I', 'and no options of the protocol');
{
	local $c->node(1)->{router} = $c->node(1)->{sql};
	my $stranger = QuantaSession->dial($c, 1)->put(message('', pack('n n', 3, 0) . "_pq_.quantadb_router_1\0on\0\0"));
	sysread($stranger->{socket}, my $greeting, 1);
	is($greeting . $stranger->put(message('q', "\1" x 500))->answer, 'qclosed', 'without TLS nobody is a router');
}

$c->sql_becomes(1, "SELECT now() > '$expiry'", 't', 'a password expires during a login');
is($grace->put(message('p', 'md5' . md5_hex(md5_hex('ggrace') . $salt) . "\0"))->answer, 'R K Z:I', 'the login succeeds');

# Only the router's end of the link breaks, while its backend is still about to commit.
my ($s, $blocker) = map { QuantaSession->new($c, $_) } 3, 2;
my $blocked = q{SELECT string_agg(pid::text, ' ') FROM pg_locks WHERE NOT granted};
my $first = $s->sql('SELECT pg_backend_pid()');
$blocker->sql('BEGIN; LOCK t');
$s->put(QuantaSession::parse('', 'INSERT INTO t VALUES (1)'), QuantaSession::execute(''));
$c->sql_becomes(1, $blocked, $first, 'an insert waits');
$net->refuse(3, 1, $c->node(1)->{sql});
$s->put(QuantaSession::sync());
$c->sql_becomes(3, 'SELECT waiting FROM quantadb_router', 1, 'its link is reset');
$net->heal;
$c->sql_becomes(1, $blocked, qr/^(?!$first$)\d+$/, 'its backend is ended before it is sent again');
$blocker->sql('COMMIT');
is($s->answer, '1 2 C:INSERT 0 1 Z:I', 'the client notices nothing');

my %client = map { /user=(\w+)/ => DBI->connect('dbi:Pg:' . $c->conninfo_routed(3) . " $_", '', '', { PrintError => 0, PrintWarn => 0 }) }
  $alice, $carol, 'user=dave password=d', 'user=erin';
$c->sql(1, q{ALTER USER dave PASSWORD 'new'});

# Edits that have not been reloaded have no effect: neither the rule for erin, nor the error.
$c->sql(2, 'ALTER SYSTEM RESET ssl_crl_file; SELECT pg_reload_conf()');
$c->becomes(sub { login($carol, 2) }, "carol|$me", 'no member revokes the certificate any more');
QuantaCluster::append_file($c->node($_)->{data} . '/pg_hba.conf', "host all erin $me/32 trust\nhost all other all scram\n") for 2, 3;
$net->unplug(1);
is($s->ask('INSERT INTO t VALUES (2)'), 'C:INSERT 0 1 Z:I', 'nor that the primary falls silent');
is($s->sql('SELECT count(*), sum(x) FROM t'), '2|3', 'each row is there once');
is($client{$_}->selectrow_array('SELECT current_user'), $_, "$_ is not asked again") for qw(alice carol);
ok(!$client{$_}->do('SELECT'), "the session of $_ ends") for qw(dave erin);
is($grace->answer, 'FATAL:28000 closed', 'a ticket for a role without a valid password is refused');
like(QuantaCluster::slurp($c->node(3)->{log}), $_, 'and the log says why') for qr/password has changed/, qr/no pg_hba.conf entry .* user "erin"/;

$net->plug(1);
$c->wait_complete;
my $locker = QuantaSession->new($c, 1);
$locker->sql('SELECT pg_advisory_lock(1)');
$net->isolate(1);
is($locker->answer, 'FATAL:08006 closed', 'a member that is cut off lets nobody believe that he holds a lock');
my $newcomer = sub { return join('', (QuantaCluster::psql($c->conninfo_routed(@_), 'SELECT 1'))[ 1, 2 ]) };
$c->becomes(sub { $newcomer->(1) }, qr/timed out waiting for an available server/, 'it sends newcomers away');
is($newcomer->(1, 3), '1', 'and libpq goes on to the next host');
done_testing();
