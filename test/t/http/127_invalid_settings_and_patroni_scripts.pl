# An invalid value in postgresql.conf prevents startup, as it does for PostgreSQL's own parameters.  Scripts
# written for Patroni find the paths and JSON keys that they expect.
use strict;
use warnings;
use JSON::PP;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1);
$c->create_first(1);
$c->stop(1, 'fast');
my ($conf, $log) = ($c->node(1)->{data} . '/node.conf', $c->node(1)->{log});
my $good = QuantaCluster::slurp($conf);
sub write_conf { unlink $conf; QuantaCluster::append_file($conf, $good . $_[0]); $c->give_to_owner(1); return -s $log }
sub logged_since { return substr(QuantaCluster::slurp($log), $_[0]) }

for my $slip ("node_name = 'dc1/db1'", 'priority = off', "max_replica_lag = '16mb'", 'min_free_space = 1gb', "advertise_host = 'db 1'", 'http_port = 0')
{
	my ($name) = $slip =~ /^(\w+)/;
	my $at = write_conf("quantadb.$slip\n");
	ok(!$c->pg_ctl(1, '-w', '-t', '60', '-l', $log, 'start'), "it does not start with $slip");
	like(logged_since($at), qr/FATAL: .*"?quantadb\.$name"?.*CONTEXT: +line \d+ of configuration file "[^"]*node\.conf"/s, 'and names the line');
}
my $at = write_conf("quantadb.lease_duration = 2s\nquantadb.node_name = 'n1 '\n");
$c->start(1);
like(logged_since($at), qr/quantadb\.lease_duration.*\n.*SELECT quantadb_set\('lease_duration', '2s'\)/, 'a setting of the cluster is told where it is set');
is($c->sql(1, 'SHOW quantadb.node_name'), 'n1', 'a space around a name is no part of it');

$c->init(1);
sub answer { my ($code, $text) = $c->http(1, @_); return ($code, eval { decode_json($text) } || {}) }
$c->await_routers(1);
my %wanted = ('/master' => 200, '/leader' => 200, '/read-write?tag_dc=a' => 200, '/read-only' => 200, '/sync' => 503, '/synchronous' => 503,
	'/async' => 503, '/asynchronous?lag=10MB' => 503, '/standby-leader' => 503, '/patroni' => 200, '/cluster' => 200, '/liveness' => 200,
	'/readiness' => 200);
for my $path (sort keys %wanted)
{
	my @codes = map { (answer($path, @$_))[0] } [], ['-I'], [ '-X', 'OPTIONS' ];
	is("@codes", join(' ', ($wanted{$path}) x 3), "$path with GET, HEAD and OPTIONS");
}
my (undef, $node) = answer('/patroni');
is("$node->{state} $node->{role} $node->{patroni}{scope} $node->{patroni}{name}", 'running primary test n1', '/patroni says what this node is');
ok($node->{xlog}{location} > 0 && $node->{server_version} >= 150000 && abs($node->{dcs_last_seen} - time) < 60, 'and where it stands');
my (undef, $cluster) = answer('/cluster');
my $member = $cluster->{members}[0];
is("$cluster->{scope} $member->{name} $member->{role} $member->{state} $member->{port}", 'test n1 leader running ' . $c->node(1)->{sql}, '/cluster lists the members');
done_testing();
