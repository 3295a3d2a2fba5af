# A member of release 0.5.0 cannot apply the withdrawal of a vote.  The Raft leader then says so once, and waits.
# Commits do not wait for a learner of that release, so its upgrade does not stop them.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.5.0/bin/postgres';
plan(skip_all => 'release 0.5.0 needs the history of this checkout, and a server that it supports') if !-e $old;

my $c = QuantaCluster->new(n => 2);
$c->node(1)->{postgres} = $old;
$c->create_first;
$c->init(1);
$c->stop(1);
delete $c->node(1)->{postgres};
$c->start(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'the upgraded member accepts writes');
$c->sql(1, 'CREATE TABLE t (x int)');
$c->be_patient(1);
$c->node(2)->{postgres} = $old;
$c->join_copy(2);
$c->sql_becomes(1, q{SELECT state, lag_bytes FROM quantadb_nodes WHERE name = 'n2'}, 'replica|0',
	'a learner has caught up');
$c->stop(2);
ok($c->write_ok(1), 'commits go on while it restarts');
$c->start(2);
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
$c->make_voter(2);
$c->sql(1, q{SELECT quantadb_set_role('n2', 'replica')});
$c->sql(1, 'INSERT INTO t VALUES (0)');
$c->wait_replayed(2, 1);
$c->sql_becomes(1, q{SELECT state, lag_bytes FROM quantadb_nodes WHERE name = 'n2'}, 'replica|0', 'n2 has caught up');

my $roles = q{SELECT string_agg(role, ' ' ORDER BY name) FROM quantadb_nodes};
$c->freeze(2);
$c->sql(1, 'INSERT INTO t VALUES (1)');
my $request = QuantaAsyncSession->new(@{ $c->node(1) }{qw(host sql)});
$request->put(query(q{SELECT quantadb_set_role('n2', 'voter')}));
$c->sql_becomes(1, $roles, 'voter voter', 'n2 gets its vote');
$c->becomes(sub { $c->log_of(1) }, qr/could not withdraw the vote of n2/, 'which stays');
$c->thaw(2);
$c->wait_for(sub { $c->write_ok(1) }, 30, 'commits complete');
is(scalar(() = $c->log_of(1) =~ /could not withdraw|learner again|was rejected/g), 1, 'the log says so once');
done_testing();
