# With a limit on the failover time, the best successor cancels the queries that block it.  A standby that is behind
# has a worker write its buffers, and extends files in bulk.  Neither changes a row or looks like damage, whatever
# is dropped, moved, read or killed meanwhile.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaBacklog qw(slow_replay_env limit_replay write_wal);
use QuantaBench qw(children_named);
use QuantaCluster;
use QuantaCompare;
use QuantaVerify qw(await_members verify outcome);
use Test::More;

my $c = QuantaCluster->new_cluster(
	n => 3,
	env => \&slow_replay_env,
	conf => "shared_buffers = 1MB\nautovacuum = off\ncheckpoint_timeout = 1h\nmax_standby_streaming_delay = -1\n"
	  . "allow_in_place_tablespaces = on\n");
my $p = $c->primary;
my ($behind, $best) = $c->all_but($p);

sub end_of_wal { return $c->sql($p, 'SELECT pg_current_wal_flush_lsn()') }
sub has_replayed { my ($i, $lsn) = @_; return $c->sql($i, "SELECT pg_last_wal_replay_lsn() >= '$lsn'") eq 't' }
sub cleaners { my ($i) = @_; return scalar children_named($c, $i, qr/quantadb cleaner/) }

# Returns a session that keeps replay from locking a table.
sub block_replay
{
	my ($i) = @_;
	my $reader = QuantaAsyncSession->new(@{ $c->node($i) }{qw(host sql)});
	$c->sql($p, "CREATE TABLE read_on_$i AS SELECT 1 x");
	$c->wait_replayed($i, $p);
	$reader->sql("BEGIN; SELECT FROM read_on_$i");
	$c->sql($p, "DROP TABLE read_on_$i");
	$c->sql_becomes($i, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, "a transaction blocks replay on n$i");
	return $reader;
}

$c->sql($p, q{SELECT quantadb_alter_system('quantadb.max_failover_time', '1s')});
$c->sql_becomes($_, 'SHOW quantadb.max_failover_time', '1s', "n$_ has a limit") for $behind, $best;
my %readers = map { $_ => block_replay($_) } $behind, $best;
my $blocked_at = end_of_wal();
$c->wait_for(sub { write_wal($c, $p, 4_000_000); has_replayed($best, $blocked_at) }, 120, 'replay goes on');
like($c->log_of($best), qr/canceling queries to keep a failover within/, 'the better successor has canceled its query');
is($readers{$behind}->sql('SELECT 1'), 1, 'the other has not');
$readers{$behind}->sql('COMMIT');
$c->sql($p, q{SELECT quantadb_alter_system('quantadb.max_failover_time', '0')});

sub in_moved
{
	my ($sql) = @_;
	my ($code, undef, $error) = QuantaCluster::psql($c->conninfo($p) . ' dbname=moved', $sql);
	die $error if $code;
	return;
}

# Each of these changes many more pages than there are buffers, with little WAL.
my $fill = 'CREATE TABLE t (id int, n int) WITH (fillfactor = 10); INSERT INTO t SELECT generate_series(1, 20000), 0';
my $update = 'UPDATE t SET n = n + 1 WHERE id % 10 = 0';
$c->sql($p, $_) for $fill, q{CREATE TABLESPACE other LOCATION ''}, 'CREATE DATABASE moved STRATEGY file_copy';
in_moved($fill);
$c->wait_replayed($behind, $p);
$c->sql($behind, 'SELECT pg_wal_replay_pause()');

# The files of the database come back under the same names.
in_moved($update) for 1 .. 3;
$c->sql($p, "ALTER DATABASE moved SET TABLESPACE $_") for qw(other pg_default);
in_moved($update) for 1 .. 3;
$c->sql($p, $_)
  for "$update; CREATE TABLE dropped AS TABLE t; CREATE INDEX ON dropped (id)", 'DROP TABLE dropped',
  'CREATE INDEX ON t (id); CREATE INDEX ON t USING hash (id)', 'DELETE FROM t WHERE id > 15000', 'VACUUM t',
  'INSERT INTO t SELECT generate_series(15001, 20000), 0', q{CREATE TABLE loaded (id int, pad char(1000) DEFAULT '')};
my $load = q{COPY loaded (id) FROM PROGRAM 'seq 7000'};
$c->sql($p, $load);

limit_replay($c, 100_000, $behind);
$c->sql($behind, 'SELECT pg_wal_replay_resume()');
$c->wait_for(sub { cleaners($behind) }, 60, 'a worker writes the buffers');
limit_replay($c, 0, $behind);
$c->wait_replayed($behind, $p);
is($c->fingerprint($behind, $_), $c->fingerprint($p, $_), "the standby has the rows of $_") for qw(postgres moved);

# The startup process reports its counts when it replays the list of transactions that a checkpoint logs.
sub pages_added
{
	$c->sql($p, 'CHECKPOINT');
	$c->wait_replayed($behind, $p);
	return $c->sql($behind, q{SELECT sum(extends) FROM pg_stat_io WHERE backend_type = 'startup'});
}

SKIP:
{
	skip 'PostgreSQL 15 neither counts I/O by process nor extends files in bulk', 6
	  if $c->sql($p, 'SHOW server_version_num') < 160000;
	$c->sql_becomes($behind, q{SELECT sum(writes) > 0 FROM pg_stat_io WHERE backend_type = 'background worker'},
		't', 'the writes of the worker are counted');

	# The other standby still has rows where this one is about to add zeros.
	$c->wait_replayed($best, $p);
	$c->sql($best, 'SELECT pg_wal_replay_pause()');
	$c->sql_becomes($best, 'SELECT pg_get_wal_replay_pause_state()', 'paused', 'one standby stays behind a truncation');
	my $before = pages_added();

	# A checkpoint after this would make replay forget the length, and add the first page by itself.
	$c->sql($p, $_) for 'DELETE FROM loaded', 'VACUUM loaded';
	$c->wait_replayed($behind, $p);
	is($c->sql($behind, q{SELECT pg_relation_size('loaded')}), 0, 'the other has replayed it');

	# Replay pauses before the update, and afterwards sees the load ahead, so that even the first page is added in bulk.
	$c->sql($behind, 'SELECT pg_wal_replay_pause()');
	$c->sql($p, $_) for 'UPDATE t SET n = 0 WHERE id <= 100', $load;
	my $end = end_of_wal();
	$c->wait_for(sub { $c->sql($behind, "SELECT pg_last_wal_receive_lsn() >= '$end'") eq 't' }, 60, 'the load arrives');
	my $hold = $c->node($behind)->{data} . '/hold_extension';
	QuantaCluster::append_file($hold, '');
	$c->sql($behind, 'SELECT pg_wal_replay_resume()');
	$c->sql_becomes($behind, q{SELECT pg_relation_size('loaded') > 8 * 8192}, 't', 'the other adds pages ahead');
	is($c->sql($behind, 'SELECT count(*) FROM loaded'), 0, 'a query can read those');
	unlink $hold or die "$hold: $!";

	# The server counts only the pages that it adds itself.
	cmp_ok(pages_added() - $before, '<', 300, 'most of the 1,000 pages are added in bulk');
	$c->sql($best, 'SELECT pg_wal_replay_resume()');
}

# Both standbys are behind when one is killed, and when the primary is.  They need a worker at the same time only if
# they replay the same records.
$c->wait_replayed($_, $p) for $behind, $best;
$c->sql($_, 'SELECT pg_wal_replay_pause()') for $behind, $best;
$c->sql($p, "$update; INSERT INTO loaded SELECT generate_series(1, 300), ''") for 1 .. 3;
my $rows = $c->fingerprint($p);
limit_replay($c, 100_000, $behind, $best);
$c->sql($_, 'SELECT pg_wal_replay_resume()') for $behind, $best;
$c->wait_for(sub { cleaners($behind) && cleaners($best) }, 60, 'both standbys have a worker');
$c->kill_all($_) for $behind, $p;
limit_replay($c, 0, $behind, $best);
$c->start($behind);
my $new = $c->await_primary;
$c->start($p);
await_members($c);
is($c->fingerprint($new), $rows, 'the new primary has all rows');
$c->becomes(sub { cleaners($new) }, 0, 'and no such worker');
is(outcome(verify($c, $new)), '0 equal equal equal', 'the members have the same pages');
is($c->sql($new, q{SELECT count(*) FROM quantadb_journal WHERE event = 'damage_found'}), 0, 'none has found damage');
done_testing();
