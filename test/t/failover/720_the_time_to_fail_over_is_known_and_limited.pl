# The estimate of a failover follows the best successor's replay, quantadb.max_failover_time slows
# writers of every kind, and a planned switchover is refused unless it would be short.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaBacklog qw(slow_replay_env limit_replay write_wal);
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

# Noticing a failure takes 6 s here, so that is the least estimate.  Prefetching would make the slow replay jerky.
my $c = QuantaCluster->new_cluster(n => 3, env => \&slow_replay_env, conf => "autovacuum = off\ncheckpoint_timeout = 1h\nrecovery_prefetch = off\n");
my $p = $c->primary;
my ($slow, $fast) = $c->all_but($p);
$c->sql($p, 'CREATE TABLE t (x int); CREATE TABLE kept AS SELECT generate_series(1, 1000) x');
$c->wait_replayed($_, $p) for $slow, $fast;

sub estimate_becomes
{
	my ($i, $columns, $expected, $name) = @_;
	return $c->sql_becomes($i, "SELECT $columns FROM quantadb_failover_estimate()", $expected, $name);
}

sub metric { my ($name) = @_; return ($c->http($p, '/metrics'))[1] =~ /^quantadb_$name (\S+)$/m ? $1 : -1 }

estimate_becomes($p, 'estimate_ms, backlog_bytes, replay, writers', '6000|0|running|unlimited', 'an idle cluster has nothing to replay');

limit_replay($c, 20_000, $slow);
write_wal($c, $p, 4_000_000);
$c->sql_becomes($p, "SELECT failover_wait_ms > 60000, why_not FROM quantadb_rehearse('n$slow')",
	qr/^t\|a switchover would be refused: replay/, 'the dry run knows that a few megabytes can take minutes');
estimate_becomes($_, 'successor, estimate_ms', "n$fast|6000", "n$_: the best successor counts") for $p, $slow;
like(($c->sql_try($p, "SELECT quantadb_promote('n$slow')"))[2], qr/55000.*would stop writes for about \d+ s/s, 'the switchover is refused');
is($c->state_now($p), 'primary', 'and the primary stays');

limit_replay($c, 20_000, $fast);
my $slowed_at = $c->sql($p, 'SELECT pg_current_wal_insert_lsn()');
write_wal($c, $p, 4_000_000);
estimate_becomes($p, 'estimate_ms > 60000, replay_rate BETWEEN 2000 AND 40000', 't|t', 'all successors are behind');
cmp_ok(metric('failover_estimate_seconds'), '>', 20, 'the metric shows it');
cmp_ok($c->status($fast)->{failover_estimate}{estimate_ms}, '>', 20_000, 'and so does the status of a standby');
my $problems = "SELECT string_agg(name, ' ' ORDER BY name) FROM quantadb_problems WHERE name IN ('slow_failover', 'writers_slowed')";
$c->sql_becomes($fast, $problems, 'slow_failover', 'it is a problem');
is(metric('writer_wait_seconds_total'), 0, 'by default, no writer has waited');

my $writer = QuantaAsyncSession->new(@{ $c->node($p) }{qw(host sql)});
my $pid = $writer->sql('SELECT pg_backend_pid()');
$writer->sql('SET synchronous_commit = off');
my $holder = QuantaAsyncSession->new(@{ $c->node($p) }{qw(host sql)});
my $activity = "SELECT state, wait_event_type FROM pg_stat_activity WHERE pid = $pid";
$holder->sql('SELECT pg_advisory_lock(1)');
$writer->put(query('INSERT INTO t SELECT generate_series(1, 5000000) FROM pg_advisory_xact_lock(1)'));
$c->sql_becomes($p, $activity, 'active|Lock', 'a statement begins without a limit');
$c->sql($p, $_) for "ALTER SYSTEM SET quantadb.max_failover_time = '8s'", 'SELECT pg_reload_conf()';
estimate_becomes($p, 'writers', 'slowed', 'a limit slows writers');
$c->sql_becomes($p, $problems, 'slow_failover writers_slowed', 'which is listed too');
$holder->sql('SELECT pg_advisory_unlock(1)');
$c->sql_becomes($p, $activity, 'active|Extension', 'the limit applies to that statement');
$c->sql($p, "SELECT pg_cancel_backend($pid)");
like($writer->answer, qr/E:57014 Z:I$/, 'before its end');

sub begin_to_wait
{
	my ($sql, $name) = @_;
	$writer->put(query($sql));
	return $c->sql_becomes($p, $activity, 'active|Extension', "$name waits");
}

# The first two would write hundreds of megabytes.  The others then wait behind what those have written.
for ([ 'a large INSERT', 'INSERT INTO t SELECT generate_series(1, 5000000)' ],
	[ 'a COPY', "COPY t FROM PROGRAM 'seq 20000000'" ],
	[ 'DDL', 'CREATE INDEX ON kept (x)' ],
	[ 'an asynchronous commit', 'INSERT INTO t VALUES (0)' ])
{
	my ($name, $sql) = @$_;
	my $before = $c->sql($p, 'SELECT pg_current_wal_insert_lsn()');
	begin_to_wait($sql, $name);
	cmp_ok($c->sql($p, "SELECT pg_current_wal_insert_lsn() - '$before'"), '<', 150_000_000, 'long before its end');
	$c->sql($p, "SELECT pg_cancel_backend($pid)");
	like($writer->answer, qr/E:57014 Z:I$/, 'and can be canceled');
}
is($writer->sql('SELECT count(*) FROM t'), 0, 'nothing of that was committed, and a reader does not wait');
cmp_ok(metric('writer_wait_seconds_total'), '>', 0, 'the waits are counted');

# A rate is remembered over a pause only if it was measured for a while.
$c->wait_for(sub { $c->sql($fast, "SELECT pg_last_wal_replay_lsn() - '$slowed_at'") > 80_000 }, 30, "n$fast replays some pages");
begin_to_wait('INSERT INTO t VALUES (1)', 'another commit');
$c->sql($_, 'SELECT pg_wal_replay_pause()') for $slow, $fast;
is($writer->answer, 'C:INSERT 0 1 Z:I', 'a replay that has stopped does not stop writes for good');
estimate_becomes($p, 'replay, writers', 'held|released', 'the estimate says so');
like($c->log_of($p), qr/WARNING: .*max_failover_time is not enforced/, 'and so does the log');

$c->sql($_, 'SELECT pg_wal_replay_resume()') for $slow, $fast;
estimate_becomes($p, 'writers', 'slowed', 'the limit returns with replay');
begin_to_wait('INSERT INTO t SELECT generate_series(1, 30000)', 'a writer');
limit_replay($c, 0, $slow);
is($writer->answer, 'C:INSERT 0 30000 Z:I', 'one successor that catches up ends the wait');
limit_replay($c, 0, $fast);
$c->wait_replayed($_, $p) for $slow, $fast;
$c->sql_becomes($p, $problems, qr/^(?!slow_failover)/, 'the problem ends');

my $logged = length $c->log_of($p);
$c->promote($slow);
like(substr($c->log_of($p), $logged), qr/requesting a checkpoint.*checkpoint starting: (?:immediate|fast).*checkpoint complete/s, 'a switchover begins with a checkpoint');
done_testing();
