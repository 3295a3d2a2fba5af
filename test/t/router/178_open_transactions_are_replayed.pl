# An open transaction continues on the next primary exactly if its client could not tell the difference.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaSession qw(query parse execute sync message);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.router_timeout = 2min\nmax_connections = 80\n");
$c->await_routers;
my $runs = $c->node(1)->{data} . '/../runs';
$c->sql(1, q{CREATE EXTENSION "uuid-ossp";
	CREATE TABLE t (name text); CREATE TABLE rival (x int PRIMARY KEY); INSERT INTO rival VALUES (1);
	CREATE TABLE generated (a serial PRIMARY KEY, b smallint GENERATED ALWAYS AS IDENTITY UNIQUE, c uuid DEFAULT gen_random_uuid(),
		d uuid DEFAULT uuid_generate_v4(), e timestamptz DEFAULT now(), f timestamptz DEFAULT clock_timestamp(),
		g timestamptz DEFAULT statement_timestamp(), h timestamptz DEFAULT CURRENT_TIMESTAMP, name text);
	CREATE TABLE locked (); CREATE TABLE restarted (id serial); CREATE TABLE copied (x int);
	CREATE SEQUENCE s1; CREATE SEQUENCE s2; CREATE SEQUENCE s3; CREATE SEQUENCE s4; CREATE SEQUENCE s5; CREATE SEQUENCE unflushed;
	CREATE FUNCTION on_n1() RETURNS bool LANGUAGE sql AS $$ SELECT current_setting('quantadb.node_name') = 'n1' $$;
	CREATE FUNCTION stall() RETURNS int LANGUAGE sql AS $$ SELECT 0 FROM pg_sleep(CASE WHEN on_n1() THEN 600 ELSE 0 END) $$});

my $replayed = 'C:COMMIT Z:I';
my $lost = 'E:40001 Z:I';
my $insert = 'INSERT INTO generated (name) VALUES';

# Fields: name, requests after BEGIN, response to COMMIT on the next primary.
my @cases = (
	[ 'only BEGIN', [], $replayed ],
	[ 'generated values', [ "$insert ('one') RETURNING generated" ], $replayed ],
	[ 'several rows', [ "$insert ('many'), ('many') RETURNING generated",
		q{INSERT INTO generated (a, c, name) VALUES (DEFAULT, DEFAULT, 'many'), (DEFAULT, DEFAULT, 'many') RETURNING generated} ], $replayed ],
	[ 'values read later', [ "WITH x AS ($insert ('later')) SELECT", q{SELECT generated FROM generated WHERE name = 'later'} ], $replayed ],
	[ 'MERGE', [ q{MERGE INTO generated USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT (name) VALUES ('merged')},
		q{SELECT generated FROM generated WHERE name = 'merged'} ], $replayed ],
	[ 'currval', [ q{SELECT nextval('s1')}, q{SELECT currval('s1'), lastval()} ], $replayed ],
	[ 'an error after a savepoint', [ 'SAVEPOINT a', 'INSERT INTO rival VALUES (1)', 'ROLLBACK TO a' ], $replayed ],
	[ 'a random value that is not seen', [ 'DO $$ BEGIN PERFORM random(); RAISE NOTICE $x$same$x$; END $$' ], $replayed ],
	[ 'a random value in a notice', ['DO $$ BEGIN RAISE NOTICE $x$%$x$, random(); END $$'], $lost ],
	[ 'a value drawn under a row lock', [ 'SELECT FROM rival WHERE x = 1 FOR KEY SHARE', q{SELECT nextval('s5')} ], $replayed ],
	[ 'currval in PL/pgSQL', [q{DO $$ DECLARE n int; BEGIN PERFORM FROM (VALUES (1)) v (x) WHERE nextval('s1') > x; n := lastval(); END $$}], $lost ],
	[ 'a random value that is seen', ['SELECT random()'], $lost ],
	[ 'responses of many lengths', [ (map { "SELECT repeat('x', $_)" } 50 .. 80, 950 .. 990, 5000), 'SELECT generate_series(1, 999)' ], $replayed ],
	[ 'a difference in a digest', [q{SELECT repeat('x', 200), on_n1()}], $lost ],
	[ 'a difference in a long row', [q{SELECT repeat('x', 5000), on_n1()}], $lost ],
	[ 'a difference in the first of many rows', ['SELECT x = 1 AND on_n1() FROM generate_series(1, 999) x'], $lost ],
	[ 'a row that a rival has added since', ['SELECT count(*) FROM rival'], $lost ],
	[ 'an error that does not recur', [ 'SAVEPOINT a', 'SELECT 1 / (NOT on_n1())::int', 'ROLLBACK TO a' ], $lost ],
	[ 'a COMMIT that only the replay reaches',
		[ 'SAVEPOINT a', 'SELECT 1 / (NOT on_n1())::int; COMMIT', 'ROLLBACK TO a' ], $lost ],
	[ 'an effect that only the replay reaches',
		["DO \$\$ BEGIN IF NOT on_n1() THEN COPY (SELECT 1) TO '$runs'; END IF; END \$\$"], $lost ],
	[ 'an advisory lock', ['SELECT pg_advisory_xact_lock(1)'], $lost ],
	[ 'LOCK TABLE', ['LOCK locked'], $lost ],
	[ 'setval', [q{SELECT setval('s2', 5)}], $lost ],
	[ 'a restarted sequence', [ 'TRUNCATE restarted RESTART IDENTITY', q{SELECT nextval('restarted_id_seq')} ], $replayed ],
	[ 'router_replay = off', ['SET LOCAL quantadb.router_replay = off'], $lost ],
	[ 'router_resend = off', ['SET LOCAL quantadb.router_resend = off'], $lost ],
	[ 'more than 1 MB of requests', [ ('SELECT /*' . 'x' x 300_000 . '*/') x 4 ], $lost ]);
my %session = map { $_->[0] => QuantaSession->new($c, 3) } @cases;
my %seen;
for my $case (@cases)
{
	my ($name, $requests) = @$case;
	$session{$name}->sql("BEGIN; INSERT INTO t VALUES ('$name')");
	$seen{$name} = join(' ', map { $session{$name}->ask($_) } @$requests);
}
$c->sql(1, 'INSERT INTO rival VALUES (2)');

my ($prepared, $chained, $early, $copying, $running, $cursor, $failed, $two, $hasty) = map { QuantaSession->new($c, 3) } 1 .. 9;
$prepared->put(parse(old => 'SELECT 1'), parse(begin => 'BEGIN ISOLATION LEVEL SERIALIZABLE'), sync)->answer;
is($prepared->put(execute('begin'), execute('old'), message('C', "Sold\0"), parse(old => 'SELECT 2'), sync)->answer,
	'2 C:BEGIN 2 D:1 C:SELECT 1 3 1 Z:T', 'a transaction replaces a prepared statement');
$prepared->sql('PREPARE new AS SELECT 3; SET LOCAL work_mem = 1234');
$chained->sql($_) for 'BEGIN', q{INSERT INTO t VALUES ('chained')}, 'COMMIT AND CHAIN';
$early->sql(q{INSERT INTO t VALUES ('early'); COMMIT; BEGIN});
$copying->sql('BEGIN');
$copying->put(query('COPY copied FROM STDIN'), message('d', "1\n"), message('c', ''))->answer;
$cursor->sql('BEGIN; DECLARE c CURSOR FOR SELECT generate_series(1, 9); FETCH 3 c');
$failed->ask($_) for q{BEGIN; INSERT INTO t VALUES ('failed'); SAVEPOINT a}, 'SELECT 1 / 0';
$two->sql(q{BEGIN; SELECT nextval('s3'); SELECT nextval('s4')});
$running->sql(q{BEGIN; INSERT INTO t VALUES ('running')});
$running->put(query('SELECT stall()'));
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

# Nothing flushes the record that reserves this value, so the next primary gives the value out again.
$c->sql(1, 'CHECKPOINT');
$c->wait_replayed($_, 1) for 2, 3;
$c->signal('STOP', split(/\n/, $c->sql(1, q{SELECT pid FROM pg_stat_activity WHERE backend_type ~ 'wal ?writer'})));
is($hasty->sql(q{BEGIN; SET LOCAL synchronous_commit = off; SELECT nextval('unflushed'), nextval('unflushed')}), '1|2', 'a session does not wait');
$c->kill_all(1);

is($running->answer, 'T D:0 C:SELECT 1 Z:T', 'a running statement is sent again after the replay');
my ($primary) = grep { $c->sql($_, 'SELECT pg_is_in_recovery()') eq 'f' } 2, 3;
SKIP:
{
	skip('this needs strace', 1) unless $erring;
	is($erring->answer . ' ' . $erring->ask('ROLLBACK TO a; COMMIT'), 'E:22012 Z:E C:ROLLBACK C:COMMIT Z:I',
		'an error without its ReadyForQuery does not prevent the replay');
}
my $hasty_end = $hasty->ask('COMMIT');
ok($hasty_end eq $lost || $c->sql($primary, q{SELECT nextval('unflushed')}) > 2, "a value is not given out twice: $hasty_end");
is($prepared->put(execute('old'), sync)->answer, '2 D:2 C:SELECT 1 Z:T', 'the replaced statement is the new one');
is($prepared->sql('EXECUTE new') . $prepared->sql(q{SELECT current_setting('transaction_isolation'), current_setting('work_mem')}),
	'3serializable|1234kB', 'the transaction has its statements and settings');
is($_->ask('COMMIT'), $lost, 'a transaction with a commit or COPY in it is not replayed') for $chained, $early, $copying;
is($failed->ask('SELECT 1') . ' ' . $failed->ask('ROLLBACK TO a; COMMIT'), 'E:25P02 Z:E C:ROLLBACK C:COMMIT Z:I', 'a failed subtransaction');
is($two->sql('SELECT lastval()'), 1, 'lastval returns the reused value');
is($two->sql(q{SELECT nextval('s4') = lastval()}), 't', 'and then the next one');
like($two->ask(q{SELECT currval('s3')}), qr/E:40001 Z:E$/, 'an earlier value is lost, and the client can retry');
is($cursor->sql('FETCH c'), 4, 'a cursor keeps its position');

my $twice = delete $session{'generated values'};
$seen{twice} = $twice->ask("$insert ('one') RETURNING generated");
is($session{ $_->[0] }->ask('COMMIT'), $_->[2], $_->[0]) for grep { $session{ $_->[0] } } @cases;
ok(!-e $runs, 'the replay stopped before the effect');
is($c->sql($primary, q{SELECT nextval('restarted_id_seq')}), 2, 'the restarted sequence has advanced');
is($c->sql(3, 'SELECT replay_failed FROM quantadb_router') - ($hasty_end eq $lost), 9, 'failed replays are counted');
$_->sql('ROLLBACK') for $prepared, $two, $cursor;

# The same transactions lose a second backend.
my $before = $c->sql(3, 'SELECT replayed FROM quantadb_router');
$c->start(1);
$c->wait_replayed(1, $primary);
$c->sql($primary, "SELECT quantadb_promote('n" . (5 - $primary) . "')");
is($twice->ask('COMMIT'), $replayed, 'a transaction is replayed a second time');
is($running->ask('COMMIT'), $replayed, 'with the request that was sent again');
is($c->sql(3, 'SELECT replayed FROM quantadb_router') - $before, 2, 'replays are counted');

is($twice->sql(q{SELECT string_agg(name, ', ' ORDER BY name COLLATE "C") FROM t}),
	join(', ', sort qw(chained early failed running), map { $_->[0] } grep { $_->[2] eq $replayed } @cases),
	'exactly the acknowledged rows exist, once each');
is_deeply([ sort $twice->ask('SELECT generated FROM generated') =~ /D:(\(.*?\))/g ], [ sort map { /D:(\(.*?\))/g } values %seen ],
	'the rows have the values that the clients saw');
is($twice->sql('SELECT count(*) FROM generated'), 8, 'and there are eight');
done_testing();
