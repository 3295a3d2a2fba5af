# Learners get their votes while the only voter commits without pause, although they always lack some WAL then.
# A learner that stores no WAL gets no vote, however little it lacks.
use strict;
use warnings;
use DBD::Pg qw(:async);
use DBI;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3);
$c->create_first;
$c->init(1);
$c->join_copy(2);
$c->sql(1, 'CREATE TABLE t (x int)');
$c->copy_node(3, 1);    # This switches to a new WAL segment, which would leave n2 far behind later.
my $token = $c->sql(1, q{SELECT quantadb_join_token('voter')});
$c->sql(1, 'INSERT INTO t VALUES (0)');
$c->wait_replayed(2, 1);
my $receiver = $c->stop_idle_process(2, 'walreceiver');
$c->sql(1, 'SET synchronous_commit = local; INSERT INTO t VALUES (0)');
sleep 2;    # n2 is suspect then, but not yet reported as stuck.

my $roles = q{SELECT string_agg(role, ' ' ORDER BY name) FROM quantadb_nodes};
$c->ask_join(3, 1, token => $token);
$c->wait_for(sub { $c->state(3) eq 'replica' }, 60, 'n3 streams');
$c->wait_replayed(3, 1);
sleep 2;    # A promotion would take a few heartbeats.
is($c->sql(1, $roles), 'voter learner learner', 'n3 waits for n2');

my @writers = map { DBI->connect('dbi:Pg:' . $c->conninfo(1), '', '', { RaiseError => 1, PrintError => 0 }) } 1, 2;
$c->sql(1, 'CREATE TABLE done ()');
$_->do('DO $$ BEGIN WHILE NOT EXISTS (TABLE done) LOOP INSERT INTO t VALUES (1); COMMIT; END LOOP; END $$',
	{ pg_async => PG_ASYNC }) for @writers;
$c->sql_becomes(1, 'SELECT count(*) > 100 FROM t', 't', 'the primary is busy');
kill 'CONT', $receiver;
$c->sql_becomes(1, $roles, 'voter voter voter', 'both get their votes when n2 stores WAL again');

$c->sql(1, 'INSERT INTO done DEFAULT VALUES');
ok($_->pg_result, 'a writer has continued without an error') for @writers;
$_->disconnect for @writers;
my $rows = $c->sql(1, 'SELECT count(*) FROM t');
$c->sql_becomes($_, 'SELECT count(*) FROM t', $rows, "n$_ has all rows") for 2, 3;
done_testing();
