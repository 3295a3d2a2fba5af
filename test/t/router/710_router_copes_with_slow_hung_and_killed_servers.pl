# A slow primary gets the moving sessions a few at a time and by need, and none of them twice.  A router whose own
# node hangs follows the other members.  A statement that may have killed its server is not sent to the next one.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;
use Time::HiRes qw(sleep);

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.router_timeout = 2min\nquantadb.switchover_grace = 0\n"
	  . "quantadb.router_resend_limit = 600ms\nquantadb.stall_timeout = 0\nmax_connections = 80",
	conf_of => sub { $_[0] == 3 ? "quantadb.priority = 0\n" : '' });
$c->await_routers;
$c->sql(1, q{CREATE TABLE t (x int); CREATE FUNCTION stall() RETURNS int LANGUAGE sql
	AS $$ SELECT 0 FROM pg_sleep(CASE current_setting('quantadb.node_name') WHEN 'n1' THEN 600 ELSE 0 END) $$;
	CREATE FUNCTION stall_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM stall(); RETURN NULL; END';
	CREATE CONSTRAINT TRIGGER stall AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.x = -4)
	EXECUTE FUNCTION stall_row()});

# ---- a postmaster that does not start backends ----

# Counts the sockets of n2's PostgreSQL port that have unread data, and are in that state of /proc/net/tcp.
sub unread_sockets
{
	my ($state) = @_;
	my $port = sprintf '%04X', $c->node(2)->{sql};
	return scalar(() = QuantaCluster::slurp('/proc/net/tcp') =~ /^ *\d+: \w+:$port \S+ $state \w+:(?!0+ )/mg);
}
my ($established, $closed_by_peer) = qw(01 08);

my $idle = QuantaSession->new($c, 3);
my @waiting = map { QuantaSession->new($c, 3) } 1 .. 40;
my $open = QuantaSession->new($c, 3);
$open->sql('BEGIN; TABLE t');
my @router = $c->routers(3);
$c->signal('STOP', @router);
$c->promote(2);
$c->wait_complete;
$_->put(query('SELECT 1')) for @waiting;
QuantaCluster::halt($c->postmaster(2));
$c->signal('CONT', @router);

my $first;
$c->wait_for(sub { ($first = unread_sockets($established)) >= 8 }, 30, 'the router connects');
cmp_ok($first, '<', scalar @waiting, 'only some sessions connect at first');
$c->wait_for(sub { unread_sockets($established) + unread_sockets($closed_by_peer) >= $first + 8 }, 30, 'more connections follow');
is(unread_sockets($closed_by_peer), 0, 'none is dropped to try again');
$c->signal('CONT', $c->postmaster(2));
is(scalar(grep { $_->answer eq 'T D:1 C:SELECT 1 Z:I' } @waiting), scalar @waiting, 'all requests are answered');
$c->sql_becomes(2, 'SELECT count(*) FROM quantadb_routed_sessions', 2 + @waiting, 'an idle session follows by itself');

# The kernel assigns process IDs in order, and may wrap around.
my $pid_max = QuantaCluster::slurp('/proc/sys/kernel/pid_max');
my ($open_pid, $idle_pid, @pids) = map { $_->sql('SELECT pg_backend_pid()') } $open, $idle, @waiting;
sub started_before { my ($pid) = @_; return scalar grep { ($pid - $_) % $pid_max < $pid_max / 2 } @pids }
is(started_before($open_pid), 0, 'the open transaction went first');
is(started_before($idle_pid), scalar @waiting, 'and the idle session last');
is($open->ask('COMMIT'), 'C:COMMIT Z:I', 'the transaction continues');
@waiting = ();

# ---- the router's own node hangs ----

my $local = QuantaSession->new($c, 2);
$c->freeze(2);
is($local->ask('INSERT INTO t VALUES (1)'), 'C:INSERT 0 1 Z:I', 'a router whose node hangs finds the new primary');
is(QuantaSession->new($c, 2)->sql('SHOW quantadb.node_name'), 'n1', 'also for a new session');
unlike($c->log_of(2), qr/coordinator is not responding/, 'it writes nothing to the log meanwhile');
$c->thaw(2);
$c->becomes(sub { $c->log_of(2) }, qr/coordinator is not responding.*coordinator is responding again/s, 'but when its coordinator is back');
$c->wait_complete;

# ---- a whole server is killed ----

my ($long, $in_block, $committing, $completed, $short, $quick) = map { QuantaSession->new($c, 3) } 1 .. 6;
my @large = map { $_->sql('SELECT pg_backend_pid()') } $long, $completed;
$c->sql(1, q{SELECT quantadb_set('failover_timeout', '20s')});
$long->put(query('INSERT INTO t SELECT -1 + stall()'));
$in_block->sql('BEGIN; INSERT INTO t VALUES (-2)');
$in_block->put(query('INSERT INTO t SELECT -3 + stall()'));
$committing->sql('BEGIN; INSERT INTO t VALUES (-4)');
$committing->put(query('COMMIT'));
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}, 3, 'three statements run');
$completed->sql('BEGIN; SELECT pg_sleep(0.7)');
$quick->sql('BEGIN');
my $now = $c->sql(3, 'SELECT now()');
$c->sql_becomes(3, "SELECT last_seen > '$now' FROM quantadb_nodes WHERE name = 'n1'", 't', 'and their server is known to work');

# A large server takes this long to die, and its largest backends outlast the election.
$c->freeze(1);
$short->put(query('INSERT INTO t VALUES (2)'));
sleep 0.7;
my %is_large = map { $_ => 1 } @large;
kill 'KILL', grep { !$is_large{$_} } $c->postmaster(1), QuantaCluster::halt($c->postmaster(1));
$c->wait_for(sub { $c->state(2) eq 'primary' }, 30, 'n2 takes over');
kill 'KILL', @large;
is($long->answer, 'E:QD003 Z:I', 'a long statement is not resent');
is($in_block->answer, 'E:QD003 Z:E', 'nor in a transaction that could be replayed');
is($committing->answer, 'E:QD003 Z:I', 'a long COMMIT is not resent, and its error ends the block');
is($committing->sql('SELECT count(*) FROM t WHERE x = -4'), 0, 'the next statement needs no ROLLBACK');
is($completed->ask('COMMIT'), 'E:40001 Z:I', 'a transaction with a long statement is not replayed');
is($quick->ask('COMMIT'), 'C:COMMIT Z:I', 'another one is');
is($short->answer, 'C:INSERT 0 1 Z:I', 'a statement that was sent to the dying server is resent');
is($long->sql('SELECT array_agg(x ORDER BY x) FROM t'), '{1,2}', 'the sessions continue, and each row is there once or not at all');
done_testing();
