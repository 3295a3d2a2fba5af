# A primary steps down if it cannot accept logins, read its tables or send its WAL.  It stays if the fault is that of a
# client or of the standbys, and its successor backs off.
use strict;
use warnings;
use QuantaNet;
use QuantaBroken;
use Test::More;
use Time::HiRes qw(time);

my $net = QuantaNet->new(3);
my $c = QuantaBroken->new_cluster(n => 3, net => $net);
my $p = $c->await_eligible;
$c->sql($p, 'CREATE ROLE ordinary LOGIN; CREATE TABLE t (x text)');

# ---- faults of others, for longer than the primary would need to step down ----

my $epoch = $c->sql($p, 'SELECT epoch FROM quantadb_status()');
my $bad_login = $c->conninfo($p) . q{ user=ordinary options='-c local_preload_libraries=missing'};
like((QuantaCluster::psql($bad_login, 'SELECT 1'))[2], qr/could not access file/, 'a client makes its own login fail');
$c->signal_receivers('STOP', $p);
$c->sql($p, q{SET synchronous_commit = local; INSERT INTO t VALUES ('waits')});
$c->becomes(sub { ($c->http($p, '/primary'))[0] }, 503, 'commits stall while the receivers are stopped');
my $until = time + 4;
$c->wait_for(sub { QuantaCluster::psql($bad_login, 'SELECT 1'); time > $until }, 30, 'another stall_timeout passes');
$c->signal_receivers('CONT', $p);
$c->sql($p, q{INSERT INTO t VALUES ('acknowledged')});
is($c->sql($p, 'SELECT epoch FROM quantadb_status()'), $epoch, 'neither causes a failover');
is($c->last_reason('sick', $p), '', 'or makes the primary unhealthy');

# ---- logins ----

sub set_library
{
	my ($i, $name) = @_;
	QuantaCluster::append_file($c->node($i)->{data} . '/node.conf', "session_preload_libraries = '$name'\n");
	$c->pg_ctl($i, 'reload');
	return $c->wait_for(sub { ($c->state($i) eq '') == ($name ne '') }, 60, "n$i has reloaded");
}

my $first = $p;
set_library($first, 'plugins/missing');
my $second = $c->steps_down($first, qr/^logins fail: .*missing/, 'a primary on which logins fail steps down');
set_library($second, 'plugins/missing');
$p = $c->steps_down($second, qr/^logins fail: .*consecutive step-downs: 2/, 'and so does a successor with the same fault');
isnt($p, $first, 'the first one remembers its fault');
my $tenure = $c->sql($p, "SELECT max(time) FILTER (WHERE event = 'release') - max(time) FILTER (WHERE event = 'seat') >= '12 s'
	FROM quantadb_journal WHERE node = 'n$second'");
is($tenure, 't', 'the successor has backed off for three times stall_timeout');
unlike($c->log_of($first), qr/login probe/, 'the probes are not logged');
set_library($_, '') for $first, $second;
$p = $c->await_eligible;

# ---- storage ----

my $broken = $p;
$c->break_volume($broken, 'hang /base/');
$p = $c->steps_down($broken, qr/^storage is failing: reads in "base" do not complete/, 'a primary whose reads hang steps down');
$c->break_volume($broken);
$p = $c->await_eligible;

# ---- large packets ----

$net->drop_large_packets($p);
$c->sql($p, q{SET synchronous_commit = local; INSERT INTO t SELECT md5(g::text) FROM generate_series(1, 500) g});
$p = $c->steps_down($p, qr/^commits cannot complete/, 'a primary whose large packets are dropped steps down');
ok($c->write_ok($p), 'and commits complete again');
is($c->sql($p, q{SELECT count(*) FROM t WHERE x = 'acknowledged'}), 1, 'the acknowledged row is there');
done_testing();
