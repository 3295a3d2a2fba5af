# Kill the primary while routed sessions are in every possible state.  Each session gets PostgreSQL's own
# response or an accurate error, and no row is written twice.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "max_prepared_transactions = 5\nquantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min");
$c->await_routers;
$c->sql(1, q{CREATE TABLE t (x int); CREATE ROLE clerk; CREATE TABLE slow (x int); CREATE TABLE wide (x int);
	CREATE FUNCTION stall() RETURNS int LANGUAGE sql
		AS $$ SELECT 0 FROM pg_sleep(CASE current_setting('quantadb.node_name') WHEN 'n1' THEN 600 ELSE 0 END) $$;
	CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM stall(); RETURN NULL; END';
	CREATE CONSTRAINT TRIGGER late AFTER INSERT ON slow INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION late()});

# Fields: name, setup SQL, messages in flight at the kill, their response; then further messages and responses.
my $rolled_back = [ query('ROLLBACK'), 'C:ROLLBACK Z:I' ];
my $begin = 'BEGIN; SET LOCAL quantadb.router_replay = off';
my @idle = (
	[ 'settings', q{SET work_mem = '77MB'; SELECT set_config('app.user', 'o''x', false); SET LOCAL work_mem = '1MB';
		SET LOCAL search_path = x; SET log_min_duration_statement = '1h'; SET ROLE clerk}, '', undef,
		[ query(q{SELECT current_setting('work_mem'), current_setting('app.user'), current_schema,
			current_setting('log_min_duration_statement'), current_user}), q{T D:77MB|o'x|public|1h|clerk C:SELECT 1 Z:I} ] ],
	[ 'session user', 'SET SESSION AUTHORIZATION clerk', '', undef, [ query('TABLE t'), 'E:42501 Z:I' ] ],
	[ 'PREPARE', 'PREPARE a AS SELECT 1; PREPARE b AS SELECT 2; DEALLOCATE a', '', undef,
		[ query('EXECUTE b'), 'T D:2 C:SELECT 1 Z:I' ], [ query('EXECUTE a'), 'E:26000 Z:I' ] ],
	[ 'open transaction', "$begin; CREATE TABLE u (); SAVEPOINT s", '', undef, [ query('TABLE u'), 'E:40001 Z:E' ],
		[ query('SELECT 1'), 'E:25P02 Z:E' ], [ query('ROLLBACK TO s'), 'E:40001 Z:E' ], $rolled_back,
		[ query('TABLE u'), 'E:42P01 Z:I' ] ],
	[ 'its COMMIT', "$begin; INSERT INTO t VALUES (-1)", '', undef, [ query('COMMIT'), 'E:40001 Z:I' ] ],
	[ 'its ROLLBACK', "$begin; INSERT INTO t VALUES (-2)", '', undef, $rolled_back ],
	[ 'pins that are gone', 'CREATE TEMP TABLE a () ON COMMIT DROP; LISTEN a; UNLISTEN a; DECLARE c CURSOR WITH HOLD FOR SELECT;
		CLOSE c; SELECT pg_advisory_lock(2), pg_advisory_unlock(2)', '', undef, [ query('SELECT 1'), 'T D:1 C:SELECT 1 Z:I' ] ],
	map { [ $_, $_, '', 'FATAL:08006 closed' ] }
	  'CREATE TEMP TABLE a ()', 'LISTEN a', 'SELECT pg_advisory_lock(1)', 'DECLARE c CURSOR WITH HOLD FOR SELECT', q{LOAD 'auto_explain'});
push @idle, [ 'large settings', q{SET app.large = '} . 'x' x 300_000 . q{'}, '', 'FATAL:08006 closed' ];
my @running = (
	[ 'statement', '', query('INSERT INTO t SELECT 1 + stall()'), 'C:INSERT 0 1 Z:I' ],
	[ 'pipeline', '', parse('p', 'INSERT INTO t SELECT $1 + stall()') . message('H', '') . execute('p', 2) . sync . execute('p', 3) . sync,
		'1 2 C:INSERT 0 1 Z:I', [ '', '2 C:INSERT 0 1 Z:I' ] ],
	[ 'not to be sent again', 'SET quantadb.router_resend = off', query('INSERT INTO t SELECT -3 + stall()'), 'E:40001 Z:I' ],
	[ 'too long to keep', '', query('INSERT INTO t SELECT -4 + stall()' . ' ' x 2e6), 'E:40001 Z:I' ],
	[ 'half a result', '', parse('', 'SELECT 1') . execute('') . message('H', '') . parse('', 'SELECT stall()') . execute('') . sync,
		'1 2 D:1 C:SELECT 1 E:40001 Z:I' ],
	[ 'in a transaction', $begin, query('INSERT INTO t SELECT -5 + stall()'), 'E:40001 Z:E', $rolled_back ],
	[ 'COMMIT that did not', "$begin; INSERT INTO slow VALUES (1)", query('COMMIT'), 'E:40001 Z:I' ],
	[ 'COMMIT that is replayed', 'BEGIN; INSERT INTO slow VALUES (2)', query('COMMIT'), 'C:COMMIT Z:I', [ query('TABLE slow'), 'T D:2 C:SELECT 1 Z:I' ] ],
	[ 'procedure', '', query(q{DO 'BEGIN INSERT INTO t VALUES (4); COMMIT; PERFORM stall(); END'}), 'FATAL:QD002 closed' ],
	[ 'script', 'BEGIN', query('INSERT INTO t VALUES (5); COMMIT; SELECT stall()'), 'FATAL:QD002 closed' ]);
my @committed = (
	[ 'RETURNING', '', query(q{INSERT INTO t VALUES (6) RETURNING x, 'top' || 'secret'}), 'T D:6|topsecret C:INSERT 0 1 Z:I' ],
	[ 'extended', '', parse('p', 'INSERT INTO t VALUES ($1)') . execute('p', 7) . sync, '1 2 C:INSERT 0 1 Z:I',
		[ execute('p', 8) . sync, '2 C:INSERT 0 1 Z:I' ] ],
	[ 'many parameters', '', parse('', 'INSERT INTO wide VALUES ' . join(', ', map { "(\$$_)" } 1 .. 3000)) . execute('', 1 .. 3000) . sync,
		'1 2 C:INSERT 0 3000 Z:I' ],
	[ 'COMMIT', q{BEGIN; SET work_mem = '9MB'; INSERT INTO t VALUES (9)}, query('COMMIT; -- done'), 'C:COMMIT Z:I',
		[ query('SHOW work_mem'), 'T D:9MB C:SHOW Z:I' ] ],
	[ 'extended COMMIT', 'BEGIN; INSERT INTO t VALUES (10)', parse('', 'COMMIT') . execute('') . sync, '1 2 C:COMMIT Z:I' ],
	[ 'COPY', '', query('COPY t FROM STDIN') . message('d', "11\n") . message('c', ''), 'G C:COPY 1 Z:I' ],
	[ 'NOTIFY', 'BEGIN; NOTIFY b', query('COMMIT'), 'C:COMMIT Z:I' ],
	[ 'DDL', '', query('CREATE TABLE made ()'), 'C:CREATE TABLE Z:I' ],
	[ 'PREPARE TRANSACTION', 'BEGIN; INSERT INTO t VALUES (12)', query(q{PREPARE TRANSACTION 'a'}), 'C:PREPARE TRANSACTION Z:I',
		[ query(q{COMMIT PREPARED 'a'}), 'C:COMMIT PREPARED Z:I' ] ],
	[ 'COMMIT PREPARED', q{BEGIN; INSERT INTO t VALUES (13); PREPARE TRANSACTION 'b'}, query(q{COMMIT PREPARED 'b'}), 'C:COMMIT PREPARED Z:I' ],
	[ 'ROLLBACK PREPARED', q{BEGIN; INSERT INTO t VALUES (-9); PREPARE TRANSACTION 'c'}, query(q{ROLLBACK PREPARED 'c'}), 'C:ROLLBACK PREPARED Z:I' ],
	[ 'COMMIT AND CHAIN', 'BEGIN; CREATE TABLE chained ()', query('COMMIT AND CHAIN'), 'FATAL:QD002 closed' ],
	[ 'long result', '', query(q{INSERT INTO t VALUES (14) RETURNING repeat('x', 9000)}), qr/FATAL:QD001 closed$/ ],
	[ 'pinned COMMIT', 'BEGIN; LISTEN a; INSERT INTO t VALUES (15)', query('COMMIT'), 'C:COMMIT Z:I', [ '', 'FATAL:08006 closed' ] ]);

my %session = map { $_->[0] => QuantaSession->new($c, 3) } @idle, @running, @committed;
$session{ $_->[0] }->sql($_->[1]) for @idle, @running, @committed;
is($session{ $_->[0] }->ask('SELECT'), 'T D: C:SELECT 1 Z:I', "no warning after $_->[0]") for grep { defined $_->[3] } @idle;
my $begun = QuantaSession->new($c, 3);
is($begun->put(parse('', 'BEGIN'), execute(''), message('H', ''))->answer('C'), '1 2 C:BEGIN', 'a BEGIN has its tag');
my $parsed = QuantaSession->new($c, 2);
like($parsed->put(parse('', '') x 130_000, sync)->answer, qr/1 Z:I$/, 'a long batch pins no session');
is($parsed->put(parse('a', 'SELECT 1'), parse('b', 'SELECT 2'), message('C', "Sa\0"), parse('', 'SELECT 3'), sync)->answer,
	'1 1 3 1 Z:I', 'statements are prepared');
my $copying = QuantaSession->new($c, 2);
is($copying->put(parse('', 'COPY t FROM STDIN'), execute(''), sync, message('d', "-6\n"))->answer('G'), '1 2 G', 'a COPY runs');

sub waiting_for
{
	my ($event, $n) = @_;
	my @pids;
	$c->wait_for(sub { (@pids = split(/\n/, $c->sql(1, "SELECT pid FROM pg_stat_activity JOIN quantadb_routed_sessions USING (pid)
		WHERE wait_event = '$event'"))) == $n }, 30, "$n sessions wait in $event");
	return @pids;
}

$session{ $_->[0] }->put($_->[2]) for @running;
waiting_for('PgSleep', scalar @running);
# The replicas get these commits, and their backends never learn of it.
$c->signal_receivers('STOP', 1);
$session{ $_->[0] }->put($_->[2]) for @committed;
$c->signal('STOP', waiting_for('SyncRep', scalar @committed));
$c->signal_receivers('CONT', 1);
$c->wait_replayed($_, 1) for 2, 3;
$c->kill_all(1);

for my $case (@idle, @running, @committed)
{
	my ($name, undef, undef, $answer, @then) = @$case;
	my $s = $session{$name};
	like($s->answer, ref $answer ? $answer : qr/^\Q$answer\E$/, "$name: $answer") if defined $answer;
	is($s->put($_->[0])->answer, $_->[1], "$name, then: $_->[1]") for @then;
}
is($begun->put(sync)->answer . ' ' . $begun->ask('COMMIT'), 'Z:T C:COMMIT Z:I', 'the block of that BEGIN is intact');
like($session{'LISTEN a'}{error}, qr/because it has an active LISTEN/, 'a session that ends is told why');
is($parsed->put(execute(''), execute('b'), execute('a'), sync)->answer, '2 D:3 C:SELECT 1 2 D:2 C:SELECT 1 E:26000 Z:I',
	'prepared statements are as they were');
is($copying->put(message('d', "-7\n"), message('c', ''), sync)->answer, 'E:40001 Z:I', 'the COPY is rolled back');
is($copying->sql(q{SELECT string_agg(x::text, ' ' ORDER BY x) FROM t}), "@{[ 1 .. 15 ]}", 'each row is there once, or not at all');
is($c->sql(3, 'SELECT resent, recovered FROM quantadb_router'), '3|12', 'the router has counted');
like(($c->http(3, '/metrics'))[1], qr/^quantadb_router_recovered_total 12$/m, 'also for Prometheus');
my $wal = join('', map { QuantaCluster::slurp($_) } glob($c->node(3)->{data} . '/pg_wal/0*'));
ok($wal =~ /qdb r1/ && $wal !~ /topsecret/, 'receipts show no results');

# A commit that only the dead primary had, with and without a wait for the quorum.
$c->start(1);
$c->wait_complete;
my $p = $c->await_primary;
my ($through) = $c->all_but($p);
$c->await_routers($through);
my ($hasty, $patient) = map { QuantaSession->new($c, $through) } 1, 2;
$c->signal_receivers('STOP', $p);
$hasty->sql('SET synchronous_commit = local; INSERT INTO t VALUES (-8)');
$patient->put(query('INSERT INTO t VALUES (16)'));
$c->wait_for(sub { $c->sql($p, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE '%(16)'}) }, 30, 'it waits');
$c->diverge($p);
is($patient->answer, 'C:INSERT 0 1 Z:I', 'what no other node had is sent again');
is($patient->sql('SELECT count(*), min(x) FROM t'), '16|1', 'and is there once');
is($hasty->answer, 'FATAL:08006 closed', 'a session whose commits are lost does not go on');
done_testing();
