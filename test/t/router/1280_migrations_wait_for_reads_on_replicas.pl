# With the route auto, a command on the primary waits for a transaction on a replica, and never fails it.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nhot_standby_feedback = on");
$c->await_routers(1);
$c->sql(1, <<'SQL');
CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE other AS SELECT 2 AS x; CREATE TABLE doomed AS SELECT 3 AS x;
CREATE INDEX t_x ON t (x); CREATE TABLE parts (x int) PARTITION BY LIST (x);
CREATE TABLE jobs (x int);
SQL
my $app = QuantaAuto->new($c, 1);
my $pid = unpack('N', $app->{key});
my ($admin, $report) = map { QuantaSession->new($c, 1) } 1 .. 2;
my ($admin_pid, $report_pid) = map { $_->sql('SELECT pg_backend_pid()') } $admin, $report;
my $marks = 0;

sub begin_there
{
	my ($sql) = @_;
	$marks++;
	return $app->on_replica("m$marks", query('BEGIN'), query("$sql --m$marks"));
}

sub admin_waits_for
{
	my ($blocker, $what) = @_;
	return $c->sql_becomes(1, "SELECT $blocker = ANY (pg_blocking_pids($admin_pid))", 't', $what);
}

sub try_lock
{
	my ($table, $session) = (@_, $admin);
	my $answer = $session->ask("BEGIN; LOCK $table NOWAIT");
	$session->sql('COMMIT');
	return $answer =~ /E:(\w+)/ ? $1 : 'locked';
}

# Nothing comes between the steps, so a round normally ends before the replica would report its block.
for my $level (qw(strict session))
{
	my $s = QuantaAuto->new($c, 1, "read_consistency=$level");
	my $before = QuantaAuto->counts($c, 1)->{replica_read};
	my %rounds;
	$c->wait_for(
		sub {
			for (1 .. 5)
			{
				$s->sql($_) for 'TABLE other', 'BEGIN', 'TABLE t';
				my $during = try_lock('t');
				$s->sql('COMMIT');
				$rounds{ "$during " . try_lock('t') }++;
			}
			return QuantaAuto->counts($c, 1)->{replica_read} - $before >= 20;
		},
		90, 'replicas answer');
	is(join(',', keys %rounds), '55P03 locked',
		"at the level $level, a block holds its lock from its response to its end");
}

begin_there('TABLE parts');
$admin->put(query('CREATE TABLE part PARTITION OF parts FOR VALUES IN (1)'));
admin_waits_for($pid, 'a new partition waits for a block');
is($app->ask('TABLE parts') . $app->ask('TABLE other'), 'T C:SELECT 0 Z:TT D:2 C:SELECT 1 Z:T',
	'which goes on reading');
is(try_lock('other', $report), '55P03', 'and holds those locks too');
is($app->ask('INSERT INTO other VALUES (4)') . $app->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I', 'it can write');
is($admin->answer, 'C:CREATE TABLE Z:I', 'and then the partition is added');

my $late = QuantaAuto->new($c, 1);
$late->on_replica('late', query('TABLE t --late'));
$report->sql('BEGIN; TABLE t');
begin_there('TABLE t');
$admin->put(query('ALTER TABLE t ADD COLUMN y int'));
admin_waits_for($pid, 'a migration waits');
is($app->ask('UPDATE t SET x = 5') . $app->ask('COMMIT'), 'C:UPDATE 1 Z:TC:COMMIT Z:I', 'the block passes it');
$late->put(query('TABLE t'));
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 2, 'a later read is queued behind it');
like(begin_there('SELECT min(x) FROM other'), qr/D:2 /, 'other tables are still read on a replica');
$app->sql('COMMIT');
$admin->cancel;
is($admin->answer . $late->answer, 'E:57014 Z:IT D:5 C:SELECT 1 Z:I', 'the migration gives up');
$report->sql('COMMIT');

my $slow = 'TABLE parts UNION SELECT 1 FROM pg_sleep(0.2)';
for my $read ([ 'a block', 'BEGIN', 'TABLE parts' ], [ 'a long query', 'SELECT', $slow ])
{
	my ($what, $first, $second) = @$read;
	$report->sql('BEGIN; TABLE ONLY parts');
	$admin->put(query('ALTER TABLE parts ALTER x SET DEFAULT 1'));
	admin_waits_for($report_pid, 'a migration waits for a partitioned table');
	$late->on_replica('late', query('TABLE t --late'));
	$late->sql($first);
	$late->put(query($second));
	$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 2, "$what is queued behind it");
	$report->sql('COMMIT');
	unlike($admin->answer . $late->answer, qr/E:/, 'without the locks of the partitions, so there is no deadlock');
	$late->sql('ROLLBACK');
}

begin_there('TABLE t');
$admin->put(query('REINDEX INDEX t_x'));
admin_waits_for($pid, 'REINDEX waits for the lock on an index');
$app->sql('COMMIT');
is($admin->answer, 'C:REINDEX Z:I', 'until the block ends on its replica');

begin_there('TABLE t');
$app->put(query('COMMIT; SELECT pg_sleep(600)'));
$c->becomes(sub { try_lock('t') }, 'locked', 'a COMMIT releases its locks before the rest of its request has run');
$c->wait_for(sub { $app->cancel; QuantaProtocol::readable($app->{socket}, 1) }, 60, 'the request is canceled');
$app->answer;

# A stand-in that waited for this catalog would ignore the timeout.
$late->sql('SET statement_timeout = 500');
$late->on_replica('cold', query('TABLE other --cold'));
$report->sql('BEGIN; SELECT FROM pg_class LIMIT 1');
$admin->put(query('VACUUM FULL pg_class'));
$c->wait_for(sub { $report->sql("SELECT $report_pid = ANY (pg_blocking_pids($admin_pid))") eq 't' }, 90, 'it waits');
like($late->ask('TABLE other'), qr/Z:I$/, 'a read behind a command that waits for a catalog succeeds or times out');
$report->sql('COMMIT');
$admin->answer;

$c->sql(1, 'CREATE TABLE big (x text); ALTER TABLE big ALTER x SET STORAGE external');
$c->sql(1, q{INSERT INTO big SELECT repeat('x', 4000000)});
begin_there('SELECT count(starts_with(x || n, $$y$$)) FROM big, generate_series(1, 100) n');
is($admin->ask(q{SET lock_timeout = '60s'; REINDEX TABLE big; RESET lock_timeout}), 'C:SET C:REINDEX C:RESET Z:I',
	'a block does not keep the lock that its long query had on a TOAST index');
$app->sql('COMMIT');

$admin->sql('BEGIN; INSERT INTO jobs SELECT generate_series(1, 20000); ROLLBACK');

# The first block ends on the replica without a request.
begin_there('TABLE t');
$c->sql_becomes(1, "SELECT state FROM pg_stat_activity WHERE pid = $pid", 'idle in transaction',
	'a block shows by itself');
my $since = $c->sql(1, 'SELECT now()');
my $has_changed = "SELECT state_change > '$since' FROM pg_stat_activity WHERE pid = $pid";
$c->becomes(sub { $app->sql('TABLE t'); $c->sql(1, $has_changed) }, 't', 'and not as idle since its first query');
$app->sql($_) for 'SHOW port', 'COMMIT';
begin_there('SELECT count(*) FROM jobs');
$c->sql_becomes(1, "SELECT state FROM pg_stat_activity WHERE pid = $pid", 'idle in transaction',
	'and so does the next');
$admin->sql('VACUUM jobs');
cmp_ok($admin->sql(q{SELECT pg_relation_size('jobs')}), '>', 0, 'so VACUUM does not truncate its table');
$app->sql('COMMIT');

# The query runs until a row appears.
$c->sql(1, <<'SQL');
CREATE TABLE go (x int);
CREATE FUNCTION await_go() RETURNS int LANGUAGE plpgsql AS
	'BEGIN WHILE NOT EXISTS (TABLE go) LOOP PERFORM pg_sleep(0.02); END LOOP; RETURN 0; END';
SQL
my $long = 'SELECT x + await_go() FROM doomed';
my $find = "FROM pg_stat_activity WHERE query = '$long' AND state = 'active'";

sub start_long_query
{
	return $c->wait_for(
		sub {
			$app->on_replica('warm', query('TABLE t --warm'));
			$app->put(query($long));
			$c->wait_for(sub { $c->sql(1, "SELECT pid $find") eq $pid }, 90, 'the primary shows the query');
			return 1 if grep { $c->sql($_, "SELECT count(*) $find") } 2, 3;
			$app->cancel;
			$app->answer;
			return 0;
		},
		90, 'a replica gets the query');
}

start_long_query();
$c->sql(1, "SELECT pg_cancel_backend(pid) $find");
like($app->answer, qr/E:57014 Z:I$/, 'a query that is found in pg_stat_activity can be canceled');
$c->sql_becomes($_, "SELECT count(*) $find", 0, "it no longer runs on n$_") for $c->all;
$app->on_replica('idle', query('TABLE t --idle'));
$admin->sql("SELECT pg_cancel_backend($pid)");
$c->wait_for(sub { QuantaCluster::slurp("/proc/$pid/status") =~ /^State:\s+S.*^ShdPnd:\s+0+$/ms }, 60,
	'the backend has handled the signal');
is($app->ask('SELECT pg_sleep(0.3)'), 'T D: C:SELECT 1 Z:I', 'a signal to an idle session misses its next query');

start_long_query();
$report->put(query('CREATE INDEX CONCURRENTLY ON other (x)'));
$c->sql_becomes(1, 'SELECT phase FROM pg_stat_progress_create_index', 'waiting for old snapshots',
	'an index waits for the snapshot of a single query');
$admin->put(query('DROP TABLE doomed'));
admin_waits_for($pid, 'and DROP TABLE for its lock');
$c->sql(1, 'INSERT INTO go VALUES (1)');
is($app->answer . $admin->answer . $report->answer, 'T D:3 C:SELECT 1 Z:IC:DROP TABLE Z:IC:CREATE INDEX Z:I',
	'all three succeed');
done_testing();
