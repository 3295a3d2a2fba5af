# A voter whose replay stands still acknowledges commits after its stream has broken, and across two failovers.  So does
# a former primary whose crash recovery stands still.  Each hands its WAL to a voter that is current (I33).
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, initdb => ['--wal-segsize=1'], conf => "autovacuum = off\nmax_wal_size = 1GB\n");
$c->sql(1, q{CREATE TABLE t (step int, pad text); SELECT quantadb_set('open_timeout', '10min')});

# Each step writes three segments.
sub commits
{
	my ($i, $step, $name) = @_;
	my ($code) = $c->sql_try($i, "INSERT INTO t SELECT $step, repeat('x', 1000) FROM generate_series(1, 3000)", timeout => 60);
	return is($code, 0, $name) || BAIL_OUT('writes have not resumed');
}

sub steps { my ($i) = @_; return $c->sql($i, q{SELECT count(DISTINCT step) || ' ' || count(*) FROM t}) }

sub hands_over
{
	my ($i, $reason) = @_;
	return $c->sql($i, "SELECT count(*) FROM quantadb_journal WHERE event = 'donate' AND reason LIKE '%$reason'");
}

# n1 writes no WAL by itself, so it needs no rewind when it returns.
$c->stop_background_wal(1);
$c->wait_replayed(2, 1);
my $startup = $c->stop_idle_process(2, 'startup');
my $logged = length $c->log_of(2);
my $held_at = $c->sql(2, 'SELECT pg_last_wal_replay_lsn()');
commits(1, 1, 'a commit does not wait for replay');

$c->stop(3);
$c->signal_children('TERM', 2, 'walreceiver');
commits(1, 2, 'nor after the only stream has broken');
$c->start(3);
$c->wait_complete;
$c->wait_replayed(3, 1);

$c->kill_all(1);
is($c->await_primary, 3, 'of two voters with equal WAL, the one that has replayed it is elected');
commits(3, 3, 'the other acknowledges on the new timeline');

# The last part stops recovery in this segment.  Until then, at most 3 MB of rows and 12 MB of page images are written.
sub segment_number { my ($i) = @_; return $c->sql($i, q{SELECT div(pg_current_wal_lsn() - '0/0', 1024 * 1024)}) }
my $number = segment_number(3) + 30;
my $segment = sprintf('%08X%016X', 3, $number);
$c->kill_all(3);
$c->start_with_killer(1, 'pread', $segment, stop => 1);
is($c->await_primary, 1, 'in the next failover, the voter that lacks WAL is elected');
is(hands_over(1, 'n2, which is behind in replay'), 1, 'after it has fetched that WAL');
is(steps(1), '3 9000', 'which has every commit');
commits(1, 4, 'and writes resume again');
is($c->sql(2, 'SELECT pg_last_wal_replay_lsn()'), $held_at, 'all without any replay on n2');

$c->signal('CONT', $startup);
$c->sql_becomes(2, 'SELECT status, received_tli FROM pg_stat_wal_receiver', 'streaming|3', 'the walreceiver takes over when replay has caught up');
$c->wait_replayed(2, 1);
is($c->fingerprint(2), $c->fingerprint(1), 'n2 has the same tables');
unlike(substr($c->log_of(2), $logged), qr/Restarting as a standby|needs a rewind|Cloning/, 'without a restart, rewind or clone');

# n1 crashes with WAL that n2 lacks, and its recovery stops before that WAL.
$c->sql(1, 'CHECKPOINT');
my $checkpointer = $c->stop_idle_process(1, 'checkpointer');
$c->sql(1, q{SELECT pg_logical_emit_message(false, 'x', 'x'), pg_switch_wal();} x ($number + 2 - segment_number(1)));
$c->wait_replayed(2, 1);
$c->signal_receivers('STOP', 1);
$c->sql(1, 'SET synchronous_commit = local; INSERT INTO t VALUES (5)');
$c->signal_children('TERM', 2, 'walreceiver');
$c->arm_killer;
$c->signal('KILL', $checkpointer);
$c->wait_for(sub { !-e "$c->{dir}/armed" }, 60, 'the recovery of n1 stops');
$c->signal_receivers('CONT', 1);
$c->sql_becomes(2, 'SELECT state FROM quantadb_status()', 'primary', 'a voter in crash recovery helps to elect another one');
is(hands_over(2, 'n1, which cannot become the primary'), 1, 'hands over its WAL');
commits(2, 6, 'and acknowledges commits');
$c->sql_becomes(2, q{SELECT why_not FROM quantadb_nodes WHERE name = 'n1'}, 'recovery has not reached a consistent state yet', 'but is not eligible');

$c->signal_children('CONT', 1, 'startup');
$c->wait_for(sub { $c->state(1) eq 'replica' }, 60, 'n1 is consistent');
$c->wait_replayed(1, 2);
is(steps(1), '6 15001', 'it ends up with all rows');
is($c->fingerprint(1), $c->fingerprint(2), 'and the same tables');
done_testing();
