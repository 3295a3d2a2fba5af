# The tables of a crashed primary can have any change in its WAL.  It is consistent only at the end of that
# WAL, and is rewound instead of trimmed, even if it has not completed a checkpoint since its promotion.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, initdb => ['--wal-segsize=1'],
	conf => "autovacuum = off\nshared_buffers = 1MB\ncheckpoint_timeout = 1h\n");

$c->sql(1, q{CREATE TABLE t AS SELECT g, repeat('x', 200) FROM generate_series(1, 10000) g; CREATE TABLE filler (n int)});
$c->sql(1, $_) for 'VACUUM FREEZE t', 'CHECKPOINT';
$c->wait_replayed(2, 1);
$c->sql(2, 'CHECKPOINT');
# On PostgreSQL 19, a promotion waits for every process.
$c->stop_idle_process(2, 'checkpointer') if QuantaCluster::server_version() < 19;
$c->promote(2);
$c->sql(2, 'INSERT INTO filler SELECT generate_series(1, 50000)');
$c->wait_replayed($_, 2) for 1, 3;

# The table is larger than the buffers, so most of the deletes reach its file.
$c->signal_receivers('STOP', 2);
$c->sql(2, 'BEGIN; DELETE FROM t; ROLLBACK');
my $end = $c->sql(2, q{SET synchronous_commit = local; INSERT INTO filler VALUES (0) RETURNING pg_current_wal_insert_lsn()});
$c->kill_all($_) for 1 .. 3;
$c->start($_) for 1, 3;
my $primary = $c->await_primary;

my $logged = length $c->log_of(2);
$c->start(2);
$c->wait_complete;
my ($consistent) = substr($c->log_of(2), $logged) =~ /consistent recovery state reached at (\S+)/;
is($c->sql($primary, "SELECT '$consistent'::pg_lsn > '$end'"), 't', 'n2 accepts no queries before the end of its WAL');
$c->sql_becomes($primary, q{SELECT string_agg(event, ',') FROM quantadb_journal WHERE node = 'n2' AND event IN ('trimmed', 'rewind_done')},
	'rewind_done', 'n2 is rewound');

# These transactions get the ID of the one that was rolled back.
$c->sql($primary, "INSERT INTO filler VALUES (-$_)") for 1 .. 5;
$c->wait_replayed(2, $primary);
is($c->sql(2, 'SELECT count(*) FROM t'), 10_000, 'n2 has every row');
is($c->fingerprint(2), $c->fingerprint($primary), 'and the same tables as the primary');

# The next primary has completed a checkpoint.  It crashes with so much WAL that recovery requests a restartpoint.
$c->sql($primary, $_) for q{ALTER SYSTEM SET max_wal_size = '2MB'}, q{ALTER SYSTEM SET min_wal_size = '2MB'},
  q{ALTER SYSTEM SET shared_buffers = '32MB'}, 'CHECKPOINT', 'INSERT INTO filler SELECT generate_series(1, 150000)';
$c->wait_replayed($_, $primary) for $c->all_but($primary);
my $former = $primary;
$c->kill_all($former);
$primary = $c->await_primary;
$c->start($former);
$c->wait_complete;
$c->sql($primary, 'CHECKPOINT');
my $change = $c->sql($primary, 'UPDATE t SET g = 0 WHERE g = 1 RETURNING pg_current_wal_insert_lsn()');
$c->wait_replayed($former, $primary);
$c->sql($former, 'CHECKPOINT');
is($c->sql($former, "SELECT min_recovery_end_lsn >= '$change' FROM pg_control_recovery()"),
	't', 'as a standby, a former primary advances its minimum recovery point when it writes a page');
done_testing();
