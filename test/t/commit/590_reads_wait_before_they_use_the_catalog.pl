# A strict or session read that begins on a lagging replica gives the same answer as the primary, even if the
# catalog has changed, and however the statement arrives.  Commands that read nothing do not wait.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => <<'CONF');
quantadb.read_timeout = 2min
quantadb.router_timeout = 2min
max_connections = 150
autovacuum = off
plan_cache_mode = force_generic_plan
CONF
$c->await_routers;
$c->sql(1, <<'SQL');
CREATE TABLE events (x int) PARTITION BY LIST (x);
CREATE TABLE spare AS SELECT 1 AS x;
CREATE TYPE color AS ENUM ('red');
CREATE FUNCTION price() RETURNS int LANGUAGE sql STABLE AS 'SELECT 0';
CREATE SCHEMA live CREATE TABLE stock (x int);
CREATE SCHEMA staged CREATE TABLE stock (x int);
INSERT INTO staged.stock VALUES (5);
CREATE FUNCTION evaluate(q text, OUT r int) LANGUAGE plpgsql STABLE AS 'BEGIN EXECUTE q INTO r; END';
CREATE PROCEDURE run(q text, OUT r int) LANGUAGE plpgsql AS 'BEGIN COMMIT; EXECUTE q INTO r; END';
SQL

sub session
{
	my ($i, $port, $options) = @_;
	return QuantaAsyncSession->new(@{ $c->node($i) }{ 'host', $port }, database => 'postgres', options => $options);
}

sub pause_replay
{
	for my $i (2, 3)
	{
		$c->wait_replayed($i, 1);
		$c->sql($i, 'SELECT pg_wal_replay_pause()');
		$c->wait_for(sub { $c->sql($i, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 60, "n$i pauses");
	}
	return;
}

# Lets replay continue once each of these sessions is waiting or has its {answer}.
sub finish
{
	my (@sessions) = @_;
	my $waiting = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND wait_event_type = 'Extension'};
	$_->{answer} = undef for @sessions;
	$c->wait_for(
		sub {
			$_->{answer} //= $_->poll(0) for @sessions;
			return $c->sql(2, $waiting) + $c->sql(3, $waiting) == grep { !defined $_->{answer} } @sessions;
		},
		60, 'the reads wait');
	$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
	$_->{answer} //= $_->answer for @sessions;
	return;
}

# For each way to run a query: the request before the change, and the read.  The query returns one number.
# COPY and EXPLAIN show that as a number of rows.
sub ways
{
	my ($q) = @_;
	my ($nothing, $bind) = (query(''), execute('p') . sync);
	my $prepare = parse('p', $q) . $bind;
	my $begin = parse('', 'BEGIN') . execute('');
	my $rows = "SELECT generate_series(1, evaluate(\$\$$q\$\$) + ($q))";
	my $explain = "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF, BUFFERS OFF) $rows";
	return (
		'Query' => [ query($q), query($q) ],
		'several statements' => [ $nothing, query("SHOW work_mem; $q; $q") ],
		'Parse and Bind' => [ $nothing, $prepare ],
		'cached plan' => [ $prepare, $bind ],
		'cached plan after Describe' => [ $prepare, message('D', "Sp\0") . $bind ],
		'cached plan in a transaction' => [ $begin . $prepare, $bind ],
		'cached plan after an earlier Parse' => [ $begin . parse('p', $q) . sync, $bind ],
		'cached plan without a search path' =>
		  [ parse('', q{SELECT set_config('search_path', '', false)}) . execute('') . $prepare, $bind ],
		'cached EXPLAIN' => [ parse('p', $explain) . $bind, $bind ],
		'EXECUTE' => [ query("PREPARE p AS $rows; EXECUTE p"), query('EXECUTE p') ],
		'READ COMMITTED' => [ query("BEGIN; $q"), query($q) ],
		'savepoint' => [ query("BEGIN; SAVEPOINT s; $q"), query("ROLLBACK TO s; $q") ],
		'REPEATABLE READ' => [ query($q), query("BEGIN ISOLATION LEVEL REPEATABLE READ; $q") ],
		'COPY' => [ query($q), query("COPY ($rows) TO STDOUT") ],
		'cursor' => [ query('BEGIN'), query("DECLARE c CURSOR FOR $q; FETCH c") ],
		'EXPLAIN' => [ $nothing, query($explain) ],
		'DO' => [ $nothing, query("DO \$\$ BEGIN RAISE NOTICE '%', ($q); END \$\$") ],
		'CALL' => [ $nothing, query("CALL run(\$\$$q\$\$, NULL)") ],
		'function' => [ query("BEGIN; $q"), query("SELECT evaluate(\$\$$q\$\$)") ]);
}

my $oracle = session(1, 'sql', '');
my %readers;

# The lock keeps a routed session on its replica.
sub reset_session
{
	my ($session, $request) = @_;
	$session->sql('ROLLBACK; DEALLOCATE ALL; RESET search_path; SELECT pg_advisory_lock_shared(1)');
	return $session->put($request)->answer !~ /\bE:/;
}

# Skips the ways that have to use an object before it exists.
sub compare
{
	my ($what, $change, $q, %ways) = @_;
	%ways = ways($q) unless %ways;
	my @ways = grep { reset_session($oracle, $ways{$_}[0]) } sort keys %ways;
	$oracle->sql('ROLLBACK');
	for my $way (@ways)
	{
		$readers{$way} //= [ map { (session(2, 'sql', $_), session(1, 'router', "$_ -c quantadb.route=replica")) }
			  map { "-c quantadb.read_consistency=$_" } qw(strict session) ];
		reset_session($_, $ways{$way}[0]) or die "$way: $_->{error}" for @{ $readers{$way} };
	}
	pause_replay();
	$c->sql(1, $change);
	my $lsn = $c->sql(1, 'SELECT quantadb_last_commit_lsn()');
	for my $way (@ways)
	{
		$_->sql("SET quantadb.min_lsn = '$lsn'" . ($way eq 'savepoint' ? '; SAVEPOINT s' : '')) for @{ $readers{$way} }[ 2, 3 ];
		$_->put($ways{$way}[1]) for @{ $readers{$way} };
	}
	finish(map { @{ $readers{$_} } } @ways);
	for my $way (@ways)
	{
		reset_session($oracle, $ways{$way}[0]);
		my $expected = $oracle->put($ways{$way}[1])->answer;
		die "$what, $way: $oracle->{error}" if $expected =~ /\bE:/;
		is_deeply([ map { $_->{answer} } @{ $readers{$way} } ], [ ($expected) x 4 ], "$what: $way");
		$_->sql('ROLLBACK') for $oracle, @{ $readers{$way} };
	}
	$c->wait_replayed($_, 1) for 2, 3;
	return;
}

$c->wait_replayed($_, 1) for 2, 3;
$c->wait_for(sub { session(1, 'router', '-c quantadb.route=replica')->sql('SELECT pg_is_in_recovery()') eq 't' },
	60, 'the router uses the replicas');
compare('a new partition', 'ALTER TABLE events ATTACH PARTITION spare FOR VALUES IN (1)', 'SELECT count(*) FROM public.events');
is(scalar(grep { $_->sql('SELECT pg_is_in_recovery()') ne 't' } map { @$_ } values %readers), 0, 'all reads ran on replicas');
compare('a replaced function', q{CREATE OR REPLACE FUNCTION price() RETURNS int LANGUAGE sql STABLE AS 'SELECT 7'}, 'SELECT price()');
compare('a new table', 'CREATE TABLE fresh AS SELECT 2 AS x', 'SELECT x FROM fresh');
compare('a new schema', 'CREATE SCHEMA tenant; CREATE TABLE tenant.t AS SELECT 3 AS x', 'SELECT x FROM tenant.t');
compare('a swapped schema', 'ALTER SCHEMA live RENAME TO old; ALTER SCHEMA staged RENAME TO live', 'SELECT count(*) FROM live.stock');
compare('a new schema in the search path', 'CREATE SCHEMA postgres; CREATE TABLE postgres.fresh AS SELECT 4 AS x', 'SELECT x FROM fresh');
compare('a new label', q{ALTER TYPE color ADD VALUE 'blue'}, undef,
	'cached plan' => [ parse('p', 'SELECT $1::color') . sync, execute('p', 'blue') . sync ]);
compare('a copied table', 'CREATE TABLE copied AS SELECT 1', undef, COPY => [ query(''), query('COPY copied TO STDOUT') ]);
%readers = ();

my $reader = session(2, 'sql', '-c quantadb.read_consistency=strict');
$reader->put(parse('p', 'SELECT price()'), message('H', ''));
is($reader->QuantaSession::answer('1'), '1', 'a statement is parsed');
pause_replay();
$c->sql(1, q{CREATE OR REPLACE FUNCTION public.price() RETURNS int LANGUAGE sql STABLE AS 'SELECT 8'});
finish($reader->put(execute('p'), sync));
is($reader->{answer}, '2 D:8 C:SELECT 1 Z:I', 'a Bind that is sent later waits again');

$reader->sql('BEGIN; TABLE copied');
pause_replay();
$c->sql(1, 'ALTER TABLE copied ADD y int');
finish($reader->put(query('TABLE copied')));
is($reader->{answer}, 'E:40001 Z:E', 'a read fails if its transaction holds a lock that replay needs');
$reader->sql('ROLLBACK');

# Replay now stays paused.  A routed read moves, and does not wait for the lock that its replica has replayed.
my @routed = map { session(1, 'router', "-c quantadb.route=replica -c quantadb.read_consistency=strict -c quantadb.read_timeout=$_") } '2min', 0, 0;
$routed[0]->sql('PREPARE p AS SELECT price()');
$routed[1]->sql('SELECT pg_advisory_lock_shared(1)');
$oracle->sql('BEGIN; ALTER TABLE copied DROP y');
$c->sql(1, 'INSERT INTO events VALUES (1)');
pause_replay();
$oracle->sql('COMMIT');
my $lsn = $oracle->sql('SELECT quantadb_last_commit_lsn()');
$routed[1]->put(query('SELECT price()'));
is($routed[0]->ask('TABLE copied'), 'T D:1 C:SELECT 1 Z:I', 'a read of a locked table leaves stalled replicas');
is($routed[0]->sql('EXECUTE p'), '8', 'and keeps its prepared statements');
$routed[2]->sql(q{SET quantadb.max_read_lag = '1ms'});
is($routed[2]->sql('SELECT price(); TABLE copied'), '1', 'the lag limit ends the wait of a routed read');

for my $level (qw(strict session))
{
	$reader = session(2, 'sql', "-c quantadb.read_consistency=$level -c quantadb.min_lsn=$lsn -c quantadb.read_timeout=100ms");
	my @commands = ('BEGIN', 'SAVEPOINT s', 'ROLLBACK TO s', 'COMMIT', 'BEGIN', 'ROLLBACK', 'SHOW ALL', 'SET ROLE NONE',
		q{SET default_text_search_config = 'pg_catalog.simple'}, 'RESET ALL', 'DEALLOCATE ALL', 'CLOSE ALL', 'DISCARD ALL');
	is(join(', ', grep { $reader->ask($_) =~ /\bE:/ } @commands), '', "$level: other commands do not wait");
	is(join(', ', grep { $reader->put(parse('', $_), execute(''), sync)->answer =~ /\bE:/ } @commands), '', 'nor if they are prepared');
	is($reader->ask('TABLE missing'), 'E:55000 Z:I', 'a read times out');
	is($reader->ask('BEGIN; SET LOCAL quantadb.read_consistency = eventual; SELECT count(*) FROM quantadb_nodes; COMMIT; TABLE missing'),
		'C:BEGIN C:SET T D:3 C:SELECT 1 C:COMMIT E:55000 Z:I', 'one transaction can monitor the node');
}
is($reader->ask('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1'), 'C:BEGIN E:55000 Z:E', 'a session read reports the timeout, not its BEGIN');
finish($routed[1]);
is($routed[1]{answer}, 'T D:8 C:SELECT 1 Z:I', 'a read without a timeout keeps waiting');

$c->wait_replayed(2, 1);
$reader->sql(q{ROLLBACK; SET default_transaction_isolation = 'repeatable read'});
is($reader->ask('TABLE copied'), 'T D:1 C:SELECT 1 Z:I', 'a current replica serves a session read at REPEATABLE READ');
done_testing();
