# A block on a replica survives what the primary does without a command, and gets the grace period of a switchover.
use strict;
use warnings;
use IPC::Run;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "autovacuum = off\nhot_standby_feedback = on\nwal_level = logical\nquantadb.switchover_grace = 5s\n"
	  . "quantadb.router_timeout = 2min",
	conf_of => sub { $_[0] == 3 ? 'quantadb.priority = 0' : '' });
$c->await_routers;
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE orders (x int); CREATE TABLE copied (x int PRIMARY KEY)');
my $app = QuantaAuto->new($c, 3);
my $marks = 0;

sub begin_there
{
	my ($session, $sql) = @_;
	$marks++;
	return $session->on_replica("m$marks", query('BEGIN'), query("$sql --m$marks"));
}

sub waiters
{
	my ($n, $what) = @_;
	return $c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', $n, $what);
}

$app->on_replica('zone', query('TABLE t --zone'));
$c->sql(1, $_) for q{ALTER SYSTEM SET TimeZone = 'Asia/Tokyo'}, 'SELECT pg_reload_conf()';
$c->becomes(sub { $app->sql(q{SELECT 'epoch'::timestamptz}) }, '1970-01-01 09:00:00+09',
	'a reload of the primary reaches a session that only reads');

my $idle = QuantaAuto->new($c, 1);
$idle->sql(q{SET idle_in_transaction_session_timeout = '20s'});
begin_there($idle, 'TABLE t');
my ($replica) = grep { $c->sql($_, "SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'") } 2, 3;
my $admin = QuantaSession->new($c, 1);
$admin->put(query('TRUNCATE t'));
waiters(1, 'TRUNCATE waits for a block');
$c->stop($replica);
waiters(1, 'also when that has lost its replica');
$c->start($replica);
$c->wait_complete;
$c->await_routers;
$app = QuantaAuto->new($c, 3);
is($idle->answer, 'FATAL:25P03 closed', 'its timeout ends it all the same');
is($admin->answer, 'C:TRUNCATE TABLE Z:I', 'and then the table is truncated');

# An apply worker takes its lock without a command.
my $publisher = QuantaCluster->new_cluster(n => 1, conf => 'wal_level = logical');
$publisher->sql(1, 'CREATE TABLE copied (x int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE copied');
$publisher->sql(1, 'INSERT INTO copied VALUES (1)');
my $conninfo = $publisher->conninfo(1) =~ s/'/''/gr;
$c->sql(1, "CREATE SUBSCRIPTION s CONNECTION '$conninfo' PUBLICATION p");
$c->sql_becomes(1, 'SELECT srsubstate FROM pg_subscription_rel', 'r', 'a subscription has its table');
my $locks = q{SELECT count(*) FROM pg_locks WHERE relation = 'copied'::regclass AND mode = 'AccessShareLock'};
my $before = QuantaAuto->counts($c, 3)->{replica_read};
my %held;
$c->wait_for(
	sub {
		$app->sql('BEGIN; TABLE copied');
		$held{ $admin->sql($locks) }++;
		$app->sql('COMMIT');
		return QuantaAuto->counts($c, 3)->{replica_read} - $before >= 5;
	},
	90, 'replicas answer');
is(join(',', keys %held), 1, 'in its database, a block has its lock on the primary from its first response');
begin_there($app, 'TABLE copied');
$publisher->sql(1, 'TRUNCATE copied');
waiters(1, 'the worker waits for it');
is($app->ask('TABLE copied FOR UPDATE') . $app->ask('COMMIT'), 'T D:1 C:SELECT 1 Z:TC:COMMIT Z:I',
	'and the block continues');
$c->sql(1, 'DROP SUBSCRIPTION s');

# A backend that is stopped holds no stand-in, and answers no recall.
$admin->sql($_) for 'CREATE TABLE jobs (x int)', 'BEGIN; INSERT INTO jobs SELECT generate_series(1, 20000); ROLLBACK';

sub overtake
{
	my ($sql, $command) = @_;
	my $s = QuantaAuto->new($c, 3);
	my $pid = unpack('N', $s->{key});
	$s->on_replica('ready', query('SELECT 1 --ready'));
	QuantaCluster::halt($pid);
	$s->sql("BEGIN; $sql");
	$admin->sql($command);
	kill 'CONT', $pid;
	return $s;
}

my $s = overtake('TABLE jobs', 'VACUUM jobs');
is($admin->sql(q{SELECT pg_relation_size('jobs')}), 0, 'VACUUM truncates a table before the stand-in exists');
is($s->ask('INSERT INTO jobs VALUES (1)') . $s->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I', 'which fails no block');
$s = overtake('TABLE t', 'ALTER TABLE t ADD y int');
is($s->ask('SAVEPOINT a') . $s->ask('INSERT INTO jobs VALUES (2)'), 'C:SAVEPOINT Z:TE:40001 Z:E',
	'a migration gives up on a session that hangs, whose block then cannot continue');
is($s->ask('ROLLBACK TO a') . $s->ask('INSERT INTO jobs VALUES (2)'), 'C:ROLLBACK Z:TE:40001 Z:E', 'in any way');
is($s->ask('ROLLBACK') . $s->sql('TABLE jobs'), 'C:ROLLBACK Z:I1', 'and stores nothing');
undef $s;
undef $admin;

# The result of timeofday() is not recorded for a replay.
$c->wait_complete;
begin_there($app, 'SELECT timeofday() FROM t');
$c->sql_becomes(1, 'SELECT state FROM pg_stat_activity WHERE pid = ' . unpack('N', $app->{key}), 'idle in transaction',
	'a block that cannot be replayed has a stand-in');
$c->sql(1, q{SELECT quantadb_drain('n1', 0)});
$c->sql_becomes(1, q{SELECT remaining FROM quantadb_drains WHERE node = 'n1'}, qr/could not be replayed/,
	'for which a drained primary postpones its switchover');
$c->sql(1, q{SELECT quantadb_undrain('n1')});
is($app->ask('INSERT INTO jobs VALUES (3)') . $app->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I', 'so it can write');

# A replay would fail, because the count changes.
sub gives_grace
{
	my ($what, $old, @command) = @_;
	$c->wait_complete;
	my $probe = QuantaSession->new($c, 3);
	my $pid = $probe->sql('SELECT pg_backend_pid()');
	my $waits = "SELECT wait_event_type = 'Extension' FROM pg_stat_activity WHERE pid = $pid";
	begin_there($app, 'SELECT count(*) FROM orders');
	$c->sql($old, 'INSERT INTO orders VALUES (0)');
	$probe->put((query('SELECT pg_sleep(0.05)')) x 2000);
	my $operator = IPC::Run::start(\@command, '>&', \my $said);

	# A shutdown refuses the connection.
	$c->wait_for(sub { my ($code, $out) = $c->ask($old, $waits); $code != 0 || $out eq 't' }, 90,
		'new transactions wait');
	is($app->ask('INSERT INTO orders VALUES (1)') . $app->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I',
		"$what waits for a block on a replica");
	close $probe->{socket};
	ok($operator->finish, 'and then proceeds') or diag $said;
	return $c->becomes(sub { $c->await_primary }, 3 - $old, 'to the other node');
}

my @psql = ("$ENV{PG_BINDIR}/psql", '-XAtq');
gives_grace('a switchover', 1, @psql, $c->conninfo(1), '-c', q{SELECT quantadb_promote('n2')});
gives_grace('a drain', 2, @psql, $c->conninfo(3), '-c', q{SELECT quantadb_drain('n2')});
$c->sql(1, q{SELECT quantadb_undrain('n2')});
gives_grace('a fast shutdown', 1, $^X, '-e', 'kill INT => ' . $c->postmaster(1));
is($c->sql(2, 'SELECT count(*), sum(x) FROM orders'), '6|3', 'each row is stored once');

# Nothing comes between the steps, so a round normally ends before the replica would report its block.
SKIP:
{
	skip('multi-master needs PostgreSQL 16', 1) if QuantaCluster::server_version() < 16;
	$c->sql(2, 'CREATE EXTENSION quantadb_multimaster');
	my $locker = QuantaSession->new($c, 3);
	$locker->sql('SET lock_timeout = 1');
	my $lock = q{SELECT quantadb_mm.lock_table('t'::regclass, 'AccessExclusiveLock')};
	my $reader = QuantaAuto->new($c, 3);
	my %outcomes;
	$before = QuantaAuto->counts($c, 3)->{replica_read};
	$c->wait_for(
		sub {
			$reader->sql($_) for 'TABLE orders', 'BEGIN; TABLE t';
			$outcomes{ $locker->ask($lock) =~ /E:(\w+)/ ? $1 : 'locked' }++;
			$reader->sql('COMMIT');
			return QuantaAuto->counts($c, 3)->{replica_read} - $before >= 20;
		},
		90, 'replicas answer');
	is(join(',', keys %outcomes), '55P03', 'the locks that multi-master takes without a command wait for a block');
}
done_testing();
