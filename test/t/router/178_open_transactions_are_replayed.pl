# An open transaction continues on the next primary only if everything that it has done can be compared, and is the
# same again.  Any other fails with 40001, and stores nothing.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaSession qw(query parse execute sync message);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_timeout = 2min\nquantadb.switchover_grace = 100ms\nmax_connections = 150\n" .
	  "quantadb.router_replay_window = 1min");
$c->await_routers;
my $runs = $c->node(1)->{data} . '/../runs';
$c->sql(1, q{CREATE TABLE t (name text); CREATE TABLE rival (x int); CREATE TABLE account AS SELECT 'none' AS note;
	CREATE TABLE fixed AS SELECT generate_series(1, 6) x; CREATE TABLE locked (); CREATE SEQUENCE s;
	CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
	CREATE FOREIGN TABLE outside (x int) SERVER files OPTIONS (filename '/dev/null');
	CREATE FUNCTION on_n1() RETURNS bool LANGUAGE sql AS $$ SELECT current_setting('quantadb.node_name') = 'n1' $$;
	CREATE FUNCTION stall() RETURNS int LANGUAGE sql AS $$ SELECT 0 FROM pg_sleep(CASE WHEN on_n1() THEN 600 ELSE 0 END) $$;
	CREATE FUNCTION run(command text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE command; END $$;
	CREATE FUNCTION say(what text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%', what; END $$;
	CREATE FUNCTION draw() RETURNS void LANGUAGE plpgsql AS $$ DECLARE n bigint := nextval('s'); BEGIN END $$;
	CREATE FUNCTION configure(v text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN v := set_config('app.count', v, true); END $$;
	CREATE FUNCTION open_cursor() RETURNS void LANGUAGE plpgsql AS $$ DECLARE c refcursor := 'c'; BEGIN OPEN c FOR TABLE fixed; END $$;
	CREATE TABLE rows AS SELECT k, 0 AS v FROM generate_series(1, 30) k; ALTER TABLE rows ADD PRIMARY KEY (k);
	CREATE TABLE dense (k int PRIMARY KEY, v text) USING quantadb; INSERT INTO dense VALUES (1, '');
	CREATE TABLE child (k int REFERENCES rows); CREATE TABLE other (); CREATE TABLE exclusive (); CREATE TABLE sink (v text); CREATE TABLE large (k int, v text);
	CREATE TABLE made (id int GENERATED ALWAYS AS IDENTITY, n serial, u uuid DEFAULT gen_random_uuid(),
		at timestamptz DEFAULT clock_timestamp(), began timestamptz DEFAULT statement_timestamp());
	CREATE TABLE parted (k int) PARTITION BY LIST (k); CREATE TABLE part PARTITION OF parted DEFAULT; INSERT INTO parted VALUES (1);
	CREATE TABLE ranged (k int UNIQUE, v int) PARTITION BY RANGE (k); CREATE TABLE low PARTITION OF ranged FOR VALUES FROM (0) TO (10);
	CREATE TABLE high (v int, k int) PARTITION BY RANGE (k); CREATE TABLE leaf PARTITION OF high DEFAULT;
	ALTER TABLE ranged ATTACH PARTITION high DEFAULT; INSERT INTO ranged VALUES (0, 0), (9, 0), (19, 0);
	CREATE TABLE stamps (at timestamptz) PARTITION BY LIST (at); CREATE TABLE stamp PARTITION OF stamps DEFAULT;
	CREATE TABLE audited (v text); CREATE TABLE stamped (at timestamptz); CREATE TABLE deferred (); CREATE EXTENSION moddatetime;
	CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN EXECUTE NEW.v; NEW.v := now(); RETURN NEW; END $$;
	CREATE TRIGGER audit BEFORE INSERT ON audited FOR EACH ROW EXECUTE FUNCTION audit();
	CREATE TRIGGER stamp BEFORE UPDATE ON stamped FOR EACH ROW EXECUTE FUNCTION moddatetime(at);
	CREATE TRIGGER stamp BEFORE UPDATE ON stamp FOR EACH ROW EXECUTE FUNCTION moddatetime(at);
	CREATE CONSTRAINT TRIGGER late AFTER INSERT ON deferred INITIALLY DEFERRED FOR EACH ROW WHEN (on_n1()) EXECUTE FUNCTION audit();
	CREATE FUNCTION clock() RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN clock_timestamp(); END $$;
	CREATE PROCEDURE bump(int) LANGUAGE sql AS 'UPDATE rows SET v = v + 1 WHERE k = $1'});

# A request is a text, or an array of messages of the extended query protocol.
sub ask
{
	my ($session, $request) = @_;
	return ref $request ? $session->put(@$request, sync)->answer : $session->ask($request);
}
sub bind_portal { my ($name, $sql) = @_; return parse('', $sql) . message('B', "$name\0\0\0\0\0\0\0\0") }
sub fetch { my ($name, $count) = @_; return message('E', "$name\0" . pack('N', $count)) }

my $declare = 'DECLARE c CURSOR FOR TABLE fixed';
my $on_others = 'SELECT 1 / (NOT on_n1())::int';

# Fields: name, requests after BEGIN.
my @replayed = (
	['only BEGIN'],
	[ 'SERIALIZABLE before its snapshot', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE', 'SHOW work_mem' ],
	[ 'reads', 'TABLE fixed', 'COPY fixed TO STDOUT', 'EXPLAIN (COSTS OFF) TABLE fixed', 'SELECT now(), pg_sleep(0)' ],
	[ 'a read with the extended protocol', [ bind_portal('', 'TABLE fixed'), fetch('', 0) ] ],
	[ 'SHOW with the extended protocol', [ bind_portal('', 'SHOW work_mem'), fetch('', 0) ] ],
	[ 'a write that is only prepared', [ parse(write => 'DELETE FROM fixed') ] ],
	[ 'a function that reads', q{SELECT run('TABLE fixed'), say('same')} ],
	[ 'an error after a savepoint', 'SAVEPOINT a', 'SELECT 1 / 0', 'ROLLBACK TO a', 'RELEASE a' ],
	[ 'a cursor that was closed', $declare, 'FETCH 3 c', 'CLOSE c' ],
	[ 'a portal that was replaced', [ bind_portal('', 'TABLE fixed'), fetch('', 1) ], 'SELECT' ],
	[ 'responses of many lengths', (map { "SELECT repeat('x', $_)" } 50 .. 80, 950 .. 990, 5000), 'SELECT generate_series(1, 999)' ],
	[ 'changes of its own rows', q{INSERT INTO sink VALUES ('a'), ('b'), (NULL)}, q{UPDATE sink SET v = v || '+'}, q{DELETE FROM sink WHERE v = 'a+'} ],
	[ 'changes of existing rows', 'UPDATE rows SET v = v + 1 WHERE k = 1', 'DELETE FROM rows WHERE k = 2', 'UPDATE parted SET k = 2' ],
	[ 'a table of the quantadb method', q{UPDATE dense SET v = 'x'}, q{INSERT INTO dense VALUES (2, '') ON CONFLICT DO NOTHING}, q{UPDATE dense SET v = v || k} ],
	[ 'a large value in its own row', q{INSERT INTO large SELECT 1, string_agg(md5(i::text), '') FROM generate_series(1, 200) i}, 'UPDATE large SET k = 2' ],
	[ 'a foreign key to a row that is updated later', 'INSERT INTO child VALUES (21)' ],
	[ 'an upsert', 'INSERT INTO rows VALUES (3, 0), (31, 0) ON CONFLICT (k) DO UPDATE SET v = rows.v + 1' ],
	[ 'MERGE', 'MERGE INTO rows USING (VALUES (4), (32)) n (k) ON n.k = rows.k WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (n.k, 0)' ],
	[ 'a write in WITH', 'WITH u AS (UPDATE rows SET v = v + 1 WHERE k = 5) SELECT' ],
	[ 'CALL and DO', 'CALL bump(6)', q{DO 'BEGIN CALL bump(6); END'} ],
	[ 'a write that finds no row', 'DELETE FROM fixed WHERE x < 0' ],
	[ 'a write that was rolled back', 'SAVEPOINT a', q{INSERT INTO t VALUES ('undone')}, 'ROLLBACK TO a' ],
	[ 'a foreign key and a trigger', 'INSERT INTO child VALUES (7)', q{INSERT INTO audited VALUES ('CALL bump(7)')} ],
	[ 'locks', 'SELECT FROM rows WHERE k = 8 FOR SHARE', 'LOCK other IN SHARE MODE', 'SELECT pg_advisory_xact_lock(3), pg_try_advisory_xact_lock(3, 4)' ],
	[ 'rows that are routed to partitions', 'INSERT INTO ranged VALUES (1, 1), (11, 1)', 'WITH i AS (INSERT INTO ranged VALUES (12, 1)) SELECT',
		'INSERT INTO ranged VALUES (2, 1), (11, 1) ON CONFLICT (k) DO UPDATE SET v = ranged.v + 1' ],
	[ 'notifications', 'NOTIFY jobs', q{SELECT pg_notify('jobs', NULL), run('NOTIFY jobs')},
		q{INSERT INTO child VALUES (22) RETURNING pg_notify('jobs', k::text)} ],
	[ 'settings from functions', q{SELECT set_config('app.a', '1', true), run('SET app.b = 2')}, 'SAVEPOINT a',
		q{DO $$ DECLARE t text := set_config('app.a', '3', false); BEGIN END $$}, 'SELECT' ],
	[ 'generated values', 'INSERT INTO made DEFAULT VALUES RETURNING *', 'INSERT INTO made (n) VALUES (DEFAULT), (DEFAULT) RETURNING *',
		[ bind_portal('', q{SELECT nextval('s'), statement_timestamp()}), fetch('', 0) ] ]);

# The response of this function is the same on each node, but its query is not.
sub unlike_on_n1 { my ($there, $elsewhere) = @_; return "SELECT run(CASE WHEN on_n1() THEN \$\$$there\$\$ ELSE \$\$$elsewhere\$\$ END)" }
my $anything = q{INSERT INTO sink VALUES ('lost')};
my $explain = 'EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF' . (QuantaCluster::server_version() >= 18 ? ', BUFFERS OFF)' : ')');

# These would get the same responses again.
my @not_recorded = (
	[ 'COPY FROM', [ parse('', 'COPY locked FROM STDIN'), execute(''), message('c', '') ] ],
	[ 'DDL', 'CREATE TABLE created ()' ],
	[ 'ACCESS EXCLUSIVE', $anything, 'LOCK exclusive' ],
	[ 'an advisory lock in a subtransaction', $anything, 'SAVEPOINT a', 'SELECT pg_advisory_xact_lock(1)' ],
	[ 'EXPLAIN ANALYZE that creates a table', $anything, "$explain CREATE TABLE explained AS SELECT 1" ],
	[ 'the same through EXECUTE', $anything, [ parse(fill => 'SELECT 1 INTO executed') ], "$explain EXECUTE fill" ],
	[ 'a row that MERGE routes to a pruned partition', 'MERGE INTO ranged USING (SELECT) s ON k = 50 WHEN NOT MATCHED THEN INSERT VALUES (3, 0)' ],
	[ 'a row that moves to another partition', 'UPDATE ranged SET k = 13 WHERE k = 0' ],
	[ 'a trigger in C on a partition', 'INSERT INTO stamps VALUES (NULL)' ],
	[ 'a trigger in C', 'UPDATE stamped SET at = NULL' ],
	[ 'a deferred trigger with a condition', 'INSERT INTO deferred SELECT WHERE false' ],
	[ 'more than 10,000 rows', 'INSERT INTO sink SELECT generate_series(0, 10000)' ],
	[ 'a catalog', 'DELETE FROM pg_description WHERE false' ],
	[ 'a transaction ID', 'SELECT pg_current_xact_id() IS NULL' ],
	[ 'a sequence value in PL/pgSQL', 'SELECT draw()' ],
	[ 'pg_notify in FROM', q{SELECT FROM pg_notify('jobs', '')} ],
	[ 'a foreign table', 'TABLE outside' ],
	[ 'REPEATABLE READ', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ', 'SELECT' ],
	[ 'SERIALIZABLE', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE', [ parse('', 'SELECT') ] ],
	[ 'router_replay = off', 'SET LOCAL quantadb.router_replay = off' ],
	[ 'router_resend = off', 'SET LOCAL quantadb.router_resend = off' ],
	[ 'more than 1 MB of requests', ('SELECT /*' . 'x' x 300_000 . '*/') x 4 ]);
my @replay_fails = (
	[ 'an open cursor', $declare, 'FETCH 3 c' ],
	[ 'a cursor that a function has opened', 'SELECT open_cursor()' ],
	[ 'a cursor beside a completed portal', $declare, [ bind_portal('', 'TABLE fixed'), fetch('', 0) ] ],
	[ 'a cursor that only the original has', unlike_on_n1('SELECT open_cursor()', 'SELECT') ],
	[ 'a suspended portal', [ bind_portal('p', 'TABLE fixed'), fetch('p', 3) ] ],
	[ 'a suspended unnamed portal', [ bind_portal('', 'TABLE fixed'), fetch('', 3) ] ],
	[ 'a suspended EXECUTE', 'PREPARE q AS TABLE fixed', [ bind_portal('', 'EXECUTE q'), fetch('', 3) ] ],
	[ 'a portal that is only bound', [ bind_portal('', 'TABLE fixed') ] ],
	[ 'a difference in a notice', 'SELECT say(on_n1()::text)' ],
	[ 'a difference in a digest', q{SELECT repeat('x', 200), on_n1()} ],
	[ 'a difference in a long row', q{SELECT repeat('x', 5000), on_n1()} ],
	[ 'a difference in the first of many rows', 'SELECT x = 1 AND on_n1() FROM generate_series(1, 999) x' ],
	[ 'a row that a rival has added since', 'SELECT count(*) FROM rival' ],
	[ 'a stored value that differs', 'INSERT INTO sink SELECT count(*) FROM rival' ],
	[ 'a value that only a trigger has read', q{INSERT INTO audited VALUES ('INSERT INTO sink SELECT count(*) FROM rival')} ],
	[ 'a value in WITH that differs', 'WITH i AS (INSERT INTO sink SELECT count(*) FROM rival) SELECT' ],
	[ 'a routed row that differs', 'INSERT INTO ranged SELECT 4, count(*) FROM rival' ],
	[ 'a routed row in WITH that differs', 'WITH i AS (INSERT INTO ranged SELECT 14, count(*) FROM rival) SELECT' ],
	[ 'a row of MERGE that differs', 'MERGE INTO ranged USING (SELECT count(*) FROM rival) s ON false WHEN NOT MATCHED THEN INSERT VALUES (5, count)' ],
	[ 'another partition that is only locked', 'INSERT INTO ranged SELECT 9 + 10 * count(*), 0 FROM rival ON CONFLICT DO NOTHING' ],
	[ 'another payload', q{SELECT pg_notify('jobs', count(*)::text) FROM rival} ],
	[ 'another channel', unlike_on_n1('NOTIFY here', 'NOTIFY there') ],
	[ 'a notification that only the replay rolls back', q{DO $$ BEGIN NOTIFY jobs; PERFORM 1 / on_n1()::int; EXCEPTION WHEN OTHERS THEN END $$} ],
	[ 'another value of set_config', q{SELECT set_config('app.count', count(*)::text, true) IS NULL FROM rival} ],
	[ 'another scope of set_config', q{SELECT set_config('app.count', '1', on_n1())} ],
	[ 'a value that SET LOCAL hides', q{SELECT set_config('app.count', count(*)::text, false) IS NULL, set_config('app.count', '', true) FROM rival} ],
	[ 'a later call of set_config in PL/pgSQL', q{SELECT configure('')}, 'SELECT configure(count(*)::text) FROM rival' ],
	[ 'another value of SET in a function', q{SELECT run('SET LOCAL app.count = ' || count(*)) FROM rival} ],
	[ 'a time from PL/pgSQL', 'INSERT INTO sink VALUES (clock())' ],
	[ 'another row that is updated to the same values', unlike_on_n1(map { "UPDATE rows SET k = 40 WHERE k = $_" } 10, 11) ],
	[ 'another row that is deleted', unlike_on_n1(map { "DELETE FROM rows WHERE k = $_" } 12, 13) ],
	[ 'another of its own rows that is deleted', q{INSERT INTO sink VALUES ('c'), ('d')}, unlike_on_n1(map { "DELETE FROM sink WHERE v = '$_'" } qw(c d)) ],
	[ 'another row that is locked', unlike_on_n1(map { "SELECT FROM rows WHERE k = $_ FOR UPDATE" } 14, 15) ],
	[ 'another key that is locked', unlike_on_n1(map { "SELECT FROM rows WHERE k = $_ FOR KEY SHARE" } 17, 18) ],
	[ 'another mode of a row lock', unlike_on_n1(map { "SELECT FROM rows WHERE k = 16 FOR $_" } qw(UPDATE SHARE)) ],
	[ 'another advisory lock', $anything, 'SELECT pg_advisory_xact_lock(10 + on_n1()::int)' ],
	[ 'another table that a function reads', unlike_on_n1('TABLE locked', 'TABLE other') ],
	[ 'a write that only the replay rolls back', qq{DO \$\$ BEGIN $anything; PERFORM 1 / on_n1()::int; EXCEPTION WHEN division_by_zero THEN END \$\$} ],
	[ 'a sequence value that only the replay draws', $anything, unlike_on_n1('SELECT', q{SELECT nextval('s')}) ],
	[ 'an advisory lock without a transaction ID', 'SELECT pg_advisory_xact_lock(5)' ],
	[ 'an error that does not recur', 'SAVEPOINT a', $on_others, 'ROLLBACK TO a' ],
	[ 'a COMMIT that only the replay reaches', 'SAVEPOINT a', "$on_others; COMMIT", 'ROLLBACK TO a' ],
	[ 'a write that only the replay reaches', unlike_on_n1('SELECT', 'DELETE FROM fixed') ],
	[ 'an effect that only the replay reaches', 'SAVEPOINT a', "$on_others; COPY fixed TO '$runs'", 'ROLLBACK TO a' ]);
my %session;
for my $case (@replayed, @not_recorded, @replay_fails)
{
	my ($name, @requests) = @$case;
	$session{$name} = QuantaSession->new($c, 3);
	my @answers = map { ask($session{$name}, $_) } 'BEGIN', @requests;
	die "$name: @answers" if $answers[-1] !~ /Z:T$/;
}
$c->sql(1, 'INSERT INTO rival VALUES (1); UPDATE rows SET v = 0 WHERE k = 21');

my ($prepared, $chained, $early, $unchecked, $running, $failed, $holder, $waiter, $twice, $retried, $first) =
  map { QuantaSession->new($c, 3) } 1 .. 11;
ask($prepared, [ parse(old => 'SELECT 1'), parse(begin => 'BEGIN READ ONLY') ]);
is(ask($prepared, [ execute('begin'), execute('old'), message('C', "Sold\0"), parse(old => 'SELECT 2') ]),
	'2 C:BEGIN 2 D:1 C:SELECT 1 3 1 Z:T', 'a transaction replaces a prepared statement');
$prepared->sql('PREPARE new AS SELECT 3; SET LOCAL work_mem = 1234');
$chained->sql($_) for 'BEGIN', q{INSERT INTO t VALUES ('chained')}, 'COMMIT AND CHAIN';
$early->sql(q{INSERT INTO t VALUES ('early'); COMMIT; BEGIN});
is(ask($unchecked, [ bind_portal('p', 'SELECT pg_advisory_xact_lock(2)'), parse('', 'BEGIN'), execute(''), fetch('p', 0), message('C', "Pp\0") ]),
	'1 2 1 2 C:BEGIN D: C:SELECT 1 3 Z:T', 'a portal starts before its transaction block');
$failed->ask($_) for 'BEGIN; SAVEPOINT a', 'SELECT 1 / 0';
$twice->sql('BEGIN; TABLE fixed');
$first->sql('BEGIN; CALL bump(20)');
$retried->put(query('BEGIN; CALL bump(20)'));
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, 'an update waits');
$first->sql('COMMIT');
$retried->answer;
$holder->sql(q{BEGIN; UPDATE account SET note = 'first'});
$waiter->put(query(q{UPDATE account SET note = 'second'}));
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, 'an update waits for another');
$running->sql('BEGIN; TABLE fixed');
$running->put(query(q{INSERT INTO t SELECT 'running' WHERE stall() = 0}));
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}, 1, 'a statement runs');

# Returns a session whose backend has sent an error, and is stopped before it sends ReadyForQuery.
sub stop_after_error
{
	# The error is not logged, so the backend's first write() is to the router.
	my $session = QuantaSession->new($c, 3, log_min_messages => 'fatal');
	my $pid = $session->sql('SELECT pg_backend_pid()');
	$session->sql('BEGIN; SAVEPOINT a');
	my $tracer = IPC::Run::start([ qw(strace -e trace=write -e inject=write:signal=STOP:when=1 -p), $pid ], '2>', \my $said, IPC::Run::timeout(60));
	$tracer->pump until ($said // '') =~ /attached/;
	$session->put(query('SELECT 1 / 0'));
	$tracer->pump until $said =~ /stopped by SIGSTOP/;
	$tracer->signal('TERM');
	$tracer->finish;
	return $session;
}
my $erring = -x '/usr/bin/strace' ? stop_after_error() : undef;
$c->kill_all(1);

is($running->answer . ' ' . $running->ask('COMMIT'), 'C:INSERT 0 1 Z:T C:COMMIT Z:I', 'a first write that was running is sent again');
my ($primary) = grep { $c->sql($_, 'SELECT pg_is_in_recovery()') eq 'f' } 2, 3;
SKIP:
{
	skip('this needs strace', 1) unless $erring;
	is($erring->answer . ' ' . $erring->ask('ROLLBACK TO a; COMMIT'), 'E:22012 Z:E C:ROLLBACK C:COMMIT Z:I',
		'an error without its ReadyForQuery does not prevent the replay');
}
is(ask($prepared, [ execute('old') ]), '2 D:2 C:SELECT 1 Z:T', 'the replaced statement is the new one');
is($prepared->sql('EXECUTE new') . $prepared->sql(q{SELECT current_setting('transaction_read_only'), current_setting('work_mem')}),
	'3on|1234kB', 'the transaction has its statements and settings');
$prepared->sql('ROLLBACK');
is($_->ask('COMMIT'), 'E:40001 Z:I', 'a transaction that began before BEGIN or after a commit is not replayed') for $chained, $early, $unchecked;
is($failed->ask('SELECT 1') . ' ' . $failed->ask('ROLLBACK TO a; COMMIT'), 'E:25P02 Z:E C:ROLLBACK C:COMMIT Z:I', 'a failed subtransaction');
is($holder->ask('COMMIT') . ' ' . $waiter->answer, 'C:COMMIT Z:I C:UPDATE 1 Z:I', 'two updates of a row keep their order');
is($retried->ask('COMMIT'), 'C:COMMIT Z:I', 'an update that had to wait for another is replayed');

sub write_and_commit { my ($name) = @_; return $session{$name}->ask("INSERT INTO t VALUES ('$name'); COMMIT") }
is(write_and_commit($_->[0]), 'C:INSERT 0 1 C:COMMIT Z:I', "replayed: $_->[0]") for @replayed;
is(write_and_commit($_->[0]), 'E:40001 Z:E', "lost: $_->[0]") for @not_recorded, @replay_fails;
ok(!-e $runs, 'the replay stopped before the effect');
is($c->sql(3, 'SELECT replay_failed FROM quantadb_router'), scalar @replay_fails, 'failed replays are counted');

# The same transaction loses a second backend.
$twice->sql('SELECT count(*) FROM fixed');
my $before = $c->sql(3, 'SELECT replayed FROM quantadb_router');
$c->start(1);
$c->wait_replayed(1, $primary);
$c->promote(5 - $primary);
is($twice->ask('COMMIT'), 'C:COMMIT Z:I', 'a transaction is replayed a second time');
$c->wait_complete;
is($c->sql(3, 'SELECT replayed FROM quantadb_router') - $before, 1, 'replays are counted');

is($twice->sql(q{SELECT string_agg(name, ', ' ORDER BY name COLLATE "C") FROM t}),
	join(', ', sort qw(chained early running), map { $_->[0] } @replayed), 'exactly the acknowledged rows exist, once each');
is($twice->sql('SELECT note, (SELECT count(*) FROM fixed) FROM account'), 'second|6', 'and no lost transaction has changed a row');
is($twice->sql(q{SELECT string_agg(k || '=' || v, ' ' ORDER BY k) FILTER (WHERE v > 0 OR k > 30), count(*) FROM rows}),
	'1=1 3=1 5=1 6=2 7=1 20=2 31=0 32=0|30', 'each replayed change is stored once');
is($twice->sql(q{SELECT (SELECT string_agg(coalesce(v, '-'), ' ' ORDER BY v) FROM sink), (SELECT string_agg(v, ' ' ORDER BY k) FROM dense)}),
	'b+ -|x1 2', 'also in rows that the transaction had created');
is($twice->sql(q{SELECT string_agg(k || '=' || v, ' ' ORDER BY k) FROM ranged WHERE v > 0}), '1=1 2=1 11=2 12=1', 'and in partitions');
done_testing();
