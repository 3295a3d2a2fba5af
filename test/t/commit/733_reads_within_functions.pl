# A strict or session read on a replica keeps the snapshot rules of the primary within functions and procedures, and
# when it reads a large object through the fast-path interface.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.read_timeout = 2min\nautovacuum = off\n");

sub session
{
	my ($i, $level, @more) = @_;
	return QuantaAsyncSession->new(@{ $c->node($i) }{qw(host sql)}, database => 'postgres', 'quantadb.read_consistency' => $level, @more);
}

my ($primary, $replica) = map { session($_, 'eventual') } 1, 2;
$primary->sql(<<'SQL');
CREATE ROLE app LOGIN;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO app;
CREATE TABLE t AS SELECT 1 AS x;
CREATE TABLE parts (x int) PARTITION BY LIST (x);
CREATE TABLE part1 PARTITION OF parts FOR VALUES IN (1);
CREATE TABLE part2 PARTITION OF parts FOR VALUES IN (2);
CREATE TABLE part3 AS SELECT 3 AS x;
INSERT INTO parts VALUES (1), (2);
CREATE FUNCTION newest() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT max(x) FROM t); END';
CREATE FUNCTION paused() RETURNS int STABLE LANGUAGE plpgsql
	AS 'DECLARE s text := pg_advisory_xact_lock_shared(1); BEGIN RETURN (SELECT max(x) FROM t); END';
CREATE FUNCTION growth() RETURNS int STABLE LANGUAGE plpgsql AS 'DECLARE n int := newest(); BEGIN RETURN paused() - n; END';
CREATE FUNCTION exact() RETURNS int STABLE LANGUAGE sql SET quantadb.read_consistency = strict AS 'SELECT max(x) FROM parts';
CREATE PROCEDURE compare(OUT a int, OUT b int) LANGUAGE plpgsql
	AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); SELECT max(x), newest() INTO a, b FROM t; END';
CREATE PROCEDURE evaluate(OUT n int) LANGUAGE plpgsql
	AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); n := newest(); END';
CREATE PROCEDURE add_up(low int, OUT n int) LANGUAGE plpgsql AS $$
	DECLARE r record;
	BEGIN
		PERFORM pg_advisory_xact_lock_shared(1);
		FOR r IN SELECT x FROM parts WHERE x >= low LOOP n := coalesce(n, 0) + r.x; END LOOP;
	END $$;
SQL
$c->wait_replayed(2, 1);

# Returns when each of these sessions has that type of wait event, or its {answer}.
sub await_waits
{
	my ($type, @sessions) = @_;
	my $waiting = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND wait_event_type = '$type'";
	$c->wait_for(
		sub {
			$_->{answer} //= $_->poll(0) for @sessions;
			return $replica->sql($waiting) == grep { !defined $_->{answer} } @sessions;
		},
		60, 'the reads wait');
	return;
}

sub pause_replay
{
	$c->wait_replayed(2, 1);
	$replica->sql('SELECT pg_wal_replay_pause()');
	$c->wait_for(sub { $replica->sql('SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 60, 'replay pauses');
	return;
}

sub finish
{
	my (@sessions) = @_;
	await_waits('Extension', @sessions);
	$replica->sql('SELECT pg_wal_replay_resume()');
	$_->{answer} //= $_->answer for @sessions;
	return;
}

# Each request has run before, so its plans are cached.  The replica falls behind while they wait for a lock.
my %request = (
	compare => query('CALL compare(NULL, NULL)'),
	evaluate => query('CALL evaluate(NULL)'),
	growth => query(q{DO $$ BEGIN RAISE NOTICE '%', growth(); END $$}),
	pruning => execute('p') . sync,
	custom => query('CALL add_up(1, NULL)'),
	generic => query('SET plan_cache_mode = force_generic_plan; CALL add_up(1, NULL)'));
my %reader = map { $_ => session(2, 'strict') } keys %request;
$reader{pruning}->put(parse('p', 'SELECT x FROM parts WHERE x = paused()'), sync)->answer;
$reader{$_}->put($request{$_})->answer for keys %request;
$replica->sql('SELECT pg_advisory_lock(1)');
$reader{$_}->put($request{$_}) for keys %request;
await_waits('Lock', values %reader);
pause_replay();
$primary->sql('UPDATE t SET x = 2; ALTER TABLE parts ATTACH PARTITION part3 FOR VALUES IN (3)');
$replica->sql('SELECT pg_advisory_unlock(1)');
$reader{exact} = session(2, 'eventual')->put(query('SELECT exact(), newest()'));
finish(values %reader);
is($reader{compare}{answer}, 'T D:2|2 C:CALL Z:I', 'a stable function shares the snapshot of a query that has waited');
is($reader{evaluate}{answer}, 'T D:2 C:CALL Z:I', 'and waits by itself in an expression');
is($reader{growth}{answer}, 'N:0 C:DO Z:I', 'where its queries have one snapshot');
is($reader{pruning}{answer}, '2 D:1 C:SELECT 1 Z:I', 'partitions are pruned with the snapshot of the query');
is($reader{custom}{answer}, 'T D:6 C:CALL Z:I', 'a query of a procedure is planned again for a new partition');
is($reader{generic}{answer}, 'C:SET T D:6 C:CALL Z:I', 'also if its plan is generic');
is($reader{exact}{answer}, 'T D:3|1 C:SELECT 1 Z:I', 'a function can choose strict reads for itself');

# A FunctionCall message with arguments and a result in text format.
sub call
{
	my ($function, @arguments) = @_;
	my $oid = $primary->sql("SELECT '$function'::regproc::oid");
	return message('F', pack('N n n/(N/a*)', $oid, 0, @arguments) . "\0\0");
}

my $read_mode = 0x40000;
my @repeatable = (default_transaction_isolation => 'repeatable read');
my @readers = map { (session(2, $_), session(2, $_, user => 'app', @repeatable)) } qw(strict session);
pause_replay();
$primary->sql('SELECT lo_create(4711); GRANT SELECT ON LARGE OBJECT 4711 TO app');
my $lsn = $primary->sql('SELECT quantadb_last_commit_lsn()');
$_->sql("SET quantadb.min_lsn = '$lsn'; BEGIN") for @readers;
finish(map { $_->put(call('lo_open', 4711, $read_mode)) } @readers);
is_deeply([ map { $_->{answer} } @readers ], [ ('V Z:T') x 4 ], 'the fast path finds a new large object');

my ($opener, $block) = ($readers[3], session(2, 'session', @repeatable));
$opener->put(call('lo_close', 0))->answer;
$block->sql('BEGIN; DO $$ DECLARE b bytea := lo_get(4711); BEGIN END $$');
$primary->sql('UPDATE t SET x = 3');
$c->wait_replayed(2, 1);
is($opener->ask('TABLE t'), 'T D:2 C:SELECT 1 Z:T', 'a transaction keeps the snapshot of that read');
is($block->ask('TABLE t'), 'T D:2 C:SELECT 1 Z:T', 'and that of a block which has run no query');
done_testing();
