# A commit that waits for a lock delays no session with the route auto, and a cancel request ends that wait.  If a
# session has to wait for a commit, statement_timeout applies, and no later request shows less than a replica has.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(message query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => 'autovacuum = off');
$c->await_routers(1);
$c->sql(1, 'CREATE TABLE t (x int); CREATE TABLE loaded (x int)');
my ($app, $holder) = map { QuantaAuto->new($c, 1) } 1 .. 2;
my $writer = QuantaSession->new($c, 1);
my $writer_pid = $writer->sql('SELECT pg_backend_pid()');

sub await_wait
{
	my ($pid, $condition, $what) = @_;
	return $c->sql_becomes(1, "SELECT $condition FROM pg_stat_activity WHERE pid = $pid", 't', $what);
}

# The definition of a view locks its table, which the commit has to empty.
$writer->sql('CREATE TEMP TABLE batch (x int) ON COMMIT DELETE ROWS; CREATE TEMP VIEW valid AS TABLE batch');
$holder->sql($_) for 'BEGIN', 'INSERT INTO t VALUES (0)', q{SELECT definition FROM pg_views WHERE viewname = 'valid'};
my $load = query('INSERT INTO batch VALUES (1); INSERT INTO loaded TABLE valid');
$writer->put($load);
await_wait($writer_pid, q{wait_event_type = 'Lock'}, 'a commit waits for a lock');
$app->sql('INSERT INTO t VALUES (1)');
$app->on_replica('later', query('TABLE t --later'));
is($app->ask('INSERT INTO t VALUES (2)'), 'C:INSERT 0 1 Z:I', 'a session writes after it has read a later commit')
  or die 'the session hangs';
$writer->cancel;
like($writer->answer, qr/E:57014 Z:I$/, 'a cancel request ends the wait for the lock') or die 'the commit hangs';

$writer->put($load);
await_wait($writer_pid, q{wait_event_type = 'Lock'}, 'the next commit waits too');
$app->sql('INSERT INTO t VALUES (3)');
$app->on_replica('again', query('TABLE t --again'));
is($holder->ask('COMMIT'), 'C:COMMIT Z:I', 'the holder of the lock commits');
is($writer->answer, 'C:INSERT 0 1 C:INSERT 0 1 Z:I', 'and then the other transaction');
is($writer->sql('SELECT (SELECT count(*) FROM loaded), (SELECT count(*) FROM batch)'),
	'1|0', 'which has emptied its table');
$writer->sql('CREATE TEMP TABLE brief (x int) ON COMMIT DROP');
is($writer->sql(q{SELECT to_regclass('brief') IS NULL}), 't', 'ON COMMIT DROP works as well');

# The backend of a commit is stopped before it learns of its quorum, so only the replicas show the row.
my $object = $app->sql(q{SELECT lo_from_bytea(0, 'a')});
my $lo_get = $app->sql(q{SELECT 'lo_get(oid)'::regprocedure::oid});
$app->sql(q{SET statement_timeout = '3s'});
$writer->sql('SET synchronous_commit = remote_apply');
for my $i (2, 3)
{
	$c->sql($i, 'SELECT pg_wal_replay_pause()');
	$c->sql_becomes($i, 'SELECT pg_get_wal_replay_pause_state()', 'paused', "n$i has paused");
}
$writer->put(query('INSERT INTO t VALUES (4)'));
await_wait($writer_pid, q{wait_event = 'SyncRep'}, 'a commit waits for the replicas');
QuantaCluster::halt($writer_pid);
$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
$c->sql_becomes($_, 'SELECT max(x) FROM t', 4, "n$_ shows the commit") for 2, 3;
like($holder->on_replica('early', query('SELECT max(x) FROM t --early')), qr/D:4 /, 'a session reads it there');

my $update = query('UPDATE t SET x = 5 WHERE x = 4');
my $call = message('F', pack('N n n N/a* n', $lo_get, 0, 1, $object, 0));
is($app->put($update, $update, $call)->answer, 'E:57014 Z:I', 'statement_timeout ends the wait for that commit')
  or die 'the session hangs';
like($app->{error}, qr/statement timeout/, 'and is named as the cause');
is($app->answer, 'E:57014 Z:I', 'the next request of the pipeline does not miss the row');
is($app->answer, 'E:57014 Z:I', 'nor does a function call read anything');

is($app->ask('ROLLBACK'), 'N C:ROLLBACK Z:I', 'a request that reads nothing succeeds after the timeout');
kill 'CONT', $writer_pid;
is($writer->answer, 'C:INSERT 0 1 Z:I', 'the commit completes');
is($app->put($update)->answer, 'C:UPDATE 1 Z:I', 'and the next request finds its row');
done_testing();
