# With the route auto, no server shows less than a session of the same router has already seen.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "autovacuum = off\nhot_standby_feedback = on\nwal_writer_delay = 10s\nmax_prepared_transactions = 1");
$c->await_routers(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
my ($reader, $other) = map { QuantaAuto->new($c, 1) } 1 .. 2;

sub pid_of { my ($session) = @_; return unpack('N', $session->{key}) }

sub await_wait
{
	my ($session, $condition, $what) = @_;
	my $pid = pid_of($session);
	return $c->sql_becomes(1, "SELECT $condition FROM pg_stat_activity WHERE pid = $pid", 't', $what);
}

# The backend of a commit is stopped before it learns of its quorum, so only the replicas show the row.
my $writer = QuantaSession->new($c, 1);

sub read_hidden_commit
{
	my ($commit, $x) = @_;
	$writer->sql('SET synchronous_commit = remote_apply');
	for my $i (2, 3)
	{
		$c->sql($i, 'SELECT pg_wal_replay_pause()');
		$c->sql_becomes($i, 'SELECT pg_get_wal_replay_pause_state()', 'paused', "n$i has paused");
	}
	$writer->put(query($commit));
	await_wait($writer, q{wait_event = 'SyncRep'}, 'the commit waits');
	QuantaCluster::halt(pid_of($writer));
	$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
	$c->sql_becomes($_, 'SELECT max(x) FROM t', $x, "n$_ shows the commit") for 2, 3;
	return like($reader->on_replica("early$x", query("SELECT max(x) FROM t --early$x")), qr/D:$x /,
		'a session reads it there');
}

read_hidden_commit('INSERT INTO t VALUES (2)', 2);
my $update = query('UPDATE t SET x = 3 WHERE x = 2');
$other->put($update);
await_wait($other, q{wait_event_type = 'Extension'}, 'another session waits for it on the primary');
$other->cancel;
is($other->answer, 'E:57014 Z:I', 'which a cancel request ends');
$other->put($update);
await_wait($other, q{wait_event_type = 'Extension'}, 'its next request waits again');
kill 'CONT', pid_of($writer);
is($other->answer, 'C:UPDATE 1 Z:I', 'and finds the row');
is($writer->answer, 'C:INSERT 0 1 Z:I', 'the commit completes');

$writer->sql(q{BEGIN; INSERT INTO t VALUES (4); PREPARE TRANSACTION 'p'});
read_hidden_commit(q{COMMIT PREPARED 'p'}, 4);
$other->put(query('DELETE FROM t WHERE x = 4'));
await_wait($other, q{wait_event_type = 'Extension'}, 'a request also waits for COMMIT PREPARED');
kill 'CONT', pid_of($writer);
is($other->answer, 'C:DELETE 1 Z:I', 'and finds its row');
is($writer->answer, 'C:COMMIT PREPARED Z:I', 'that commit completes');

# A session has seen a commit on the primary that the replicas do not show yet.
$writer->sql('SET synchronous_commit = off');
my $near = QuantaAuto->new($c, 1, 'read_consistency=session');
$near->on_replica('near', query('TABLE t --near'));
for my $x (4 .. 6)
{
	$writer->sql("INSERT INTO t VALUES ($x)");
	is($near->sql('SELECT max(x) FROM t WHERE NOT pg_is_in_recovery()'), $x, 'the primary shows an unflushed commit');
	is($near->sql('SELECT max(x) FROM t'), $x, 'and so does the next read');
}

# The backend of such a commit is stopped as soon as the commit is visible.
chomp(my $include = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--includedir-server'));
my $library = $c->preload_library('commit_hooks', "-I$include");
my $pid = pid_of($writer);
chmod(0755, $library) or die "could not make $library readable: $!";
$writer->sql("LOAD '$library'");
$near->on_replica('before', query('TABLE t --before'));
$writer->put(query(q{SET commit_hooks.after = 'stop'; INSERT INTO t VALUES (7)}));
$c->wait_for(sub { QuantaCluster::slurp("/proc/$pid/stat") =~ /\) T /s }, 90, 'the backend has stopped');
is($near->sql('SELECT max(x) FROM t WHERE NOT pg_is_in_recovery()'), 7, 'the primary shows an unpublished commit');
is($near->sql('SELECT max(x) FROM t'), 7, 'and so does the next read');
kill 'CONT', $pid;
$writer->answer;

$near->sql('VACUUM t');
is($near->sql(q{SELECT reltuples FROM pg_class WHERE relname = 't'}), 6, 'a session sees the estimates of its VACUUM');

$reader->on_replica('passed', query('BEGIN'), query('TABLE t --passed'));
$other->put(query('TRUNCATE t'));
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, 'TRUNCATE waits for a block on a replica');
is($reader->ask('COMMIT') . $other->answer, 'C:COMMIT Z:IC:TRUNCATE TABLE Z:I', 'until that commits');
is($reader->sql('SELECT count(*) FROM t'), 0, 'and the next read sees the change');

# A session that asks for a position that does not exist gets the primary's error, and not a replica's.
$near->on_replica('again', query('TABLE t --again'));
$near->sql(q{SET quantadb.min_lsn = 'FFFF/0'});
my $declined = sub { (($c->http(1, '/metrics'))[1] =~ /^quantadb_router_auto_declined_total (\d+)$/m)[0] };
my $before = $declined->();
$c->wait_for(sub { $near->ask('SELECT x AS future FROM t'); $declined->() > $before }, 90,
	'a replica declines the request, instead of reporting itself as stalled');
like($near->ask('SELECT x AS future FROM t'), qr/E:55000 Z:I$/, 'the request fails');
like($near->{error}, qr/past the end of the primary's WAL/, 'as on the primary');
done_testing();
