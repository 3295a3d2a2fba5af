# State that a move cannot carry is never replaced silently, not even with the help of an exception handler.  Transactions
# with settings, notifications and sequence values continue, and a view gives the reasons for the others.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_timeout = 2min\nquantadb.switchover_grace = 0\nquantadb.router_replay_window = 1min");
$c->await_routers;
$c->sql(1, q{CREATE EXTENSION isn; CREATE EXTENSION pg_trgm; CREATE SEQUENCE s; CREATE SEQUENCE unused;
	CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY CHECK (id > 0), valid bool CHECK (valid)); CREATE TABLE seen (x int);
	CREATE FUNCTION try(call text) RETURNS text LANGUAGE plpgsql
		AS $$ BEGIN EXECUTE 'SELECT ' || call INTO call; RETURN call; EXCEPTION WHEN OTHERS THEN RETURN 'none'; END $$;
	CREATE TABLE bookings (room int UNIQUE INITIALLY DEFERRED, span int4range, guest text, EXCLUDE USING gist (span WITH &&) INITIALLY DEFERRED);
	CREATE TABLE ranks (rank int UNIQUE DEFERRABLE); INSERT INTO ranks VALUES (1), (2);
	CREATE USER app; CREATE TABLE notes (tenant text); GRANT ALL ON notes TO app; INSERT INTO notes VALUES ('a'), ('b');
	ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (tenant = current_setting('app.tenant'));
	CREATE FUNCTION flagged() RETURNS int LANGUAGE sql SET app.flag = 1 AS 'SELECT 1';
	CREATE FUNCTION configure(text, text, bool) RETURNS text LANGUAGE internal AS 'set_config_by_name';
	CREATE FUNCTION sow(float8) RETURNS void LANGUAGE internal STRICT AS 'setseed';
	DO $$ BEGIN FOR i IN 1..70 LOOP EXECUTE 'CREATE SEQUENCE s' || i; END LOOP; END $$});

my $sessions = 0;

sub session
{
	my (@requests) = @_;
	my $s = QuantaSession->new($c, 3, application_name => 's' . ++$sessions);
	$s->{name} = "s$sessions";
	$s->sql($_) for @requests;
	return $s;
}

sub reason
{
	my ($i, $s, $column) = @_;
	return $c->sql($i, "SELECT $column FROM quantadb_routed_sessions JOIN pg_stat_activity USING (pid) WHERE application_name = '$s->{name}'");
}

my $draw = q{SELECT nextval('s')};
my $current = q{SELECT try($$currval('s')$$)};
my ($drawn, $twice, $discards) = map { session($draw) } 1 .. 3;
my $inserted = session('INSERT INTO orders DEFAULT VALUES');
my $failed = session();
$failed->ask('INSERT INTO orders (valid) VALUES (false)');
my $caught = session(q{SELECT try('1; INSERT INTO orders (valid) VALUES (false)')});
my ($flagged, $configured, $seeded) = map { session("SELECT $_") } 'flagged()', q{configure('app.flag', '1', false)}, 'sow(0.5)';
my $many = session(q{SELECT nextval('s' || i) FROM generate_series(1, 70) i});
my $earlier = session($draw, 'BEGIN', "$current IS NULL");

my $weak = session('SELECT isn_weak(true)', 'CREATE TEMP TABLE scratch ()');
my $typed = session(q{SELECT '978-0-393-04002-9'::isbn13 IS NULL});
my $vouched = session(q{SET quantadb.router_safe_libraries = 'isn'}, q{SELECT '978-0-393-04002-9'::isbn13});
my $similar = session(q{SELECT similarity('a', 'b')});
is(reason(1, $weak, 'why_pinned'), 'The session has temporary objects. The session has used the library "isn", which may keep state.',
	'the view says why a session is pinned');
is(reason(1, $similar, 'why_pinned IS NULL'), 't', 'a known library pins nothing');

my $worker = session('BEGIN', q{SET LOCAL ROLE app; SELECT set_config('app.tenant', 'a', true)}, q{INSERT INTO notes VALUES ('a')},
	q{SELECT pg_notify('jobs', 'first')}, q{SAVEPOINT a; NOTIFY jobs, 'undone'; ROLLBACK TO a}, q{NOTIFY jobs, 'second'});
my $audited = session('BEGIN');
my $value = $audited->sql($draw);
my $swaps = session('BEGIN; UPDATE ranks SET rank = 3 - rank');
my $random = session('BEGIN; SELECT random()');
my $differs = session('BEGIN; TABLE seen');
$c->sql(1, 'INSERT INTO seen VALUES (1)');
is(reason(1, $random, 'why_not_replayable'), 'The transaction has called the volatile function "random".', 'and why it cannot be replayed');
is(reason(1, $worker, 'why_not_replayable IS NULL'), 't', 'unless it can');
like(reason(1, session('BEGIN; SELECT pg_advisory_xact_lock(1)'), 'why_not_replayable'), qr/has not written/, 'a lock alone cannot');

# Sessions move in the order in which they connected, so the later booking would be replayed first.
my @pairs;
for my $booking ('1, NULL', q{NULL, '[1,2]'})
{
	my ($later, $sooner) = map { session('BEGIN') } 1, 2;
	$sooner->sql("INSERT INTO bookings VALUES ($booking, 'sooner')");
	$later->sql("INSERT INTO bookings VALUES ($booking, 'later')");
	like(reason(1, $later, 'why_not_replayable'), qr/deferrable constraint/, "a booking of ($booking) that awaits another check is not replayed");
	push @pairs, [ $sooner, $later ];
}

$c->promote(2);
$c->wait_complete;

is(join(' ', map { $_->ask('COMMIT') } @$_), 'C:COMMIT Z:I E:40001 Z:I', 'the sooner booking wins') for @pairs;
is($c->sql(2, q{SELECT string_agg(guest, ' ') FROM bookings}), 'sooner sooner', 'and is stored');
is($swaps->ask('COMMIT'), 'C:COMMIT Z:I', 'a duplicate that no other transaction is involved in is replayed');
is(session()->ask(q{SELECT try('pg_current_snapshot()')}), 'T FATAL:40001 closed', 'a handler cannot hide that a snapshot is refused');
my $listener = session('LISTEN jobs');
is($worker->sql(q{SELECT string_agg(tenant, ' ') FROM notes}) . ' ' . $worker->ask('COMMIT'), 'a a C:COMMIT Z:I', 'row-level security');
$c->becomes(sub { $listener->sql('SELECT'); "@{ $listener->{notifications} // [] }" }, 'first second', 'notifications are sent once');
$listener->sql('UNLISTEN jobs');
is($audited->ask($current), "T D:$value C:SELECT 1 Z:T", 'currval() after a replay');
$_->ask('ROLLBACK') for $audited, $random, $differs;
like(reason(2, $random, 'why_lost'), qr/^No replay was attempted/, 'the view says why a transaction was lost');
like(reason(2, $differs, 'why_lost'), qr/differed from the original/, 'also if its replay has failed');
is($earlier->ask('COMMIT'), 'E:40001 Z:I', 'a replay does not catch the loss of a value');

my $ends = 'T FATAL:08006 closed';
is($drawn->sql(q{SELECT try($$currval('unused')$$)}), 'none', 'a handler still learns that a value was never defined');
is($drawn->ask(q{BEGIN; SAVEPOINT a; SELECT currval('s')}), 'C:BEGIN C:SAVEPOINT T E:55000 Z:E', 'a client learns that one is missing');
$drawn->ask('ROLLBACK');
is($drawn->ask($current), $ends, 'but a handler does not');
is($inserted->ask(q{SELECT try('lastval()')}), $ends, 'nor for lastval()');
is($failed->ask(q{SELECT try('lastval()')}), $ends, 'nor if the value came from a statement that failed');
is($caught->ask(q{SELECT try('lastval()')}), $ends, 'even if a handler caught that failure');
is($many->ask(q{SELECT try($$currval('s70')$$)}), $ends, 'nor if the session has used many sequences');
is($discards->sql("DISCARD SEQUENCES; $current"), 'none', 'a discarded value is not lost');

is($flagged->sql(q{SELECT current_setting('app.flag', true) = ''}), 't', 'a setting that a SET clause has defined stays defined');
is($configured->sql(q{SELECT current_setting('app.flag', true)}), 1, 'a built-in function under another name can change a setting');
is($seeded->answer, 'FATAL:08006 closed', 'or pin its session');

is($_->answer, 'FATAL:08006 closed', 'a session ends if it has run any code of an unknown library') for $weak, $typed;
is($vouched->sql('SELECT 1'), 1, 'unless that is listed as safe');
is($similar->ask('SET pg_trgm.similarity_threshold = 80'), 'E:22023 Z:I', 'a known library is loaded again');

$twice->sql('SET work_mem = 1234');
$c->promote(1);
is($similar->sql('SHOW pg_trgm.similarity_threshold'), '0.3', 'also after a second move');
is($twice->ask($current), $ends, 'and a value stays lost');
done_testing();
