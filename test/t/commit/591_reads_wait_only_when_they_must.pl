# The wait of a strict or session read neither fails ordinary work nor keeps a routed session on a stalled replica.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => <<'CONF');
quantadb.read_timeout = 30s
quantadb.router_timeout = 2min
quantadb.router_rebalance = off
autovacuum = off
hot_standby_feedback = off
CONF
$c->await_routers;

sub session
{
	my ($i, $port, $options, @more) = @_;
	return QuantaAsyncSession->new(@{ $c->node($i) }{ 'host', $port }, database => 'postgres', options => $options, @more);
}

sub reader { my ($level, @more) = @_; return session(2, 'sql', "-c quantadb.read_consistency=$level", @more) }
sub routed { my ($level) = @_; return session(1, 'router', "-c quantadb.route=replica -c quantadb.read_consistency=$level") }
sub extended { my ($sql) = @_; return parse('', $sql) . execute('') . sync }

my ($primary, $replica, $other_replica) = map { session($_, 'sql', '') } 1 .. 3;

sub pause_replay
{
	my ($i, $session) = @_;
	$c->wait_replayed($i, 1);
	$session->sql('SELECT pg_wal_replay_pause()');
	$c->wait_for(sub { $session->sql('SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 60, "n$i pauses");
	return;
}

# Returns when each of these sessions has that type of wait event, or its {answer}.
sub await_waits
{
	my ($type, @sessions) = @_;
	my $waiting = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND wait_event_type = '$type'";
	$_->{answer} = undef for @sessions;
	$c->wait_for(
		sub {
			$_->{answer} //= $_->poll(0) for @sessions;
			return $replica->sql($waiting) == grep { !defined $_->{answer} } @sessions;
		},
		60, 'the reads wait');
	return;
}

sub finish
{
	my (@sessions) = @_;
	await_waits('Extension', @sessions);
	$replica->sql('SELECT pg_wal_replay_resume()');
	return map { $_->{answer} // $_->answer } @sessions;
}

$primary->sql(<<'SQL');
CREATE TABLE t AS SELECT 1 AS x;
CREATE TABLE busy AS SELECT 1 AS x;
CREATE TABLE spare AS SELECT 1 AS x;
CREATE TABLE events (x int) PARTITION BY LIST (x);
CREATE PROCEDURE total(OUT n int) LANGUAGE plpgsql AS 'BEGIN SELECT count(*) INTO n FROM t, pg_advisory_xact_lock_shared(1); n := n + 1; END';
CREATE ROLE alice LOGIN SUPERUSER;
CREATE SCHEMA alice CREATE VIEW v AS SELECT 1;
CREATE SCHEMA bob CREATE VIEW v AS SELECT 2;
CREATE ROLE tenant;
CREATE ROLE app LOGIN IN ROLE tenant;
GRANT SELECT ON t TO tenant;
SQL
my $has_login_triggers = $primary->sql('SHOW server_version_num') >= 170000;
$c->wait_replayed(2, 1);

my @readers = map { reader('strict') } 1 .. 3;
$_->sql('BEGIN; PREPARE p AS TABLE t') for @readers;
$readers[$_]->put(extended($_ == 2 ? 'EXECUTE p' : 'TABLE t'))->answer for 0 .. 2;
is($readers[0]->put(message('D', "P\0"), message('E', "\0" x 5), sync)->answer, 'T C:SELECT 0 Z:T', 'a finished portal can still be used');
pause_replay(2, $replica);
$primary->sql($_) for 'UPDATE busy SET x = 2', 'VACUUM busy', 'UPDATE busy SET x = 3';
is_deeply([ finish($readers[0]->put(query('TABLE busy')), map { $_->put(extended('TABLE busy')) } @readers[ 1, 2 ]) ],
	[ 'T D:3 C:SELECT 1 Z:T', ('1 2 D:3 C:SELECT 1 Z:T') x 2 ], 'and does not block the replay that the next query waits for');
$_->sql('ROLLBACK') for @readers;
my $fetch = message('E', "\0" . pack('N', 1));
is($readers[0]->put(parse('', 'VALUES (1), (2)'), message('B', "\0" x 8), $fetch, parse('q', 'TABLE t'), $fetch, sync)->answer,
	'1 2 D:1 s 1 D:2 s Z:I', 'a suspended portal keeps its rows');

# The replica falls behind while these commands wait for a lock.
@readers = map { reader('strict') } 1 .. 5;
my $block = q{DO $$ DECLARE s text; BEGIN s := pg_advisory_xact_lock_shared(1); RAISE NOTICE '%%', (SELECT count(*) FROM %s); END $$};
$replica->sql('SELECT pg_advisory_lock(1)');
$readers[0]->put(query('CALL total(NULL)'));
$readers[1]->put(query('EXPLAIN ANALYZE SELECT FROM t, pg_advisory_xact_lock_shared(1) WHERE x > 0'));
$readers[2]->put(query(sprintf($block, 'busy')));
$readers[3]->put(query(sprintf($block, 'events')));
$readers[4]->put(query(sprintf($block, 'created')));
await_waits('Lock', @readers);
pause_replay(2, $replica);
$primary->sql('INSERT INTO busy VALUES (1); ALTER TABLE events ATTACH PARTITION spare FOR VALUES IN (1); CREATE TABLE created ()');
$replica->sql('SELECT pg_advisory_unlock(1)');
is($readers[0]->answer, 'T D:2 C:CALL Z:I', 'CALL does not wait after its last query');
like($readers[1]->answer, qr/C:EXPLAIN Z:I$/, 'nor does EXPLAIN ANALYZE');
my @answers = finish(@readers[ 2 .. 4 ]);
is($answers[0], 'N:2 C:DO Z:I', 'a query in a block sees rows that are newer than the block');
is("@answers[ 1, 2 ]", 'N:1 C:DO Z:I N:0 C:DO Z:I', 'and a newer partition or table');

my $reader = reader('strict -c session_preload_libraries=auto_explain -c auto_explain.log_min_duration=0');
$reader->sql('BEGIN');
$reader->put(parse('p', 'SELECT x FROM t WHERE x > 0'), execute('p'), sync)->answer;
for my $portal ('finished', 'suspended')
{
	$primary->sql("CREATE TABLE $portal ()");
	is($reader->put(message('B', "\0p" . "\0" x 7), $fetch, sync)->answer, '2 D:1 s Z:T', "auto_explain of a $portal portal does not fail the next query");
}
$reader->sql('ROLLBACK');

my $app = reader('strict', user => 'app');
@readers = map { reader($_, user => 'alice') } qw(strict session);
$_->sql('TABLE v') for @readers;
pause_replay(2, $replica);
$primary->sql('ALTER ROLE alice RENAME TO bob; REVOKE tenant FROM app');
my $lsn = $primary->sql('SELECT quantadb_last_commit_lsn()');
$readers[1]->sql("SET quantadb.min_lsn = '$lsn'");
@answers = finish($app->put(query('SET LOCAL ROLE tenant; TABLE t')), map { $_->put(query('TABLE v')) } @readers);
is(shift @answers, 'E:42501 Z:I', 'SET ROLE sees a REVOKE');
is_deeply(\@answers, [ ('T D:2 C:SELECT 1 Z:I') x 2 ], 'the search path follows a renamed role');

# Both replicas now stay paused.
$primary->sql(<<'SQL') if $has_login_triggers;
CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN IF pg_is_in_recovery() THEN RETURN; END IF; END';
CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet();
SQL
$c->wait_replayed($_, 1) for 2, 3;
$c->wait_for(sub { routed('eventual')->sql('SELECT pg_is_in_recovery()') eq 't' }, 60, 'the router uses the replicas');
my @routed = map { routed($_) } 'strict', 'strict', 'strict', 'session';
is(join('', map { $_->sql('SELECT pg_is_in_recovery()') } @routed), 'tttt', 'the routed sessions are on replicas');
$routed[0]->sql('BEGIN');
$routed[0]->put(extended('TABLE t'))->answer;
$routed[1]->sql('BEGIN');
my $limited = reader('strict -c quantadb.max_read_lag=1ms');
my $hurried = reader('session -c quantadb.read_timeout=0');
pause_replay(2, $replica);
pause_replay(3, $other_replica);
$primary->sql('TRUNCATE busy');
$lsn = $primary->sql('SELECT quantadb_last_commit_lsn()');
$_->sql("SET quantadb.min_lsn = '$lsn'") for $routed[3], $hurried;

my $begin = 'BEGIN ISOLATION LEVEL REPEATABLE READ';
$routed[0]->put(query('TABLE busy'));
$routed[1]->put(extended('SET LOCAL ROLE tenant'));
$_->put(extended($begin)) for @routed[ 2, 3 ];
$limited->put(query('TABLE t'));
$hurried->put(query($begin));

is($routed[0]->answer, 'T C:SELECT 0 Z:T', 'a transaction leaves a second stalled replica during its replay');
is($routed[1]->answer, '1 2 C:SET Z:T', 'SET ROLE leaves stalled replicas');
is($_->answer . ' ' . $_->ask('TABLE busy'), '1 2 C:BEGIN Z:T T C:SELECT 0 Z:T', 'so does the first query at REPEATABLE READ') for @routed[ 2, 3 ];
$limited->answer;
like($limited->{error}, qr/too far behind/, 'the lag limit ends the wait of a direct read');
is($hurried->answer, 'C:BEGIN Z:T', 'BEGIN does not wait');
$hurried->sql($_) for 'ROLLBACK', q{SET default_transaction_isolation = 'repeatable read'};
is($hurried->put(query(q{SET quantadb.read_consistency = session; SET quantadb.min_lsn = '0/1'}))->poll(30),
	'C:SET C:SET Z:I', 'a session can lower its position without waiting for the old one');
SKIP:
{
	skip 'login triggers need PostgreSQL 17', 2 unless $has_login_triggers;
	is(eval { reader("$_ -c quantadb.min_lsn=$lsn -c quantadb.read_timeout=100ms")->ask('TABLE missing') } // $@,
		'E:55000 Z:I', "$_: a login trigger does not wait, but the first query does") for qw(strict session);
}
done_testing();
