# Liveness and readiness probes work without TLS from another host, both before and after the server
# becomes a member.  They reveal only "ok", and give no access to other paths.
use strict;
use warnings;
use QuantaNet;
use IPC::Run;
use QuantaCluster;
use Test::More;

my $net = QuantaNet->new(2);
my $c = QuantaCluster->new(n => 1, net => $net);
$c->create_first(1);
my $address = $net->host(1) . ':' . $c->node(1)->{http};

# Fetch the URLs from the second host, reusing the connection if possible.  Returns each body and status code.
sub fetch
{
	my (@urls) = @_;
	my $out = '';
	IPC::Run::run([ $net->enter(2), 'curl', '-sk', '--noproxy', '*', '-m', '30', '-w', '%{http_code}\n', @urls ], '<', \undef, '>', \$out);
	return $out;
}

my $passes = qq({"ok": true}\n200\n);
$c->becomes(sub { fetch("http://$address/liveness") }, $passes, 'a server that is not yet a member is alive');
is(fetch("http://$address/readiness"), qq({"ok": false}\n503\n), 'it is not ready, and does not reveal why');
like(fetch('-d', 'x', "http://$address/bootstrap"), qr/voters is not set.*^409$/ms, 'bootstrap requests need no TLS either');
like(fetch("http://$address/bootstrap/directory"), qr/not inspected.*^503$/ms, 'nor does the question for data');

$c->init(1);
$c->becomes(sub { fetch("http://$address/$_") }, $passes, "a member passes /$_") for 'liveness', 'readiness', 'readiness?lag=1MB';
$c->becomes(sub { fetch('-H', "Authorization: Bearer $QuantaCluster::monitor_token", "https://$address/readiness") },
	qr/"node": "n1".*^200$/ms, 'HTTPS on the same port returns the details, with a token');
is(fetch("http://$address/bootstrap/directory"), qq({"blank": false}\n200\n), 'a member is not blank');
like(fetch("http://$address/$_"), qr/loopback.*^403$/ms, "/$_ requires TLS") for qw(cluster/status node runbook liveness-and-more);
like(fetch("http://$address/liveness", "http://$address/cluster/status"), qr/\A\Q$passes\E.*loopback.*^403$/ms,
	'a probe does not exempt the next request');
done_testing();
