# After random DDL and writes, strict and session reads on a replica give the same answers as on the primary, errors
# included: in every way that a query can arrive, at both isolation levels, whether the replica is behind or current,
# and while it is promoted.  QUANTADB_SEED and QUANTADB_ROUNDS choose other runs.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaRandom;
use QuantaReads qw(draw_way);
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $random = QuantaRandom->new($ENV{QUANTADB_SEED} // 1);
my $rounds = $ENV{QUANTADB_ROUNDS} // 20;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.read_timeout = 2min\nautovacuum = off\n");

sub session
{
	my ($i, @parameters) = @_;
	return QuantaAsyncSession->new(@{ $c->node($i) }{qw(host sql)}, database => 'postgres', @parameters);
}

$c->sql(3, $_) for 'ALTER SYSTEM SET quantadb.priority = 0', 'SELECT pg_reload_conf()';
my ($writer, $replica) = map { session($_) } 1, 2;
$writer->sql($QuantaReads::routines);
$writer->sql(<<'SQL');
CREATE ROLE app LOGIN;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO app;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO app;
CREATE TABLE parts (k int, x int) PARTITION BY LIST (k);
CREATE TABLE unread ();
CREATE TABLE parent (k int, x int);
CREATE TABLE t0 (k int DEFAULT 0, x int);
CREATE TABLE t1 (k int DEFAULT 1, x int);
CREATE VIEW v AS SELECT 0 AS x;
CREATE TYPE color AS ENUM ('c0');
CREATE FUNCTION f() RETURNS int LANGUAGE sql STABLE AS 'SELECT 0';
CREATE FUNCTION g() RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 0; END';
CREATE SCHEMA app CREATE VIEW w AS SELECT 1 AS x;
CREATE SCHEMA other CREATE VIEW w AS SELECT 2 AS x;
SQL

# A change, and the queries that would notice it.  Some changes do not fit the current schema, and fail.
sub draw_change
{
	my ($k, $n) = ($random->below(3), $random->below(1000));
	my ($t, $label) = ("t$k", 'c' . $random->below(8));
	my @rows = map { "SELECT count(*) || '/' || coalesce(sum(x), 0) FROM $_" } $t, "public.$t", 'parts', 'parent';
	my $shape = "SELECT max(r::text) FROM $t r";
	return @{ $random->pick(
		([ "INSERT INTO $t (x) VALUES ($n), ($n + 1)", @rows ]) x 4,
		[ "UPDATE $t SET x = x + 1", @rows ],
		[ $random->pick("DELETE FROM $t WHERE x < $n", "TRUNCATE $t", "ANALYZE $t", "CREATE INDEX ON $t (x)"), @rows ],
		([ "CREATE TABLE $t (k int DEFAULT $k, x int); INSERT INTO $t (x) VALUES ($n)", @rows[ 0, 1 ] ]) x 2,
		[ "DROP TABLE $t", @rows ],
		([ "ALTER TABLE parts ATTACH PARTITION $t FOR VALUES IN ($k)", $rows[2] ]) x 2,
		[ "ALTER TABLE parts DETACH PARTITION $t", $rows[2] ],
		[ "ALTER TABLE $t " . $random->pick('INHERIT', 'NO INHERIT') . ' parent', $rows[3] ],
		[ "ALTER TABLE $t " . $random->pick("ADD y int DEFAULT $n", 'DROP y'), $shape ],
		[ $random->pick("REVOKE SELECT ON $t FROM app", ("GRANT SELECT ON $t TO app") x 2), $rows[0] ],
		[ "DROP POLICY IF EXISTS p ON $t; CREATE POLICY p ON $t USING (x > $n); ALTER TABLE $t ENABLE ROW LEVEL SECURITY", $rows[0] ],
		[ "CREATE OR REPLACE VIEW v AS SELECT $n AS x", 'SELECT x FROM v' ],
		[ "CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE sql STABLE AS 'SELECT $n'", 'SELECT f()' ],
		[ "CREATE OR REPLACE FUNCTION g() RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $n; END'", 'SELECT g()' ],
		[ "ALTER TYPE color ADD VALUE '$label'", "SELECT '$label'::color", 'SELECT enum_range(NULL::color)' ],
		[ 'ALTER SCHEMA app RENAME TO s; ALTER SCHEMA other RENAME TO app; ALTER SCHEMA s RENAME TO other',
			'SELECT x FROM w', 'SELECT x FROM other.w' ]) };
}

# Each reader has an oracle on the primary, which gets the same requests.
my @readers;
for my $level (qw(strict session) x 2)
{
	for my $isolation ('read committed', 'repeatable read')
	{
		my @login = (user => 'app', default_transaction_isolation => $isolation);
		$c->wait_replayed(2, 1) unless @readers;
		push @readers, { level => $level, isolation => $isolation, oracle => session(1, @login),
			session => session(2, @login, 'quantadb.read_consistency' => $level) };
	}
}

sub catch_up
{
	my $lsn = $writer->sql('SELECT quantadb_last_commit_lsn()');
	$replica->sql("SELECT quantadb_wait_for_lsn('$lsn', '2min')") eq 't' or die 'the replica stays behind';
	return $lsn;
}

sub pause_replay
{
	$replica->sql('SELECT pg_wal_replay_pause()');
	$c->wait_for(sub { $replica->sql('SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 60, 'replay pauses');
	return;
}

sub await_waits
{
	my $waiting = q{SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND wait_event_type = 'Extension'};
	$c->wait_for(
		sub {
			$_->{answer} //= $_->{session}->poll(0) for @readers;
			return $replica->sql($waiting) == grep { !defined $_->{answer} } @readers;
		},
		60, 'the reads wait');
	return;
}

sub prepare_readers
{
	my (@queries) = @_;
	for my $reader (@readers)
	{
		my $q = $random->pick(@queries);
		my ($way, $before, $read) = draw_way($random, $q, $reader->{isolation});
		@$reader{qw(what read answer)} = ("$reader->{level}, $reader->{isolation}, $way: $q", $read, undef);
		for my $request (query('DEALLOCATE ALL'), @$before)
		{
			$_->put($request)->answer for @$reader{qw(session oracle)};
		}
	}
	return;
}

# Within a transaction, the primary notices DDL only when it takes a new lock.
sub ask_oracles
{
	$_->{oracle}->sql('LOCK unread IN ACCESS SHARE MODE') for grep { $_->{oracle}{status} eq 'T' } @readers;
	$_->{expected} = $_->{oracle}->put($_->{read})->answer for @readers;
	$_->{oracle}->ask('ROLLBACK') for @readers;
	return;
}

my ($changed, $refused) = (0, 0);

sub run_round
{
	my ($round, $mode) = @_;
	my @changes = map { [ draw_change() ] } 0 .. $random->below(3);
	prepare_readers(map { @$_[ 1 .. $#$_ ] } @changes);
	pause_replay() if $mode ne 'current';
	$changed += $writer->ask($_->[0]) !~ /\bE:/ for @changes;

	# Otherwise, replay could still need the lock of a failed change when the readers have theirs.
	$writer->sql('INSERT INTO unread DEFAULT VALUES');
	my $lsn = $mode eq 'current' ? catch_up() : $writer->sql('SELECT quantadb_last_commit_lsn()');
	$_->{session}->sql("SET quantadb.min_lsn = '$lsn'") for grep { $_->{level} eq 'session' } @readers;
	if ($mode eq 'promoted')
	{
		ask_oracles();
		$c->wait_for(sub { $replica->sql("SELECT pg_last_wal_receive_lsn() >= '$lsn'") eq 't' }, 60, 'n2 has the WAL');
		$c->kill_all(1);
	}
	$_->{session}->put($_->{read}) for @readers;
	if ($mode ne 'current')
	{
		await_waits();
		$replica->sql('SELECT pg_wal_replay_resume()');
	}
	$c->sql(3, 'SELECT quantadb_resume()') if $mode eq 'promoted';
	$_->{answer} //= $_->{session}->answer for @readers;
	$_->{session}->ask('ROLLBACK') for @readers;
	if ($mode ne 'promoted')
	{
		ask_oracles();
		catch_up();
	}
	$refused += grep { $_->{expected} =~ /\bE:/ } @readers;
	is_deeply([ map { "$_->{what} -> $_->{answer}" } @readers ], [ map { "$_->{what} -> $_->{expected}" } @readers ],
		"round $round, $mode replica")
	  or diag(join("\n", map { $_->[0] } @changes));
	return;
}

run_round($_, $random->one_in(4) ? 'current' : 'lagging') for 1 .. $rounds;
cmp_ok($changed, '>', $rounds, 'most rounds have changed something');
cmp_ok($refused, '<', $rounds * @readers / 2, 'most reads have succeeded');

my @login = (default_transaction_isolation => 'repeatable read', 'quantadb.read_consistency' => 'strict');
my ($first, $importer, $late, $idle, $old) = map { session(2, @login) } 1 .. 5;
my $count = 'SELECT count(*) FROM counted';
$writer->sql('CREATE TABLE counted (x int)');
my $snapshot = $first->sql('BEGIN; SELECT pg_export_snapshot()');
$late->sql("BEGIN; SET LOCAL quantadb.read_consistency = eventual; $count; SET LOCAL quantadb.read_consistency = strict");
$idle->sql("BEGIN; SET LOCAL quantadb.read_consistency = eventual; $count; SET LOCAL quantadb.read_consistency = strict");
is($idle->sql("$count; COMMIT"), '0', 'a snapshot that has been used serves a strict read if it has missed nothing');
$writer->sql('INSERT INTO counted VALUES (1)');
is($late->ask($count), 'E:40001 Z:E', 'and otherwise does not');
is($first->sql($count), '0', 'a transaction keeps the snapshot of its first query');
is($importer->sql("BEGIN; SET TRANSACTION SNAPSHOT '$snapshot'; $count"), '0', 'or the one that it has imported');
$_->sql('ROLLBACK') for $first, $importer, $late;

my $raiser = session(2, @login, 'quantadb.read_consistency' => 'session');
$writer->sql('INSERT INTO counted VALUES (1)');
$raiser->put(parse('', "SELECT set_config('quantadb.min_lsn', '" . catch_up() . "', true)"), execute(''), message('H', ''));
$raiser->QuantaSession::answer('C');
$writer->sql('DELETE FROM counted');
catch_up();
is($raiser->put(parse('', $count), execute(''), sync)->answer, '1 2 D:2 C:SELECT 1 Z:I', 'its first query can raise the position');

# These transactions begin on the replica, and continue on the new primary.
$writer->sql('SELECT quantadb_pause()');
$c->wait_for(sub { $c->sql($_, 'SELECT paused FROM quantadb_status()') eq 't' }, 60, "n$_ knows of the pause") for 2, 3;
$writer->sql('CREATE FUNCTION h() RETURNS int RETURN 1');
$first->put(parse('p', 'SELECT h()'), execute('p'), sync)->answer;
$first->sql('BEGIN ISOLATION LEVEL READ COMMITTED');
$late->sql('BEGIN; CLOSE ALL');
$old->sql("BEGIN; SET LOCAL quantadb.read_consistency = eventual; $count; SET LOCAL quantadb.read_consistency = strict");
$writer->sql('INSERT INTO counted VALUES (2); CREATE OR REPLACE FUNCTION h() RETURNS int RETURN 2');
catch_up();
run_round($rounds + 1, 'promoted');
is($replica->sql('SELECT pg_is_in_recovery()'), 'f', 'the replica has been promoted');
is($first->put(execute('p'), sync)->answer, '2 D:2 C:SELECT 1 Z:T', 'a transaction sees the catalog of its promoted replica');
is($late->sql($count), '1', 'and replaces a snapshot that it has not used');
is($old->ask($count), 'E:40001 Z:E', 'one that it has used is still too old');
done_testing();
