# No session can tell that a replayed transaction was ever without its locks.  A new primary delays other
# sessions for the transactions that routers have announced, and a transaction that was overtaken fails.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaSession qw(query parse execute sync message);
use Socket qw(MSG_DONTWAIT MSG_PEEK);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.router_timeout = 2min\nquantadb.switchover_grace = 0\n" .
	  "quantadb.router_replay_window = 1min\nwal_writer_delay = 10s");
$c->await_routers;

# A replay of pause() waits for as long as the file exists.  A volatile function would prevent the replay.
my $hold = "$c->{dir}/hold";
$c->sql(1, qq{CREATE TABLE mutex AS SELECT generate_series(1, 3) k; CREATE TABLE outbox (id serial, name text);
	CREATE TABLE line AS SELECT '' names; CREATE TABLE report (x int); CREATE SEQUENCE down INCREMENT -1;
	ALTER FUNCTION pg_read_file(text, bigint, bigint, bool) STABLE;
	CREATE FUNCTION pause() RETURNS void LANGUAGE plpgsql AS
		\$\$ BEGIN WHILE pg_read_file('$hold', 0, 1, true) IS NOT NULL LOOP PERFORM pg_sleep(0.02); END LOOP; END \$\$});

sub begin
{
	my ($router, $sql) = @_;
	my $session = QuantaSession->new($c, $router);
	$session->sql("BEGIN; $sql");
	return $session;
}
sub unread_errors
{
	my ($session) = @_;
	recv($session->{socket}, my $bytes, 65536, MSG_PEEK | MSG_DONTWAIT);
	return join('', ($bytes // '') =~ /SERROR/g);
}
sub lock_row { my ($k) = @_; return "SELECT FROM mutex WHERE k = $k FOR UPDATE" }
sub post { my ($name) = @_; return "INSERT INTO outbox (name) VALUES ('$name')" }

# Starts a statement in a direct session, and returns a function that waits for its SQLSTATE or "ok".
sub start_direct
{
	my ($i, $sql) = @_;
	my $run = IPC::Run::start([ 'psql', '-XAtq', '-v', 'VERBOSITY=sqlstate', '-c', $sql, $c->conninfo($i) ], '>', \my $out, '2>', \my $err);
	return sub { return $run->finish ? 'ok' : $err =~ /ERROR: +(\w+)/ ? $1 : $err };
}

# Makes n$target the primary while the router of n3 is stopped, and runs a function before the router continues.
sub without_router
{
	my ($target, $before, $after) = @_;
	my @routers = $c->routers(3);
	$c->wait_complete;
	$c->signal('STOP', @routers);
	$before->();
	$c->promote($target);
	$after->();
	$c->signal('CONT', @routers);
	return;
}

# ---- a failover with a slow replay, and rivals on other routers and in direct sessions ----
my $holder = begin(3, lock_row(1) . '; ' . post('holder'));
my $slow = begin(2, 'SELECT pause(); ' . lock_row(2) . '; SELECT pg_advisory_xact_lock(7)');
my $reader = begin(3, 'SELECT pause(); TABLE report');
my $waiter = QuantaSession->new($c, 2)->put(query(lock_row(1) . '; ' . post('waiter')));
my $dropper = QuantaSession->new($c, 3)->put(query('DROP TABLE report'));
my $first_in_line = begin(2, 'UPDATE line SET names = 0');
my $lost = begin(3, 'SET LOCAL quantadb.router_replay = off');
my %pings = (
	'an empty query' => query(''), 'Sync' => sync(), 'Parse' => parse('', 'SELECT') . sync(),
	'an empty statement' => parse('', '') . execute('') . sync());
my %pinged = map { $_ => begin(3, 'SET LOCAL quantadb.router_replay = off') } keys %pings;
my ($bound, $flushed) = map { QuantaSession->new($c, 3) } 1, 2;
my $parsed = begin(3, 'SET LOCAL quantadb.router_replay = off');
$flushed->put(parse('', 'SELECT'), execute(''), message('H', ''))->answer('C');
$parsed->put(parse('', 'SELECT'), message('H', ''))->answer('1');
$bound->put(parse('', 'TABLE outbox'), message('B', "\0\0\0\0\0\0\0\0"), message('H', ''))->answer('2');
my $nwaiting = 'SELECT count(*) FROM pg_locks WHERE NOT granted';
$c->sql_becomes(1, $nwaiting, 2, 'two statements wait');

# The routers move their sessions in the order in which they connected, so these wait in the opposite order.
my @line = reverse map { QuantaSession->new($c, 2 + $_ % 2) } 1 .. 6;
for my $k (1 .. @line)
{
	$line[ $k - 1 ]->put(query("BEGIN; LOCK line IN EXCLUSIVE MODE; UPDATE line SET names = names || $k; COMMIT"));
	$c->wait_for(sub { $c->sql(1, $nwaiting) == 2 + $k }, 60, "statement $k of a lock's queue");
}
$c->sql(1, 'SELECT pg_sleep(0.05)');
my $began = $holder->sql('SELECT now()');
my $drawn = $holder->sql(q{SELECT nextval('down') FROM generate_series(1, 100)});
QuantaCluster::append_file($hold, '0');
$c->kill_all(1);

my $p;
$c->wait_for(sub { ($p) = grep { ($c->http($_, '/primary'))[0] == 200 } 2, 3; $p }, 60, 'a new primary');

# A rival that arrived before a router's announcement would not wait for it.  A replay follows the announcement.
for my $i (2, 3)
{
	$c->wait_for(sub { ($c->http($i, '/metrics'))[1] =~ /^quantadb_router_replayed_total [1-9]/m }, 60, "the router of n$i has replayed a transaction");
}
my @rivals = map { start_direct($p, $_) } lock_row(2) . ' NOWAIT', 'SELECT 1 / pg_try_advisory_xact_lock(7)::int';
is($c->sql($p, 'SELECT count(*) FROM outbox'), 0, 'a plain read does not wait for the replays');
is($c->sql($p, 'SELECT s.state, count(*) FROM quantadb_status() s, quantadb_nodes GROUP BY 1'), 'primary|3', 'nor does monitoring');
unlink $hold;
is(join(' ', map { $_->() } @rivals), '55P03 22012', 'direct sessions find the locks taken');
is($slow->ask('COMMIT'), 'C:COMMIT Z:I', 'the slow transaction continues');
is($reader->ask('TABLE report; COMMIT'), 'T C:SELECT 0 C:COMMIT Z:I', 'a table is not dropped under its reader');
is($dropper->answer, 'C:DROP TABLE Z:I', 'but afterward');
is($holder->sql('SELECT xact_start FROM pg_stat_activity WHERE pid = pg_backend_pid()'), $began, 'xact_start is that of the original');
is(start_direct($p, 'SELECT pg_current_snapshot()')->(), '40001', 'a snapshot cannot show that the original has ended');
cmp_ok($c->sql($p, q{SELECT nextval('down')}), '<', $drawn, 'a sequence does not give out a reused value again');
is($holder->ask('SAVEPOINT a; SELECT lastval()'),
	"C:SAVEPOINT T D:$drawn C:SELECT 1 Z:T", 'the last value of a sequence is restored');
is($holder->ask('ROLLBACK TO a; COMMIT'), 'C:ROLLBACK C:COMMIT Z:I', 'the holder of a row lock commits');
is($waiter->answer, 'T D: C:SELECT 1 C:INSERT 0 1 Z:I', 'and then its waiter');
is($c->sql($p, q{SELECT string_agg(name, ' ' ORDER BY id) FROM outbox}), 'holder waiter', 'their IDs are in the order of their commits');
$first_in_line->sql('COMMIT');
$_->answer for @line;
is($c->sql($p, 'TABLE line'), '0123456', 'statements get a lock in the order in which they waited for it');
is(start_direct($p, 'SELECT pg_current_snapshot()')->(), 'ok', 'snapshots are shown again');
like($pinged{$_}->put($pings{$_})->answer, qr/E:40001 Z:E$/, "a lost transaction fails $_") for sort keys %pings;
is($pinged{$_}->ask('COMMIT'), 'E:40001 Z:I', "and COMMIT after $_") for 'an empty query', 'an empty statement', 'Sync';
is(join(' ', map { $lost->ask($_) } '', 'SELECT', '', 'SELECT', 'ROLLBACK', ''),
	'E:40001 Z:E E:40001 Z:E E:40001 Z:E E:25P02 Z:E C:ROLLBACK Z:I I Z:I', 'and the first statement, until it is rolled back');

# libpq takes an error that it does not expect for a notice, and the Sync for a commit.
$c->sql_becomes(3, 'SELECT waiting FROM quantadb_router', 0, 'every request has been resolved');
is(join('', map { unread_errors($_) } $flushed, $parsed), '', 'an error is not sent to a client that has all its responses');
is($flushed->put(sync())->answer . ' ' . $parsed->put(sync())->answer, 'E:40001 Z:I E:40001 Z:E', 'but with the next response');
is($bound->put(message('E', "\0\0\0\0\0"), sync())->answer, 'E:40001 Z:I', 'a statement that is known to have its snapshot is not resent');

# ---- a switchover ----
$c->start(1);
$c->wait_complete;

# A session that waits for the switchover is ended last, so it would get a lock that a holder had released.
$holder = begin(3, post('leaver') . '; SELECT pg_advisory_xact_lock(8)');
my $caller = start_direct($p, q{SELECT quantadb_promote('n1'), 1 / pg_try_advisory_xact_lock(8)::int});
isnt($caller->(), 'ok', 'a primary that steps down does not release the locks of a transaction that moves');
is($holder->ask('COMMIT'), 'C:COMMIT Z:I', 'which continues on the next primary');

# ---- a router that is late ----
$holder = begin(3, lock_row(1));
without_router(2, sub { }, sub { $c->sql(2, q{SELECT set_config('work_mem', '5MB', false) FROM quantadb_status(), quantadb_nodes, quantadb_replication, quantadb_router}) });
is($holder->ask('COMMIT'), 'C:COMMIT Z:I', 'a late replay succeeds if nothing has been written');

($holder, $reader) = map { begin(3, $_) } lock_row(1), 'TABLE mutex';
without_router(1, sub { }, sub { $c->sql(1, lock_row(1)) });
is($holder->ask('COMMIT'), 'E:40001 Z:I', 'it fails if another session has locked a row');
is($reader->ask('COMMIT'), 'C:COMMIT Z:I', 'which does not concern a reader');

$reader = begin(3, 'TABLE mutex');
without_router(2, sub { }, sub { $c->sql(2, 'ALTER TABLE mutex ALTER k SET NOT NULL') });
is($reader->ask('COMMIT'), 'E:40001 Z:I', 'a reader fails if another session has run DDL');

$holder = begin(3, lock_row(1));
without_router(2, sub { $c->promote(1); $c->sql(1, lock_row(1)); $c->wait_complete }, sub { });
is($holder->ask('COMMIT'), 'E:40001 Z:I', 'a transaction that has missed a primary fails');

# The backend's last message is lost, so its router sees only that the connection has ended.
SKIP:
{
	skip('this needs strace', 1) unless -x '/usr/bin/strace';
	$holder = QuantaSession->new($c, 3);
	my $pid = $holder->sql('SELECT pg_backend_pid()');
	$holder->sql('BEGIN; ' . lock_row(1));
	my $tracer = IPC::Run::start([ qw(strace -e trace=write -e inject=write:error=EIO -p), $pid ], '2>', \my $said, IPC::Run::timeout(120));
	$tracer->pump until ($said // '') =~ /attached/;
	without_router(1, sub { $c->sql(2, "SELECT pg_terminate_backend($pid)"); $tracer->finish; $c->sql(2, lock_row(1)) }, sub { });
	is($holder->ask('COMMIT'), 'E:40001 Z:I', 'so does one that was overtaken on the old primary');
}

# ---- a successor that is slow to accept writes, so that the old primary restarts first ----
sub count_feeds
{
	my @children = QuantaCluster::children_of($c->postmaster(3));
	return scalar grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /quantadb state feed/ } @children;
}

SKIP:
{
	skip('this needs strace', 4) unless -x '/usr/bin/strace';
	$c->wait_complete;
	my $former = $c->await_primary;
	my $successor = $former == 1 ? 2 : 1;
	$c->await_routers;
	$holder = begin($former, post('late'));

	# The end of recovery renames the new history file.
	my $startup = $c->sql($successor, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'});
	my $tracer = IPC::Run::start([ qw(strace -e trace=/^rename -e inject=/^rename:delay_enter=100s -p), $startup ],
		'2>', \my $said, IPC::Run::timeout(120));
	$tracer->pump until ($said // '') =~ /attached/;
	my $logged = length $c->log_of($former);
	my $promotion = start_direct(3, "SELECT quantadb_promote('n$successor')");
	$c->wait_for(sub { substr($c->log_of($former), $logged) =~ /is member \d+, boot/ }, 60, "n$former has restarted");
	$c->becomes(\&count_feeds, 1, 'the router of the old primary asks other members for the opening');
	$tracer->kill_kill;
	is($promotion->(), 'ok', 'the switchover ends');
	is($holder->ask('COMMIT'), 'C:COMMIT Z:I', 'and the transaction is replayed');
	$c->becomes(\&count_feeds, 0, 'the router then relies on its own node again');
}

# ---- the end of the window ----
$c->wait_complete;
my $target = $c->await_primary == 1 ? 2 : 1;
$slow = begin(3, 'SELECT pause(); ' . lock_row(1));
$c->sql($target, $_) for q{ALTER SYSTEM SET quantadb.router_replay_window = '100ms'}, 'SELECT pg_reload_conf()';
$c->sql_becomes($target, 'SHOW quantadb.router_replay_window', '100ms', 'the window is short');
QuantaCluster::append_file($hold, '0');
$c->promote($target);
is(start_direct($target, lock_row(1))->(), 'ok', 'other sessions go ahead when the window ends');
is($slow->ask('COMMIT'), 'E:40001 Z:I', 'and the replay is abandoned');

# ---- a fast shutdown ----
$c->wait_complete;
$c->sql($target, $_) for 'ALTER SYSTEM RESET quantadb.router_replay_window', 'SELECT pg_reload_conf()';
$c->sql_becomes($target, 'SHOW quantadb.router_replay_window', '1min', 'the window is long again');
$holder = begin(3, post('stopped'));
$c->stop($target);
is($holder->ask('COMMIT'), 'C:COMMIT Z:I', 'a transaction survives the shutdown of its primary');
done_testing();
