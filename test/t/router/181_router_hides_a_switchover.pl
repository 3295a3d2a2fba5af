# A switchover breaks no routed connection and raises no error, even through the router of the old primary.
# Events other than a change of primary, such as pg_terminate_backend(), still reach the client.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.switchover_grace = 5s\nquantadb.router_timeout = 2min\nquantadb.router_linger = 0");
$c->await_routers;
my $admin = QuantaSession->new($c, 1);
$admin->sql('CREATE TABLE t (x int)');
my $node = 'SHOW quantadb.node_name';

sub await_sleeper
{
	my $pid;
	$c->wait_for(sub { $pid = $admin->sql(q{SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'}) }, 30, 'it sleeps');
	return $pid;
}

my $s = QuantaSession->new($c, 1, application_name => 'till');
is($s->sql('SELECT application_name, router, moved FROM pg_stat_activity JOIN quantadb_routed_sessions USING (pid)
	WHERE pid = pg_backend_pid()'), 'till|n1|f', 'the session is visible');
ok($s->sql("SELECT repeat('" . 'ab' x 1e6 . "', 3)") eq 'ab' x 3e6, 'long messages pass');
$s->sql('BEGIN; INSERT INTO t VALUES (1)');
$admin->put(query(q{SELECT quantadb_promote('n2')}));
$c->wait_for(sub { QuantaCluster::slurp($c->node(1)->{log}) =~ /starting switchover to/ }, 30, 'the switchover begins');
is($s->ask('SELECT FROM pg_sleep(0.3); INSERT INTO t VALUES (2); COMMIT'), 'T D: C:SELECT 1 C:INSERT 0 1 C:COMMIT Z:I',
	'an open transaction may end');
is($admin->answer, 'T D:2 C:SELECT 1 Z:I', 'who asked gets the epoch');
$c->wait_complete;
is($s->sql($node), 'n2', 'the connection has outlived the demotion of its member');

$admin->sql($_) for q{ALTER SYSTEM SET quantadb.switchover_grace = '50ms'}, 'SELECT pg_reload_conf()';
$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO t VALUES (3)');
$admin->sql(q{SELECT quantadb_promote('n3')});
is($s->ask('COMMIT'), 'E:40001 Z:I', 'a transaction that takes too long and cannot be replayed is rolled back');
$c->wait_complete;

$s->put(query('SELECT FROM pg_sleep(600)'));
await_sleeper();
$s->cancel;
is($s->answer, 'T E:57014 Z:I', 'the first cancel key works on a later server');
$admin->sql('SELECT pg_terminate_backend(' . $s->sql('SELECT pg_backend_pid()') . ')');
is($s->answer, 'FATAL:57P01 closed', 'an administrator ends a session');

my $reader = QuantaSession->new($c, 3, options => '-c quantadb.route=replica');
my ($replica) = $reader->sql($node) =~ /(\d)/;
isnt($replica, 3, 'a session may ask for a replica');
is($reader->ask('INSERT INTO t VALUES (0)'), 'E:25006 Z:I', 'it cannot write');
$reader->sql(q{SET quantadb.max_replica_lag = '1MB'});
$c->sql($replica, 'SELECT pg_wal_replay_pause()');
$admin->sql('CREATE TABLE big AS SELECT generate_series(1, 100000)');
$c->becomes(sub { $reader->sql(q{SELECT current_setting('quantadb.node_name') FROM t LIMIT 1}) }, qr/^n[^$replica]/,
	'it leaves a replica that lags');
$c->sql($replica, 'SELECT pg_wal_replay_resume()');

$s = QuantaSession->new($c, 3);
my $innocent = QuantaSession->new($c, 3, client_min_messages => 'error');
$s->put(query('LOCK t; INSERT INTO t SELECT 4 FROM pg_sleep(600)'));
my $culprit = await_sleeper();
$innocent->put(query('INSERT INTO t VALUES (0)'));
$c->wait_for(sub { $admin->sql('SELECT count(*) FROM pg_locks WHERE NOT granted') }, 30, 'another statement waits');
kill 'KILL', $culprit;
is($innocent->answer, 'C:INSERT 0 1 Z:I', 'a crash of another backend is hidden');
is($s->answer, 'E:QD003 Z:I', 'a statement whose backend crashes is not sent to the next primary');
is($s->sql('SELECT sum(x) FROM t'), 3, 'its session goes on');
$c->wait_complete;

my $p = $c->await_primary;
my $epoch = $c->sql($p, 'SELECT epoch FROM quantadb_status()');
kill 'KILL', $c->sql($p, 'SELECT pid FROM quantadb_router');
$c->await_routers($p);
is($c->sql($p, 'SELECT epoch FROM quantadb_status()'), $epoch, 'a router that dies comes back, and harms no server');

# No majority is left.
my ($last) = $c->all_but($p);
$s = QuantaSession->new($c, $last);
my $eager = QuantaSession->new($c, $last);
my $prepared = QuantaSession->new($c, $last);
$prepared->put(QuantaSession::parse('b', 'BEGIN'), QuantaSession::sync())->answer;
my ($execute, $sync) = (\&QuantaSession::execute, QuantaSession::sync());
my @endings = (
	[ 'a COMMIT', 'I', query('COMMIT') ],
	[ 'a COMMIT in the extended protocol', 'I', QuantaSession::parse('', 'COMMIT'), $execute->(''), $sync ],
	[ 'a prepared COMMIT', 'I', $execute->('c'), $sync ],
	[ 'a ROLLBACK', 'E', query('ROLLBACK') ],
	[ 'a COMMIT that is only parsed', 'E', QuantaSession::parse('', 'COMMIT'), $sync ],
	[ 'a statement after a parsed COMMIT', 'E', QuantaSession::parse('', 'COMMIT'), $execute->('r'), $sync ],
	[ 'a statement before a COMMIT', 'E', query('SELECT 1; COMMIT') ]);
my @blocks = map { QuantaSession->new($c, $last) } @endings;
$_->put(QuantaSession::parse('c', 'COMMIT'), QuantaSession::parse('r', 'SELECT 1'), $sync)->answer for @blocks;
$_->sql('BEGIN; SET LOCAL application_name = lost; INSERT INTO t VALUES (8)') for @blocks;
$c->kill_all($_) for grep { $_ != $p } $c->all_but($last);
$c->kill_all($p);
$c->wait_for(sub { (QuantaCluster::psql($c->conninfo_routed($last), 'SELECT'))[2] =~ /timed out waiting for an available server/ }, 30, 'newcomers are sent away');
$s->put(query('INSERT INTO t VALUES (5)'));
$c->sql_becomes($last, 'SELECT waiting FROM quantadb_router', 1, 'a statement waits');
$s->cancel;
is($s->answer, 'E:57014 Z:I', 'until it is cancelled');
$c->sql($last, q{ALTER SYSTEM SET quantadb.router_timeout = '1s'; SELECT pg_reload_conf()});
is($s->ask('INSERT INTO t VALUES (6)'), 'E:57P03 Z:I', 'or has waited long enough');
is($eager->put(query('BEGIN'), query('INSERT INTO t VALUES (7)'))->answer, 'FATAL:57P03 closed', 'nothing runs without its BEGIN');
is($prepared->put(QuantaSession::execute('b'), QuantaSession::sync())->answer, 'FATAL:57P03 closed', 'nor without one that was prepared');
$blocks[$_]->put(@{ $endings[$_] }[ 2 .. $#{ $endings[$_] } ]) for 0 .. $#endings;
is($blocks[$_]->answer, "E:57P03 Z:$endings[$_][1]", "$endings[$_][0] fails with the status $endings[$_][1]")
  for 0 .. $#endings;
$c->start($p);
$c->becomes(sub { $s->sql('SELECT sum(x) FROM t') }, 3, 'none is sent later');
$c->sql_becomes($c->await_primary, 'SELECT count(*) FROM quantadb_routed_sessions', 1 + @blocks,
	'the idle sessions move');
is($blocks[0]->ask('SELECT sum(x) FROM t'), 'T D:3 C:SELECT 1 Z:I', 'a failed COMMIT needs no ROLLBACK');
isnt($blocks[0]{reported}{application_name}, 'lost', 'and the client learns that its SET LOCAL has ended');
$c->stop($last);
is($s->answer, 'FATAL:57P01 closed', 'without router_linger, the router ends with its member');
done_testing();
