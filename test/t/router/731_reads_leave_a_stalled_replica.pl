# A routed read leaves a stalled replica even if it waits for a lock, or if it follows a BEGIN in the same request.  A
# direct read fails in time.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => <<'CONF');
quantadb.read_timeout = 2min
quantadb.router_timeout = 2min
quantadb.router_rebalance = off
autovacuum = off
max_standby_streaming_delay = 5min
CONF
$c->await_routers;

sub session
{
	my ($i, $port, @settings) = @_;
	my $options = join(' ', map { "-c quantadb.$_" } @settings);
	return QuantaAsyncSession->new(@{ $c->node($i) }{ 'host', $port }, database => 'postgres', options => $options);
}

# The settings come last, so that a stall of the machine does not move the session early.
sub routed
{
	my (@settings) = @_;
	my $session;
	$c->wait_for(sub { ($session = session(1, 'router', 'route=replica'))->sql('SELECT pg_is_in_recovery()') eq 't' },
		60, 'the router uses a replica');
	$session->sql("SET quantadb.$_") for @settings;
	return $session;
}

sub with_begin { my ($sql) = @_; return parse('', 'BEGIN READ ONLY') . execute('') . parse('', $sql) . execute('') . sync }

my $primary = session(1, 'sql');
$primary->sql('CREATE TABLE t (x int); CREATE TABLE migrated AS SELECT 1 AS x');
$c->wait_replayed($_, 1) for 2, 3;
my %routed = map { $_ => routed('read_consistency = strict') } qw(jdbc query several notice commit prepared);
$routed{prepared}->sql('PREPARE p AS TABLE t');
$routed{$_} = routed(q{max_read_lag = '1s'}) for qw(limited limited_jdbc);
$routed{session} = routed('read_consistency = session');
$routed{commit}->sql('BEGIN; SET LOCAL quantadb.read_consistency = eventual; LOCK t IN ACCESS SHARE MODE');

$primary->sql('BEGIN; ALTER TABLE migrated ADD y int');
$c->sql(1, 'CREATE TABLE flushed ()');
$c->wait_replayed($_, 1) for 2, 3;
my $patient = session(2, 'sql', 'read_consistency=session')->put(query('SELECT x FROM migrated'));
for my $i (2, 3)
{
	$c->sql($i, 'SELECT pg_wal_replay_pause()');
	$c->wait_for(sub { $c->sql($i, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 60, "n$i pauses");
}
$primary->sql('INSERT INTO t VALUES (1); COMMIT');

my ($timed, $limited) = (session(2, 'sql', 'read_consistency=session', 'read_timeout=1s'), session(2, 'sql', 'max_read_lag=1s'));
$_->put(query('SELECT x FROM migrated')) for $timed, $limited, @routed{qw(limited session)};
$routed{jdbc}->put(with_begin('TABLE t'));
$routed{prepared}->put(with_begin('EXECUTE p'));
$routed{query}->put(query('BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL work_mem = 100; TABLE t'));
$routed{several}->put(query('TABLE t; TABLE t'));
$routed{notice}->put(query(q{SET LOCAL quantadb.read_timeout = '2s'; BEGIN; BEGIN; TABLE t}));
$routed{commit}->put(query(q{COMMIT; SET LOCAL quantadb.read_timeout = '2s'; TABLE t}));

is($routed{jdbc}->answer, '1 2 C:BEGIN 1 2 D:1 C:SELECT 1 Z:T', 'a read moves with the BEGIN of its request');
is($routed{prepared}->answer, '1 2 C:BEGIN 1 2 D:1 C:SELECT 1 Z:T', 'also from a replica that had to fetch its statement');
is($routed{query}->answer, 'C:BEGIN C:SET T D:1 C:SELECT 1 Z:T', 'and with the other statements of its Query');
is($routed{several}->answer, 'T D:1 C:SELECT 1 T D:1 C:SELECT 1 Z:I', 'also without BEGIN');
like($routed{notice}->answer, qr/^C:SET C:BEGIN N:.* C:BEGIN E:55000 Z:E$/, 'it stays once the client has a result');
is($routed{commit}->answer, 'C:COMMIT C:SET E:55000 Z:I', 'or if its request has ended a transaction');
is($routed{session}->answer, 'T D:1 C:SELECT 1 Z:I', 'a session read moves away from a lock of stalled replay');
is($routed{limited}->answer, 'T D:1 C:SELECT 1 Z:I', 'so does a read with a lag limit');
is($timed->answer, 'E:55000 Z:I', 'a direct read times out');
is($timed->ask('SELECT x FROM migrated'), 'E:55000 Z:I', 'each time');
is($limited->answer, 'E:55000 Z:I', 'or exceeds its lag limit');
$c->wait_for(sub { session(3, 'sql', 'max_read_lag=1s')->ask('TABLE t') =~ /E:55000/ }, 60, 'n3 lags too');
is($routed{limited_jdbc}->put(with_begin('TABLE t'))->answer, '1 2 C:BEGIN 1 2 D:1 C:SELECT 1 Z:T',
	'the lag limit moves a read with its BEGIN');

$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
is($patient->answer, 'T D:1 C:SELECT 1 Z:I', 'a read gets the lock when replay continues');
done_testing();
