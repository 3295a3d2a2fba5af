# With an external CA, a wildcard certificate, such as a web server's, does not authenticate a member, even if
# the members' names are in its domain.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $dir;
my $c = QuantaCluster->new(n => 2, conf_of => sub {
	my ($i) = @_;
	return "quantadb.node_name = 'n$i.db.test'\n" . join('', map { "quantadb.tls_${_}_file = '$dir/" . ($_ eq 'ca' ? 'ca.crt' : "n$i.$_") . "'\n" } qw(cert key ca)) });
$dir = "$c->{dir}/company";
mkdir $dir;

sub openssl { return QuantaCluster::run_ok('openssl', @_) }

# Issue a certificate with these names for node $i from the external CA.
sub issue
{
	my ($i, $common, $other) = @_;
	unlink "$dir/ext";
	QuantaCluster::append_file("$dir/ext", "subjectAltName = DNS:$other, IP:127.0.0.1\nextendedKeyUsage = serverAuth, clientAuth\n");
	openssl('req', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', "/CN=$common",
		'-keyout', "$dir/n$i.key", '-out', "$dir/csr");
	openssl('x509', '-req', '-in', "$dir/csr", '-CA', "$dir/ca.crt", '-CAkey', "$dir/ca.key", '-CAcreateserial',
		'-days', '2', '-extfile', "$dir/ext", '-out', "$dir/n$i.cert");
	QuantaCluster::run_ok('chown', '-R', 'postgres:', $dir) if $> == 0;
}

openssl('req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2',
	'-subj', '/CN=company', '-keyout', "$dir/ca.key", '-out', "$dir/ca.crt");
issue($_, "host $_", "n$_.db.test") for 1, 2;
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
pass('a certificate for the name of the member is good');

$c->stop(2);
issue(2, 'web server', '*.db.test');
$c->start(2);
$c->wait_for(sub { QuantaCluster::slurp($c->node(1)->{log}) =~ /rejected connection from node n2\.db\.test: the peer's certificate does not match its node name/ }, 30, 'n1 refuses n2');
is($c->sql(1, "SELECT connected FROM quantadb_nodes WHERE name = 'n2.db.test'"), 'f', 'one for all names of its domain is not');

$c->stop(2);
issue(2, 'host 2', 'n2.db.test');
$c->start(2);
$c->wait_for(sub { $c->state(2) eq 'replica' }, 30, 'n2 streams');
pass('with its own again it is a member');
done_testing();
