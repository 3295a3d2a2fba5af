# The second server of a cluster has no vote, but commits wait for it once it has caught up (I38).  Only the operator
# ends that.  A dissolution does not lower the number of copies either.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new(n => 5);
my $stalled = q{SELECT cause FROM quantadb_problems WHERE name = 'commits_stalled'};
my $loss = q{SELECT loss_bytes IS NOT DISTINCT FROM 0 FROM quantadb_rehearse('n2')};

# Returns the session once the primary has reported why it waits.
sub waiting_commit
{
	my ($name) = @_;
	my $session = QuantaAsyncSession->new(@{ $c->node(1) }{qw(host sql)});
	$session->put(query('INSERT INTO t VALUES (1)'));
	$c->sql_becomes(1, $stalled, qr/second copy on node n2; start that node, remove it, or set durability/,
		"$name: a problem");
	$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'}, 1,
		"$name: a commit waits");
	return $session;
}

$c->create_first;
$c->init(1);
$c->sql(1, 'CREATE TABLE t (x int)');
$c->join_copy(2);
$c->becomes(sub { $c->log_of(1) }, qr/a learner has caught up, so commits wait for it/, 'the wait begins');
like(($c->sql_try(2, q{SELECT quantadb_reclone('n2')}))[2], qr/commits need it for their second copy/,
	'a reclone is refused');
like(($c->sql_try(1, 'SELECT quantadb_dissolve(dry_run => true)'))[2], qr/commits keep waiting for one standby/,
	'a dissolution would keep the wait');

$c->sql_becomes(1, $loss, 't', 'n2 has the commits from before the wait');
$c->stop(2);
my $session = waiting_commit('n2 is down');
is($c->sql(1, $loss), 't', 'n2 has every acknowledged commit');
ok($c->stop(1), 'the waiting commit does not block a shutdown');
$c->start(1);
$c->await_primary;
$session = waiting_commit('after a restart');
$c->start(2);
ok($session->answer, 'the commit ends when n2 is back');
$c->sql_becomes(1, $stalled, '', 'and so does the problem');

$c->stop(2);
$c->sql(1, q{SELECT quantadb_set('durability', 'async')});
ok($c->write_ok(1), 'asynchronous commits do not wait');
$c->sql_becomes(1, $loss, 'f', 'and can be lost');
$c->sql(1, q{SELECT quantadb_set('durability', 'quorum')});
$session = waiting_commit('with quorum again');
is($c->sql(1, $loss), 'f', 'n2 still lacks the asynchronous commits');
$c->stop(1);
$c->start(1);
$c->await_primary;
$session = waiting_commit('after another restart');
is($c->sql(1, $loss), 'f', 'the restart does not hide that');
$c->start(2);
ok($session->answer, 'n2 catches up');
$c->sql_becomes(1, $loss, 't', 'and lacks nothing');

$c->stop(2);
$c->join_copy(5);
ok($c->write_ok(1), 'commits go on with another learner');
$c->kill_all(5);
$c->sql(1, q{SELECT quantadb_remove('n5')});
is($c->sql(1, $loss), 'f', 'n2 lacks them, although it is the only learner again');
$c->start(2);
$c->sql_becomes(1, $loss, 't', 'until it has caught up');

$c->stop(2);
$session = waiting_commit('n2 is down again');
$c->sql(1, q{SELECT quantadb_set_role('n2', 'replica')});
ok($session->answer, 'commits do not wait for a replica');
is($c->sql(1, $loss), 'f', 'which can lack them');

$c->start(2);
$c->sql_becomes(2, q{SELECT role, state FROM quantadb_nodes WHERE name = 'n2'}, 'replica|replica', 'n2 knows its role');
$c->make_voter(2);
$c->join_copy($_) for 3, 4;
$c->make_voter(4);
like(($c->sql_try(1, 'SELECT quantadb_dissolve()'))[2], qr/ERROR: .*wait for 2 standbys.*HINT: .*reduce the voters/s,
	'a dissolution that would wait for fewer standbys is refused');
done_testing();
