# A replica replays a COMMIT PREPARED or ROLLBACK PREPARED that no quorum has, and crashes.  A failover then
# discards that record, so the transaction is still prepared.  The replica has forgotten the transaction, and
# must be rewound even if its replay has not returned to that record yet (postgres.md 88 and 89).
use strict;
use warnings;
use QuantaCluster;
use Test::More;

# Nothing but a restartpoint writes a page, which would advance the minimum recovery point.
my $conf = "max_prepared_transactions = 5\nautovacuum = off\nbgwriter_lru_maxpages = 0\nrecovery_prefetch = off\n";

# A checkpoint that all nodes have replayed, and restartpoints on these.
sub checkpoint
{
	my ($c, @restarting) = @_;
	$c->sql(1, 'CHECKPOINT');
	$c->wait_replayed($_, 1) for 2 .. 4;
	$c->sql($_, 'CHECKPOINT') for @restarting;
	return;
}

sub replica_log { my ($c, $offset) = @_; return substr(QuantaCluster::slurp($c->node(4)->{log}), $offset) }

# Three voters and the read replica n4, all with a restartpoint at which a rewind can start.
sub new_cluster
{
	my $c = QuantaCluster->new(n => 4, conf => $conf);
	$c->create_first;
	$c->init(1);
	$c->join_copy($_) for 2, 3;
	$c->join_copy(4, 1, role => 'replica');
	$c->wait_for(sub { $c->sql(1, 'SELECT can_lose FROM quantadb_status()') eq '1' }, 60, 'three voters');
	$c->sql(1, 'VACUUM');		# no query sets a hint bit later
	checkpoint($c, 2 .. 4);
	return $c;
}

# Only n4 gets the statement.  Returns the name of a segment that lies between the checkpoint and its record.
# That WAL has no commit, whose status in pg_xact would advance the minimum recovery point.
sub finish_without_quorum
{
	my ($c, $statement) = @_;
	my $fill_segment = "SELECT pg_walfile_name(pg_switch_wal()) FROM pg_logical_emit_message(false, 'a', '')";
	$c->sql(1, $fill_segment);
	my $segment = $c->sql(1, $fill_segment);
	$c->wait_replayed($_, 1) for 2 .. 4;
	$c->signal_children('STOP', $_, 'walreceiver') for 2, 3;
	$c->sql(1, "SET synchronous_commit = local; $statement 'kept'");
	$c->wait_replayed(4, 1);
	return $segment;
}

# Kills n4 and the primary.  n4 returns, and its replay pauses at $segment until it has dealt with the failover.
sub crash_and_fail_over
{
	my ($c, $segment) = @_;
	$c->kill_all($_) for 4, 1;
	for my $signal (qw(TERM CONT))
	{
		$c->signal_children($signal, $_, 'walreceiver') for 2, 3;
	}
	my $primary = $c->await_primary;
	$c->wait_for(sub { $c->write_ok($primary) }, 60, "n$primary accepts writes");

	my $node = $c->node(4);
	my $offset = length replica_log($c, 0);
	$node->{env} = [ $c->killer_env('pread', $segment, stop => 1) ];
	$c->arm_killer;
	$c->pg_ctl(4, '-W', '-l', $node->{log}, 'start') or die 'n4 does not start';
	$c->wait_for(sub { !-e "$c->{dir}/armed" }, 60, "replay has reached $segment");
	if (replica_log($c, $offset) =~ /consistent recovery state reached/)
	{
		$c->wait_for(sub { replica_log($c, $offset) =~ /pausing replay at/ }, 60, 'n4 is about to remove the diverged WAL');
	}
	$c->wait_for(sub { $c->signal_children('CONT', 4, 'startup'); $c->state(4) eq 'replica' }, 120, 'n4 streams');
	return $primary;
}

sub is_still_prepared
{
	my ($c, $primary, $case) = @_;
	is($c->sql($primary, 'SELECT gid FROM pg_prepared_xacts'), 'kept', "$case: the new primary has the transaction");
	ok(replica_log($c, 0) =~ /Rewind is staged/, "$case: the replica is rewound");
	$c->make_voter(4);
	$c->wait_for(sub { $c->sql($primary, "SELECT eligible FROM quantadb_nodes WHERE name = 'n4'") eq 't' }, 60, 'n4 is eligible');
	$c->sql(4, 'SELECT quantadb_promote()');
	$c->wait_for(sub { $c->write_ok(4) }, 60, 'n4 accepts writes');
	is($c->sql(4, 'SELECT gid FROM pg_prepared_xacts'), 'kept', "$case: the replica has it after its promotion");
	is(($c->sql_try(4, "COMMIT PREPARED 'kept'"))[2], '', "$case: it commits");
	$c->teardown;
	return;
}

# ---- replay removes the state file ----
my $c = new_cluster();
$c->sql(1, "BEGIN; PREPARE TRANSACTION 'kept'");
checkpoint($c, 4);
my $segment = finish_without_quorum($c, 'COMMIT PREPARED');
is_still_prepared($c, crash_and_fail_over($c, $segment), 'state file');

# ---- a restartpoint writes the rollback to pg_xact ----
$c = new_cluster();
checkpoint($c);
$c->sql(1, "BEGIN; PREPARE TRANSACTION 'kept'");
$segment = finish_without_quorum($c, 'ROLLBACK PREPARED');
$c->sql(4, 'CHECKPOINT');
is_still_prepared($c, crash_and_fail_over($c, $segment), 'pg_xact');

# ---- a plain standby that starts at a shutdown checkpoint, and so does not replay that record ----
my $pair = QuantaCluster->new(n => 2, conf => $conf);
$pair->create_first(1);
$pair->sql(1, "VACUUM; BEGIN; PREPARE TRANSACTION 'old'");
$pair->stop(1);
QuantaCluster::run_ok('cp', '-a', map { $pair->node($_)->{data} } 1, 2);
$pair->write_settings(2);
QuantaCluster::append_file($pair->node(2)->{data} . '/standby.signal', '');
QuantaCluster::append_file($pair->node(2)->{data} . '/node.conf', "primary_conninfo = '" . $pair->conninfo(1) . "'\n");
$pair->start($_) for 1, 2;

sub advances_minimum_recovery_point
{
	my ($statements, $on_standby) = @_;
	my $before = $pair->sql(1, 'SELECT pg_current_wal_insert_lsn()');
	$pair->sql(1, "$statements; SELECT pg_switch_wal()");
	$pair->wait_replayed(2, 1);
	$pair->sql(2, $on_standby) if $on_standby;
	return $pair->sql(2, "SELECT min_recovery_end_lsn > '$before' FROM pg_control_recovery()");
}
is(advances_minimum_recovery_point("BEGIN; PREPARE TRANSACTION 'new'; COMMIT PREPARED 'new'"), 'f',
	'a transaction that spans no checkpoint costs no write of pg_control');
is(advances_minimum_recovery_point("ROLLBACK PREPARED 'old'"), 't', 'one from before the starting checkpoint does');

# After a failover, a prepared transaction can get the ID of any transaction that was discarded.
$pair->sql(1, 'CHECKPOINT');
is(advances_minimum_recovery_point('BEGIN; SELECT pg_current_xact_id(); ROLLBACK', 'CHECKPOINT'), 't',
	'an ordinary rollback does when it is written to pg_xact');
done_testing();
