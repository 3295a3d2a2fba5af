# LISTEN and session-level advisory locks move in a switchover and at a fast shutdown of the primary.
# No notification is lost, and no rival acquires a lock in between.  A late session gets 08006.
use strict;
use warnings;
use JSON::PP qw(decode_json);
use POSIX ();
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.switchover_grace = 5s\nquantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min");
$c->await_routers;
my ($admin, $listener, $holder, $rival, $pinned) = map { QuantaSession->new($c, 3) } 1 .. 5;
$admin->sql('CREATE TABLE sent (n serial)');
$listener->sql('LISTEN jobs');
$holder->sql('SELECT pg_advisory_lock(-1), pg_advisory_lock(-1), pg_advisory_lock_shared(2, 3); LISTEN other');
$pinned->sql('LISTEN jobs; CREATE TEMP TABLE t ()');
my $locks = q{SELECT string_agg(concat_ws(' ', classid, objid, objsubid, mode), ',' ORDER BY objsubid)
	FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()};
my $held = $holder->sql($locks);
$c->becomes(sub { $admin->sql(q{SELECT quantadb_sessions_ended('n2')}) }, 1, 'the dry run counts the session that cannot move');

sub ended_over_http { my ($i) = @_; return decode_json(($c->http($i, '/cluster/rehearse?node=n2'))[1])->{sessions_ended} }
$c->becomes(sub { ended_over_http(1) }, 1, 'so does the dry run over HTTP');
is(ended_over_http(3), undef, 'a replica does not know the number');
$rival->put(query('SELECT pg_advisory_lock(-1)'));

# Notifies over a direct connection until that fails.
sub start_notifier
{
	my ($i) = @_;
	my $before = $admin->sql('SELECT count(*) FROM sent');
	my $pid = fork() // die "could not fork: $!";
	if ($pid == 0)
	{
		QuantaCluster::psql($c->conninfo($i), q{DO $$ DECLARE i int; BEGIN LOOP
			INSERT INTO sent DEFAULT VALUES RETURNING n INTO i; PERFORM pg_notify('jobs', i::text); COMMIT; END LOOP; END $$});
		POSIX::_exit(0);
	}
	$c->wait_for(sub { $admin->sql('SELECT count(*) FROM sent') > $before + 5 }, 30, 'notifications are sent');
	return $pid;
}

sub check_move
{
	my ($what, $notifier) = @_;
	$admin->sql(q{WITH s AS (INSERT INTO sent DEFAULT VALUES RETURNING n) SELECT pg_notify('jobs', n::text) FROM s});
	waitpid($notifier, 0) if $notifier;
	my $sent = $admin->sql(q{SELECT string_agg(n::text, ' ' ORDER BY n) FROM sent});
	$c->becomes(sub { $listener->sql('SELECT'); "@{ $listener->{notifications} }" }, $sent, "$what: each notification arrives once");
	is($holder->sql($locks), $held, "$what: the locks have the same keys and modes");
	$c->becomes(sub { $admin->sql(q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted}) }, 1,
		"$what: the rival still waits");
}

# The target stops receiving WAL, so the switchover is canceled after the primary has blocked NOTIFY.
$c->signal_children('STOP', 2, 'walreceiver');
$admin->sql(q{WITH s AS (INSERT INTO sent DEFAULT VALUES RETURNING n) SELECT pg_notify('jobs', n::text) FROM s});
like(($c->sql_try(1, q{SELECT quantadb_promote('n2')}))[2], qr/the last WAL did not reach/, 'a switchover is canceled at its last step');
$c->signal_children('CONT', 2, 'walreceiver');
check_move('canceled switchover');
$c->wait_complete;

my $notifier = start_notifier(1);
$admin->sql(q{SELECT quantadb_promote('n2')});
check_move('switchover', $notifier);
like($pinned->answer, qr/FATAL:08006 closed$/, 'a session with other state ends');
$c->wait_complete;

$c->sql(3, 'ALTER SYSTEM SET quantadb.priority = 0');
$c->sql(3, 'SELECT pg_reload_conf()');
$notifier = start_notifier(2);
$holder->sql('BEGIN; SELECT 1');
$c->stop(2);
check_move('fast shutdown', $notifier);
is($holder->ask('COMMIT'), 'C:COMMIT Z:I', 'the transaction of a lock holder is replayed');
is($holder->sql('SELECT pg_advisory_unlock(-1), pg_advisory_unlock(-1), pg_advisory_unlock_shared(2, 3)'), 't|t|t',
	'a lock keeps its count');
is($rival->answer, 'T D: C:SELECT 1 Z:I', 'then the rival gets it');
$c->start(2);
$c->wait_complete;

# The rival is now the holder, and its router stalls.
$c->await_primary;
my $router = $c->sql(3, 'SELECT pid FROM quantadb_router');
kill 'STOP', $router;
$c->promote(2);
is($c->sql(2, 'SELECT pg_try_advisory_lock(-1)'), 't', 'a direct client gets the lock of a late session');
like(QuantaCluster::slurp($c->node(2)->{log}), qr/ 0 of 3 sessions with LISTEN/, 'but only after the time limit');
kill 'CONT', $router;
is($rival->answer, 'FATAL:08006 closed', 'the late holder is told');
is($listener->answer, 'FATAL:08006 closed', 'and so is the late listener');
done_testing();
