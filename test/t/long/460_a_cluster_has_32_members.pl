# A cluster of the largest size commits, refuses another member, and fails over.  No limit of PostgreSQL is
# raised.  QUANTADB_VOTERS of the members vote.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Test::More;

my $voters = $ENV{QUANTADB_VOTERS} // 5;
my @members = 1 .. 32;

# All members share one machine, and each sends heartbeats and probes to every other.
my $c = QuantaCluster->new(n => 33, conf => "shared_buffers = 2MB\nautovacuum = off\nquantadb.heartbeat_interval = 4s\n"
	  . "quantadb.stall_timeout = 0\nquantadb.router_timeout = 5min\n");
my @initdb = (initdb => ['--wal-segsize=1']);

sub token { my ($i, $role) = @_; return $c->sql($i, "SELECT quantadb_join_token('$role')") }
sub connections { return scalar(() = $c->log_of(2) =~ /connected to node n1$/mg) }

# A member polls while another joins.  On a small machine, that would starve the TLS handshakes of the new one.
sub step_back
{
	my ($i) = @_;
	setpriority(0, $_, 10) for QuantaCluster::children_of($c->postmaster($i));
	return;
}

sub all_follow
{
	my ($primary, $rows, $name, @replicas) = @_;
	$c->wait_replayed($_, $primary, 120) for @replicas;
	is(join(' ', grep { $c->sql($_, 'SELECT array_agg(x ORDER BY x) FROM t') eq $rows } @replicas), "@replicas", $name);
	return $c->sql_becomes($primary, q{SELECT count(*) FROM quantadb_nodes WHERE state = 'replica' AND connected}, scalar @replicas,
		'and the primary lists them');
}

$c->create_first($_, @initdb) for 1, 33;
$c->init(1);
$c->sql(1, $_) for q{SELECT quantadb_set('failover_timeout', '2min')}, q{SELECT quantadb_set('lease_duration', '1min')},
  q{SELECT quantadb_set('open_timeout', '2min')}, 'CREATE TABLE t (x int)';
$c->copy_node($_, 1) for 2 .. 32;
my $connections;
for my $i (2 .. 32)
{
	my (undef, undef, $error) = $c->ask_join($i, 1, keep => 1, token => token(1, $i <= $voters ? 'voter' : 'replica'));
	die "quantadb_join on n$i: $error" if $error =~ /ERROR: +(?!57P)/;
	$c->wait_for(sub { $c->state($i) eq 'replica' }, 300, "n$i streams");
	step_back($i - 1) if $i > 6;
	$connections = connections() if $i == 10;
}
# The Raft leadership leaves the primary at three voters.  Each leader listens for failover_timeout before it gives a vote.
$c->wait_for(sub { $c->sql(1, q{SELECT count(*) FROM quantadb_nodes WHERE role = 'voter'}) == $voters }, 240, 'all learners vote');
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', int(($voters - 1) / 2), "$voters of 32 members vote");
is($c->sql(1, 'SHOW max_wal_senders'), 10, 'the first server has fewer walsenders than replicas');
my $session = QuantaSession->new($c, 32);
$session->sql('INSERT INTO t VALUES (1)');
all_follow(1, '{1}', 'a commit reaches all 31 replicas', 2 .. 32);
is(scalar @{ $c->status(32)->{nodes} }, 32, 'the last member knows all others');
is(connections(), $connections, 'members keep their connections between slow heartbeats');

$c->sql(33, 'CREATE EXTENSION quantadb; CREATE TABLE own AS SELECT 7 AS x');
for my $role (qw(voter replica))
{
	like(($c->ask_join(33, 1, token => token(1, $role)))[2], qr/ERROR: .*maximum number of members.*HINT: +A cluster can have at most 32 members/s,
		"a 33rd member is refused as a $role");
}
is($c->sql(33, 'TABLE own'), 7, 'and keeps its data');

$c->kill_all(1);
is($session->ask('INSERT INTO t VALUES (2)'), 'C:INSERT 0 1 Z:I', 'a routed session continues after a failover');
my $p = $c->await_primary;
all_follow($p, '{1,2}', 'the other 30 follow the new primary', grep { $_ != $p } 2 .. 32);
$c->start(1);
$c->wait_for(sub { $c->state(1) eq 'replica' }, 300, 'n1 streams');
$session->sql('INSERT INTO t VALUES (3)');
all_follow($p, '{1,2,3}', 'so does the old primary', grep { $_ != $p } @members);
$c->sql_becomes($p, 'SELECT count(*) FROM pg_stat_replication', 31, 'pg_stat_replication has all streams');
is((QuantaCluster::psql($c->conninfo($p) . ' replication=database', 'IDENTIFY_SYSTEM'))[0], 0, 'one walsender remains for others');
done_testing();
