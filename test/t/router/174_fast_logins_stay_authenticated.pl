# After its first link, a router logs in with a pass instead of certificates.  A pass is worth no more than
# the certificate that it was issued for.  Clients of protocol 3.2 get long cancel keys.
use strict;
use warnings;
use IO::Socket::INET;
use IPC::Run;
use QuantaCluster;
use QuantaProtocol qw(read_bytes);
use QuantaSession qw(message query);
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaCluster->new(n => 3, quick => 1);
my $server = $c->node(1);
$c->create_first(1);
$c->init(1);
$c->be_patient(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$c->await_routers;

# A link that uses a pass has no peer certificate, so its cipher is the only visible difference.
my $PASS_CIPHER = 'TLS_AES_128_GCM_SHA256';
sub cipher { my ($i) = @_; return QuantaSession->new($c, $i)->sql("SELECT coalesce(cipher, 'none') FROM pg_stat_ssl WHERE pid = pg_backend_pid()") }

cipher(2);
is(cipher(2), $PASS_CIPHER, 'the second link uses a pass, and is encrypted');
is(cipher(1) . ' ' . cipher(1), 'none none', "links of the primary's own router are not encrypted");

# ---- An eavesdropper, who knows the labels of passes but not their secrets ----

sub take { my ($socket, $n) = @_; return read_bytes($socket, $n, time + 60) }

sub greeted
{
	my $socket = IO::Socket::INET->new(PeerAddr => $server->{host}, PeerPort => $server->{sql}) or die "connect: $!";
	print $socket message('', pack('n n', 3, 0) . "_pq_.quantadb_router_1\0on\0\0");
	take($socket, 1) eq 'q' or die 'no greeting';
	return $socket;
}

# Returns the bytes with which the router of node $i presents its pass, as an eavesdropper sees them.
sub overhear
{
	my ($i) = @_;
	cipher($i) for 1, 2;
	my $trace = "$c->{dir}/trace";
	my $tracer = IPC::Run::start([ qw(strace -xx -s 2000 -e), 'trace=sendto,write', '-o', $trace, '-p', $c->sql($i, 'SELECT pid FROM quantadb_router') ], '2>', \my $said);
	$tracer->pump until ($said // '') =~ /attached/;
	cipher($i);
	$tracer->signal('TERM');
	$tracer->finish;
	my @sent = map { pack('H*', s/\\x//gr) } QuantaCluster::slurp($trace) =~ /"(.*?)"/g;
	my ($opening) = grep { /^[kl]/ && length > 512 } @sent;
	my ($after) = grep { $sent[ $_ - 1 ] eq $opening } 1 .. $#sent;
	return ($opening, $sent[$after]);
}

sub is_rejected
{
	my ($bytes, $reason, $name) = @_;
	my $offset = length QuantaCluster::slurp($server->{log});
	my $socket = greeted();
	print $socket $bytes;
	$c->wait_for(sub { substr(QuantaCluster::slurp($server->{log}), $offset) =~ /rejected connection from a router: $reason/ }, 30, $name);
	return is(take($socket, 100), undef, $name);
}

sub is_outdated
{
	my ($opening) = @_;
	my $socket = greeted();
	print $socket $opening;
	return !defined take($socket, 1);
}

my ($local, $proof, $remote, $client_hello);
SKIP:
{
	skip('strace is not installed', 5) unless -x '/usr/bin/strace';
	($local, $proof) = overhear(1);
	($remote, $client_hello) = overhear(2);
	is(substr($local, 0, 1) . substr($remote, 0, 1), 'lk', 'both routers present passes');
	is_rejected($local . $proof, 'the router does not know the secret', 'a recorded login cannot be repeated');
	is_rejected('l' . substr($remote, 1) . 'n' x 16, 'the router of another node requested an unencrypted', "another node's pass requires TLS");
	is_rejected(substr($remote, 0, -1) . "\1" . $client_hello, 'binder does not verify', 'a modified label has a different secret');
	ok(!is_outdated($local), 'the pass is current');
}

$c->sql(1, 'SELECT quantadb_rotate_certificates()');
$c->wait_for(sub { (() = $c->sql(1, q{SELECT reason FROM quantadb_journal WHERE event = 'certificate'}) =~ /no longer accepted/g) == 3 },
	90, 'three nodes have new keys');
ok(is_outdated($local) && is_outdated($remote . $client_hello), 'a key rotation invalidates passes') if defined $local;
$c->becomes(sub { cipher(2) }, $PASS_CIPHER, 'the router gets a new pass');

# The router does not know that the server has discarded its pass.
QuantaCluster::append_file("$server->{data}/quantadb/pgsql_tmp_keys/node.pem", "\n");
like(cipher(2), qr/^(?!$PASS_CIPHER)TLS/, 'after an outdated pass, the same login continues with certificates');

# ---- Protocol 3.2 ----

sub login
{
	my ($minor) = @_;
	my $session = QuantaSession->dial($c, 2)->put(message('', pack('n n', 3, $minor) . "user\0postgres\0\0"));
	return ($session, $session->answer . ' ' . length($session->{key}));
}

is(join(', ', map { (login($_))[1] } 0, 1, 2, 9999), 'R K Z:I 8, v R K Z:I 8, R K Z:I 36, v R K Z:I 36', 'protocol versions are negotiated');
my ($long) = login(2);
my $key = $long->{key};
$c->sql(3, 'SELECT quantadb_promote()');
$long->sql('SELECT 1');
$long->put(query('SELECT pg_sleep(600)'));
my $sleeping = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
$c->becomes(sub { $c->sql(3, $sleeping) }, 1, 'the session has moved');
for my $wrong (substr($key, 0, 8), $key ^ ("\0" x 35 . "\1"))
{
	local $long->{key} = $wrong;
	$long->cancel;
}
is($c->sql(3, $sleeping), 1, 'neither a prefix of a long key nor a wrong one cancels the query');
$long->cancel;
is($long->answer, 'T E:57014 Z:I', 'the whole key does');

# ---- A removed member ----

# The server is stopped while its node is removed, so its router keeps its pass and the old member list.
$c->wait_complete;
cipher(2);
is(cipher(2), $PASS_CIPHER, 'the router has a pass for the new primary');
my $log = $c->node(3)->{log};
$c->freeze(2);
$c->sql(3, q{SELECT quantadb_remove('n2')});
my $refused = QuantaSession->dial($c, 2)->put(message('', pack('n n', 3, 0) . "user\0postgres\0\0"));
$c->wait_for(sub { QuantaCluster::slurp($log) =~ /rejected connection from a router: its node is not a member/ }, 30, 'the refusal');
pass("a removed member's pass is refused");
$c->kill_all(2);

# ---- An external CA ----

my $files = "$c->{dir}/external";
my @new_key = qw(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes);
mkdir $files or die "mkdir: $!";
QuantaCluster::run_ok(qw(openssl req -x509 -days 2 -subj /CN=external), @new_key, '-keyout', "$files/ca.key", '-out', "$files/ca.crt");
for my $name (qw(n1 n2))
{
	QuantaCluster::run_ok(qw(openssl req -x509 -days 2), '-subj', "/CN=$name", @new_key, '-CA', "$files/ca.crt", '-CAkey', "$files/ca.key",
		map({ ('-addext', $_) } 'basicConstraints = CA:FALSE', "subjectAltName = DNS:$name, IP:127.0.0.1", 'extendedKeyUsage = serverAuth, clientAuth'),
		'-keyout', "$files/$name.key", '-out', "$files/$name.crt");
}
QuantaCluster::run_ok('chown', '-R', 'postgres:', $files) if $> == 0;
$c->kill_all($_) for 1, 3;
$c = QuantaCluster->new(n => 2, conf_of => sub {
	my ($i) = @_;
	return "quantadb.tls_ca_file = '$files/ca.crt'\nquantadb.tls_cert_file = '$files/n$i.crt'\nquantadb.tls_key_file = '$files/n$i.key'\n" });
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
$c->await_routers;
is(cipher(2), $PASS_CIPHER, 'a certificate of an external CA is exchanged for a pass');
is(cipher(1), 'none', "and the primary's own router needs no encryption");
QuantaCluster::append_file("$files/ca.crt", "\n");
like(cipher(2), qr/^(?!$PASS_CIPHER)TLS/, 'a change of the CA file invalidates the pass');
is(cipher(2), $PASS_CIPHER, 'and that login gets a new one');

done_testing();
