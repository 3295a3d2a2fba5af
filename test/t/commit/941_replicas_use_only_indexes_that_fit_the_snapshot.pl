# A read on a replica finds every row of its snapshot while the primary creates, rebuilds or drops an index.  The
# expected rows are those that the primary showed when the snapshot was taken.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "autovacuum = off\nmax_standby_streaming_delay = -1\nwal_receiver_status_interval = 1s");
$c->await_routers(1);

sub direct
{
	my ($i, $level) = @_;
	return QuantaAsyncSession->new(@{ $c->node($i) }{qw(host sql)}, database => 'postgres',
		'quantadb.read_consistency' => $level // 'eventual');
}

my $primary = direct(1);
my %control = map { $_ => direct($_) } 2, 3;
$primary->sql(<<'SQL');
CREATE FUNCTION pause() RETURNS int LANGUAGE plpgsql AS
	'BEGIN WHILE NOT EXISTS (TABLE go) LOOP PERFORM pg_sleep(0.02); END LOOP; RETURN 0; END';
CREATE FUNCTION balance(wanted int) RETURNS int STABLE LANGUAGE plpgsql AS
	'BEGIN RETURN (SELECT balance FROM t WHERE id = wanted); END';
CREATE FUNCTION report() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pause(); RETURN balance(7); END';
CREATE TABLE go ();
SQL

# Replay can be waiting to drop an index, or to prune the catalog after a command.
sub await_replay
{
	my $lsn = $primary->sql('SELECT pg_current_wal_flush_lsn()');
	my $done = "SELECT pg_last_wal_replay_lsn() >= '$lsn' OR wait_event IN ('relation', 'RecoveryConflictSnapshot')"
	  . q{ FROM pg_stat_activity WHERE backend_type = 'startup'};
	$c->wait_for(sub { $control{$_}->sql($done) eq 't' }, 90, "n$_ has replayed") for 2, 3;
	return;
}

sub run
{
	my (@commands) = @_;
	$primary->sql($_) for @commands;
	return await_replay();
}

sub make_table
{
	my ($method, @more) = @_;
	return run('DROP TABLE IF EXISTS t', 'TRUNCATE go',
		"CREATE TABLE t USING $method AS SELECT g AS id, 100 AS balance FROM generate_series(1, 3000) g",
		@more, 'ANALYZE t');
}

my $index = 'CREATE UNIQUE INDEX i ON t (id)';
my $concurrently = 'CREATE UNIQUE INDEX CONCURRENTLY i ON t (id)';
my $lookup = 'SELECT balance FROM t WHERE id = 7';
my $delete = 'DELETE FROM t WHERE id = 7';

# ---- an index that is newer than the snapshot of a block ----

sub read_after
{
	my ($method, $level, $command, @before) = @_;
	my $case = "$command, $method, $level";
	make_table($method, @before);
	my $s = direct(2, $level);
	$s->sql("PREPARE p AS $lookup; EXECUTE p; SELECT balance(7)");
	$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
	run($delete, $command);
	is($s->sql($lookup), 100, "$case: a query finds the row");
	is($s->sql('EXECUTE p'), 100, 'so does a prepared statement');
	is($s->sql('SELECT balance(7)'), 100, 'and a function');
	is($s->sql('SELECT min(id) FROM t WHERE id > 6'), 7, 'and an aggregate');
	$s->sql('DECLARE c CURSOR FOR SELECT id FROM t WHERE id BETWEEN 6 AND 8 ORDER BY id; FETCH ALL c');
	is(scalar($s->ask('FETCH BACKWARD ALL c')), 'T D:8 D:7 D:6 C:FETCH 3 Z:T', 'and a cursor, also backward');
	$s->sql('COMMIT');
	return like($s->ask('EXPLAIN EXECUTE p'), qr/Index Scan using i /, 'the next snapshot uses the index');
}

read_after('heap', 'eventual', $index);
read_after('quantadb', 'eventual', 'REINDEX TABLE t', $index);

# ---- a cached plan that waits for a plain REINDEX ----

make_table('heap', $index);
my ($s, $fresh) = map { direct(2) } 1 .. 2;
my $scans = q{SELECT pg_stat_get_xact_numscans('t'::regclass)};
$_->put(parse('p', $lookup), execute('p'), sync())->answer for $s, $fresh;
$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
$fresh->sql('BEGIN');
my $scans_before = $fresh->sql($scans);
run($delete, 'BEGIN', 'REINDEX TABLE t');
$c->sql(1, 'INSERT INTO go DEFAULT VALUES');    # flushes the record of the lock
await_replay();
$_->put(execute('p'), sync()) for $s, $fresh;
$c->wait_for(sub { $control{2}->sql('SELECT count(*) FROM pg_locks WHERE NOT granted') == 2 }, 90, 'both wait');
$primary->sql('COMMIT');
is($s->answer, '2 D:100 C:SELECT 1 Z:T', 'a plan that has waited for REINDEX finds the row of its old snapshot');
is($fresh->answer, '2 C:SELECT 0 Z:T', 'at READ COMMITTED it is gone');
is($fresh->sql($scans), $scans_before, 'and the table is not scanned');
$_->sql('COMMIT') for $s, $fresh;

# ---- concurrent builds leave out a deleted row even if the replica holds back its removal ----

# The primary shows only the oldest feedback, which the open block makes that of n2.
$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
run('SELECT pg_current_xact_id()', 'INSERT INTO go DEFAULT VALUES');
for my $i (3, 2)
{
	$control{$i}->sql($_) for 'ALTER SYSTEM SET hot_standby_feedback = on', 'SELECT pg_reload_conf()';
	$c->sql_becomes(1, 'SELECT application_name FROM pg_stat_replication WHERE backend_xmin IS NOT NULL',
		"n$i", "the primary has feedback from n$i");
}
$s->sql('COMMIT');
read_after('heap', 'eventual', $concurrently);
read_after('quantadb', 'strict', $concurrently);
read_after('heap', 'session', 'REINDEX TABLE CONCURRENTLY t', $index);
read_after('quantadb', 'eventual', 'REINDEX TABLE CONCURRENTLY t', $index);

# ---- what else a plan takes from an index ----

make_table('heap', 'INSERT INTO t VALUES (7, 200)', 'CREATE INDEX old ON t (balance)');
$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
my $snapshot = $s->sql('SELECT pg_export_snapshot()');
run('DELETE FROM t WHERE balance = 200', $concurrently);
is($s->sql('SELECT count(*) FROM (VALUES (7)) v (id) LEFT JOIN t USING (id)'), 2, 'a new unique index removes no join');
like($s->ask('EXPLAIN SELECT id FROM t WHERE balance = 200'), qr/ using old /, 'an older index stays in use');

my $importer = direct(2);
my $count = 'SELECT count(*) FROM t WHERE id = 7';
$importer->sql("PREPARE p AS $count; EXECUTE p");
$importer->sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '$snapshot'");
is($importer->sql('EXECUTE p'), 2, 'a plan is checked against an imported snapshot that is older than the plan');
$importer->sql(q{SELECT set_config(name, 'on', true) FROM pg_settings
	WHERE name IN ('force_parallel_mode', 'debug_parallel_query')});
$primary->sql(qq{CREATE FUNCTION twins() RETURNS int STABLE PARALLEL SAFE LANGUAGE plpgsql
	AS 'BEGIN RETURN ($count); END'});
await_replay();
is($importer->sql('SELECT twins()'), 2, 'a function in a parallel worker finds both rows');
$_->sql('COMMIT') for $s, $importer;

my $open = direct(1);
$open->sql('BEGIN; SELECT pg_current_xact_id()');
run('REINDEX TABLE CONCURRENTLY t');
like($s->ask("EXPLAIN $lookup"), qr/ using i /, 'an open transaction of the primary keeps no index from being used');
$open->sql('COMMIT');

# ---- a function with the snapshot of its caller ----

# With the route auto, these commands wait for the request instead.
sub sleep_on_replica
{
	my ($request) = @_;
	my $sleeps = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};
	my $session = QuantaSession->new($c, 1, options => '-c quantadb.route=replica')->put(query($request));
	$c->wait_for(sub { grep { $c->sql($_, $sleeps) } 2, 3 }, 90, 'the request sleeps on a replica');
	return $session;
}

make_table('heap', $index);
my $reporter = sleep_on_replica('SELECT report()');
run($delete, 'REINDEX TABLE CONCURRENTLY t', 'INSERT INTO go DEFAULT VALUES');
is($reporter->answer, 'T D:100 C:SELECT 1 Z:I', 'a stable function finds the row');

# The query of a function must not take a newer snapshot to use the new index.  The second case runs within the
# start of its caller, which prunes partitions, and it rolls back a subtransaction.
$primary->sql(<<'SQL');
CREATE FUNCTION looped() RETURNS int STABLE LANGUAGE plpgsql AS
	'DECLARE r record; BEGIN FOR r IN SELECT balance FROM t WHERE id = 7 LOOP RETURN r.balance; END LOOP; RETURN 0; END';
CREATE FUNCTION late_report() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pause(); RETURN looped(); END';
CREATE FUNCTION tenant() RETURNS int STABLE LANGUAGE plpgsql AS
	'DECLARE found int; BEGIN PERFORM pause(); SELECT balance INTO STRICT found FROM t WHERE id = 0; RETURN found;
	EXCEPTION WHEN no_data_found THEN RETURN 1; END';
CREATE TABLE parts (id int) PARTITION BY LIST (id);
CREATE TABLE part1 PARTITION OF parts FOR VALUES IN (1);
CREATE TABLE part2 PARTITION OF parts FOR VALUES IN (2);
INSERT INTO parts VALUES (1), (2);
SQL
for my $case ([ 'SELECT late_report()', 100, 'a loop' ], [ 'SELECT id FROM parts WHERE id = tenant()', 1, 'pruning' ])
{
	my ($request, $expected, $where) = @$case;
	make_table('heap', 'INSERT INTO go DEFAULT VALUES');
	my $reader = direct(2);
	$reader->put(parse('p', $request), execute('p'), sync())->answer;
	run('DELETE FROM go');
	$reader->put(execute('p'), sync());
	$c->sql_becomes(2, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}, 1, 'the function sleeps');
	run($delete, 'INSERT INTO t VALUES (0, 2)', $concurrently, 'INSERT INTO go DEFAULT VALUES');
	is($reader->answer, "2 D:$expected C:SELECT 1 Z:I", "a stable function keeps the snapshot of its caller in $where");
}

# ---- an index that is no longer maintained ----

# A transaction of the primary holds DROP INDEX back between two phases, and inserts a row that the index never gets.
sub insert_beside_dead_index
{
	my ($first, $second, $dropper) = map { direct(1) } 1 .. 3;
	$first->sql('BEGIN; LOCK t IN ACCESS SHARE MODE');
	$dropper->put(query('DROP INDEX CONCURRENTLY i'));
	$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, 'DROP INDEX waits');
	$second->sql('BEGIN; LOCK t IN ACCESS SHARE MODE');
	$first->sql('COMMIT');
	$c->sql_becomes(1, q{SELECT indislive FROM pg_index WHERE indexrelid = 'i'::regclass}, 'f', 'the index is dead');
	run('INSERT INTO t VALUES (0, 55)', 'INSERT INTO go DEFAULT VALUES');
	return sub { $second->sql('COMMIT'); $dropper->answer };
}

# Before version 18, a function in SQL keeps its plans until its caller ends.
$primary->sql(<<'SQL');
CREATE FUNCTION latest(int) RETURNS int LANGUAGE sql AS 'SELECT balance FROM t WHERE id = $1';
SQL
my $twice = 'SELECT sum(latest(CASE g WHEN 1 THEN 1 ELSE pause() END)) FROM generate_series(1, 2) g';
for my $method (qw(heap quantadb))
{
	make_table($method, $index);
	my $zero = 'SELECT balance FROM t WHERE id = 0';
	my ($block, $prepared) = map { direct(2) } 1 .. 2;
	$block->sql("BEGIN; $zero");
	$prepared->sql("PREPARE p AS $zero; BEGIN; EXECUTE p");
	my $routed = sleep_on_replica($twice);
	my $finish = insert_beside_dead_index();
	is($block->sql($zero), 55, "$method: a block finds a row that was inserted during DROP INDEX CONCURRENTLY");
	is($prepared->sql('EXECUTE p'), 55, 'so does a prepared statement');
	is($routed->answer, 'T D:155 C:SELECT 1 Z:I', 'and a volatile function');
	$_->sql('COMMIT') for $block, $prepared;
	$finish->();
}

# ---- the index of a TOAST table ----

for my $method (qw(heap quantadb))
{
	make_table($method, 'ALTER TABLE t ADD note text, ALTER note SET STORAGE EXTERNAL',
		q{INSERT INTO t VALUES (0, 0, repeat('x', 20000))});
	$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; SAVEPOINT s');
	run('DELETE FROM t WHERE id = 0', 'REINDEX TABLE CONCURRENTLY t');
	like($s->ask('SELECT md5(note) FROM t WHERE id = 0'), qr/E:40001 Z:E$/, "$method: a lost value is no corruption");
	$s->sql('ROLLBACK TO s');
	like($s->ask('COPY t TO STDOUT') =~ s/ d//gr, qr/E:40001 Z:E$/, 'nor is it for COPY');
	$s->sql('ROLLBACK');
}

# ---- a snapshot that outlasts a promotion ----

make_table('heap');
$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
$snapshot = $s->sql('SELECT pg_export_snapshot()');
run($delete, $concurrently);
$c->promote(2);
is($s->sql($lookup), 100, 'a block finds the row after its replica has been promoted');
$importer = direct(2);
$importer->sql("PREPARE p AS $lookup; EXECUTE p");
$importer->sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '$snapshot'");
is($importer->sql('EXECUTE p'), 100, 'and so does a session of the new primary that imports its snapshot');
done_testing();
