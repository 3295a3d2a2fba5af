# A block that has begun on a replica continues on the primary, whatever has been locked and committed there meanwhile.
use strict;
use warnings;
use IPC::Run;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "autovacuum = off\nhot_standby_feedback = on\nmax_locks_per_transaction = 512\n"
	  . "quantadb.switchover_grace = 5s\nquantadb.router_timeout = 2min");
$c->await_routers;
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE log (x int)');
my $admin = QuantaSession->new($c, 3);
my $admin_pid = $admin->sql('SELECT pg_backend_pid()');
my $marks = 0;

sub read_there
{
	my ($session, $sql, @before) = @_;
	$marks++;
	return $session->on_replica("m$marks", map { query($_) } @before, "$sql --m$marks");
}

sub writes
{
	my ($session, $table, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is($session->ask("INSERT INTO $table VALUES (2)") . $session->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I',
		$what);
}

# A backend that is stopped holds no stand-in, so its block is like one that has just begun.
my $app = QuantaAuto->new($c, 3);
my $pid = unpack('N', $app->{key});
read_there($app, 'SELECT 1');
QuantaCluster::halt($pid);
$app->sql('BEGIN; TABLE t');
$admin->sql(q{DO $$BEGIN FOR i IN 1 .. 4200 LOOP
	EXECUTE format('CREATE TABLE restored_%s (x int) PARTITION BY LIST (x)', i); END LOOP; END$$});
kill 'CONT', $pid;
writes($app, 'log', 'a block survives a transaction that has locked thousands of other tables');
$c->wait_complete;

# The backend of a migration is stopped before it learns of its quorum, so it keeps its lock.
my $migrator = QuantaSession->new($c, 3);
my $migrator_pid = $migrator->sql('SELECT pg_backend_pid()');
$migrator->sql('SET synchronous_commit = remote_apply');
read_there($app, 'TABLE t');
for my $i (2, 3)
{
	$c->sql($i, 'SELECT pg_wal_replay_pause()');
	$c->sql_becomes($i, 'SELECT pg_get_wal_replay_pause_state()', 'paused', "n$i has paused");
}
$migrator->put(query('ALTER TABLE t ADD y int'));
$c->sql_becomes(1, "SELECT wait_event FROM pg_stat_activity WHERE pid = $migrator_pid", 'SyncRep',
	'a migration commits');
QuantaCluster::halt($migrator_pid);
$app->sql('SHOW port');    # ends the recall
$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
$c->sql_becomes($_, q{SELECT count(*) FROM pg_attribute WHERE attrelid = 't'::regclass AND attname = 'y'}, 1,
	"n$_ shows it") for 2, 3;
read_there($app, 'SELECT y FROM t', 'BEGIN');
$admin->put(query('ALTER TABLE t ADD z int'));
$c->sql_becomes(1, "SELECT wait_event_type = 'Lock' OR (wait_event_type = 'Extension' AND
	clock_timestamp() > query_start + '0.5 s') FROM pg_stat_activity WHERE pid = $admin_pid", 't',
	'the next one waits');
kill 'CONT', $migrator_pid;
is($migrator->answer, 'C:ALTER TABLE Z:I', 'the first migration ends');
writes($app, 't', 'the next one does not overtake a block that has seen the first');
is($admin->answer, 'C:ALTER TABLE Z:I', 'and follows it');

# The worker of an extension can lock a table without a command, as an apply worker does.
chomp(my $include = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--includedir-server'));
my $library = $c->preload_library('apply_worker', "-I$include");
my $worker = q{FROM pg_stat_activity WHERE backend_type = 'test apply'};
$c->sql(1, "CREATE FUNCTION start_apply_worker(text, text) RETURNS bool LANGUAGE c AS '$library'");
$c->sql(1, "SELECT start_apply_worker('$library', 'SELECT pg_sleep(600)')") eq 't'
  or die 'no background worker is free';
$c->sql_becomes(1, "SELECT wait_event $worker", 'PgSleep', 'another extension has a worker');
my $before = QuantaAuto->counts($c, 3)->{replica_read};
my %held;
$c->wait_for(
	sub {
		$app->sql('BEGIN; SELECT x FROM t');
		$held{ $admin->sql(q{SELECT count(*) FROM pg_locks WHERE relation = 't'::regclass}) }++;
		$app->sql('COMMIT');
		return QuantaAuto->counts($c, 3)->{replica_read} - $before >= 10;
	},
	90, 'replicas answer');
is(join(',', keys %held), 1, 'in its database, a block on a replica has its lock on the primary at once');
$c->sql(1, "SELECT pg_terminate_backend(pid) $worker");
$c->sql_becomes(1, "SELECT count(*) $worker", 0, 'the worker ends');

# A replay would fail, because the count changes.
$c->sql(1, 'CREATE UNLOGGED TABLE staged AS SELECT 1 AS x');
$c->wait_complete;
my $probe = QuantaSession->new($c, 3);
my $probe_pid = $probe->sql('SELECT pg_backend_pid()');
read_there($app, 'SELECT count(*) FROM log', 'BEGIN');
$c->sql(1, 'INSERT INTO log VALUES (0)');
$probe->put((query('SELECT pg_sleep(0.05)')) x 2000);
my @promote = ("$ENV{PG_BINDIR}/psql", '-XAtq', $c->conninfo(1), '-c', q{SELECT quantadb_promote('n2')});
my $operator = IPC::Run::start(\@promote, '>&', \my $said);
$c->sql_becomes(1, "SELECT wait_event_type FROM pg_stat_activity WHERE pid = $probe_pid", 'Extension',
	'a switchover makes new transactions wait');
writes($app, 'staged', 'a block that then reaches an unlogged table is not taken for a new one');
close $probe->{socket};
ok($operator->finish, 'the switchover proceeds') or diag $said;
$c->becomes(sub { $c->await_primary }, 2, 'to the other node');
is($c->sql(2, 'SELECT sum(x) FROM staged'), 3, 'which has the row');
done_testing();
