# An open transaction continues on the next primary only if it has done nothing but read at READ COMMITTED, has no
# open cursor, and gets the same responses again.  Any other fails with 40001, and stores nothing.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaSession qw(query parse execute sync message);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_timeout = 2min\nquantadb.switchover_grace = 100ms\nmax_connections = 100\n");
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
	CREATE FUNCTION open_cursor() RETURNS void LANGUAGE plpgsql AS $$ DECLARE c refcursor := 'c'; BEGIN OPEN c FOR TABLE fixed; END $$});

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
	[ 'responses of many lengths', (map { "SELECT repeat('x', $_)" } 50 .. 80, 950 .. 990, 5000), 'SELECT generate_series(1, 999)' ]);

# These would get the same responses again.
my @not_recorded = (
	[ 'a write', q{INSERT INTO t VALUES ('written')} ],
	[ 'a write that finds no row', 'DELETE FROM fixed WHERE x < 0' ],
	[ 'a write in WITH', 'WITH d AS (DELETE FROM fixed WHERE x < 0) SELECT' ],
	[ 'a write in a function', q{SELECT run('DELETE FROM fixed WHERE x < 0')} ],
	[ 'a write that was rolled back', 'SAVEPOINT a', q{INSERT INTO t VALUES ('undone')}, 'ROLLBACK TO a' ],
	[ 'COPY FROM', [ parse('', 'COPY locked FROM STDIN'), execute(''), message('c', '') ] ],
	[ 'a row lock', 'SELECT FROM fixed WHERE x < 0 FOR KEY SHARE' ],
	[ 'LOCK TABLE', 'LOCK locked IN ACCESS SHARE MODE' ],
	[ 'an advisory lock', 'SELECT pg_advisory_xact_lock(1)' ],
	[ 'a transaction ID', 'SELECT pg_current_xact_id() IS NULL' ],
	[ 'a sequence value', q{SELECT nextval('s') IS NULL} ],
	[ 'a sequence value in PL/pgSQL', 'SELECT draw()' ],
	[ 'NOTIFY', 'NOTIFY jobs' ],
	[ 'pg_notify', q{SELECT pg_notify('jobs', '')} ],
	[ 'set_config', q{SELECT set_config('app.count', count(*)::text, true) IS NULL FROM rival} ],
	[ 'SET in a function', q{SELECT run('SET LOCAL app.count = ' || count(*)) FROM rival} ],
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
	[ 'a cursor that only the original has', q{SELECT run(CASE WHEN on_n1() THEN 'SELECT open_cursor()' ELSE 'SELECT' END)} ],
	[ 'a suspended portal', [ bind_portal('p', 'TABLE fixed'), fetch('p', 3) ] ],
	[ 'a suspended unnamed portal', [ bind_portal('', 'TABLE fixed'), fetch('', 3) ] ],
	[ 'a suspended EXECUTE', 'PREPARE q AS TABLE fixed', [ bind_portal('', 'EXECUTE q'), fetch('', 3) ] ],
	[ 'a portal that is only bound', [ bind_portal('', 'TABLE fixed') ] ],
	[ 'a difference in a notice', 'SELECT say(on_n1()::text)' ],
	[ 'a difference in a digest', q{SELECT repeat('x', 200), on_n1()} ],
	[ 'a difference in a long row', q{SELECT repeat('x', 5000), on_n1()} ],
	[ 'a difference in the first of many rows', 'SELECT x = 1 AND on_n1() FROM generate_series(1, 999) x' ],
	[ 'a row that a rival has added since', 'SELECT count(*) FROM rival' ],
	[ 'an error that does not recur', 'SAVEPOINT a', $on_others, 'ROLLBACK TO a' ],
	[ 'a COMMIT that only the replay reaches', 'SAVEPOINT a', "$on_others; COMMIT", 'ROLLBACK TO a' ],
	[ 'a write that only the replay reaches', q{SELECT run(CASE WHEN on_n1() THEN 'SELECT' ELSE 'DELETE FROM fixed' END)} ],
	[ 'an effect that only the replay reaches', 'SAVEPOINT a', "$on_others; COPY fixed TO '$runs'", 'ROLLBACK TO a' ]);
my %session;
for my $case (@replayed, @not_recorded, @replay_fails)
{
	my ($name, @requests) = @$case;
	$session{$name} = QuantaSession->new($c, 3);
	my @answers = map { ask($session{$name}, $_) } 'BEGIN', @requests;
	die "$name: @answers" if $answers[-1] !~ /Z:T$/;
}
$c->sql(1, 'INSERT INTO rival VALUES (1)');

my ($prepared, $chained, $early, $unchecked, $running, $failed, $holder, $waiter, $twice) = map { QuantaSession->new($c, 3) } 1 .. 9;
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
is($waiter->answer . ' ' . $holder->ask('COMMIT'), 'C:UPDATE 1 Z:I E:40001 Z:I', 'an update that was overtaken fails');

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
$c->sql($primary, "SELECT quantadb_promote('n" . (5 - $primary) . "')");
is($twice->ask('COMMIT'), 'C:COMMIT Z:I', 'a transaction is replayed a second time');
is($c->sql(3, 'SELECT replayed FROM quantadb_router') - $before, 1, 'replays are counted');

is($twice->sql(q{SELECT string_agg(name, ', ' ORDER BY name COLLATE "C") FROM t}),
	join(', ', sort qw(chained early running), map { $_->[0] } @replayed), 'exactly the acknowledged rows exist, once each');
is($twice->sql('SELECT note, (SELECT count(*) FROM fixed) FROM account'), 'second|6', 'and no lost transaction has changed a row');
done_testing();
