# A server raises wal_level and max_replication_slots for the slots that it has or will copy, even after it has
# left its cluster.  The list of slots that a backup brings from another cluster does not raise wal_level.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "wal_level = logical\n");
my $raised = QuantaCluster::server_version() >= 19 ? 'replica' : 'logical';
my $logical = q{SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'};

sub stored_list { return QuantaCluster::slurp($c->node($_[0])->{data} . '/pg_logical/quantadb.slots') }

sub restart
{
	my ($i) = @_;
	$c->stop($i) or die "could not stop n$i";
	$c->write_settings($i);
	return $c->start($i);
}

# The source is not running.
sub copy_volume
{
	my ($cluster, $i, $from) = @_;
	my $data = $cluster->node($i)->{data};
	QuantaCluster::run_ok('rm', '-rf', $data);
	QuantaCluster::run_ok('cp', '-a', $cluster->node($from)->{data}, $data);
	unlink "$data/postmaster.pid";
	return $cluster->write_settings($i);
}

$c->create_first(1);
$c->init(1);
$c->sql(1, "SELECT pg_create_logical_replication_slot('consumer_$_', 'pgoutput')") for 1 .. 3;
$c->wait_for(sub { stored_list(1) =~ /consumer_3/ }, 30, 'the slots are in the list');

# ---- a backup becomes a cluster, and a standby that was copied before joins it ----
$c->copy_node(2, 1);
$c->sql(2, 'SELECT pg_promote()');
$c->{conf} = "wal_level = replica\n";
restart(2);
$c->copy_node(3, 2);
$c->init(2);
$c->ask_join(3, 2, keep => 1);
$c->wait_for(sub { $c->state(3) eq 'replica' }, 60, 'n3 streams');
for my $i (3, 2)
{
	restart($i);
	$c->wait_for(sub { $c->state($i) =~ /^(?:primary|replica)$/ }, 60, "n$i works");
	like(stored_list($i), qr/consumer_3/, "n$i has the original's list");
	is($c->sql($i, $logical), 0, 'but none of its slots');
	is($c->sql($i, 'SHOW wal_level'), 'replica', 'and runs with the configured wal_level');
}
$c->stop($_) for 3, 2;

# ---- the original, with settings that are too low for its slots ----
$c->{conf} .= "max_replication_slots = 2\n";
restart(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 accepts writes');
is($c->sql(1, 'SHOW wal_level'), $raised, 'a member raises wal_level');

# As after a clone, there is WAL to replay, and the slots exist only in the list.
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
$c->kill_all(1);
QuantaCluster::run_ok('rm', '-r', glob($c->node(1)->{data} . '/pg_replslot/consumer_*'));
copy_volume($c, 3, 1);
$c->start(3);
is($c->sql(3, 'SHOW wal_level'), $raised, 'so does a copy of its volume, for slots that it has yet to create');
$c->stop(3);
$c->start(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 accepts writes');
is($c->sql(1, 'SHOW wal_level'), $raised, 'and the member itself');

$c->stop(1);
copy_volume($c, 2, 1);
ok($c->starts(2), "a copy of the member's volume starts");
is($c->sql(2, $logical), 3, 'with the slots');
$c->stop(2);

$c->start(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 accepts writes');
$c->sql_try(1, 'SELECT quantadb_leave()');
$c->wait_for(sub { $c->state(1) eq 'inert' }, 60, 'n1 has left');
$c->stop(1);
ok($c->starts(1), 'a former member starts');
is($c->sql(1, "$logical AND wal_status <> 'lost'"), 3, 'with its slots');

$c->sql(1, q{SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots});
$c->sql(1, q{SELECT pg_create_logical_replication_slot('later', 'pgoutput')});
$c->stop(1);
ok($c->starts(1), 'it also starts with a slot that no list names');
is($c->sql(1, "$logical AND wal_status <> 'lost'"), 1, 'and keeps that slot');

$c->sql(1, q{SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots});
restart(1);
is($c->sql(1, q{SELECT current_setting('wal_level'), current_setting('max_replication_slots')}), 'replica|2',
	'without slots, it has its own settings');
$c->stop(1);

# ---- replicas that run with a lower wal_level when the first slot is created ----
$c = QuantaCluster->new(n => 4, conf_of => sub { 'wal_level = ' . ($_[0] == 1 ? 'logical' : 'replica') . "\n" });
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1, role => 'replica') for 2, 3;
$c->sql(3, 'SELECT pg_wal_replay_pause()');
$c->wait_for(sub { $c->sql(3, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 30, 'n3 pauses its replay');
$c->sql(1, q{SELECT pg_create_logical_replication_slot('consumer', 'pgoutput')});
$c->wait_for(sub { $c->sql(2, $logical) == 1 }, 60, 'n2 has the slot');
my $end = $c->sql(1, 'SELECT pg_current_wal_flush_lsn()');
$c->wait_for(sub { $c->sql(3, "SELECT pg_last_wal_receive_lsn() >= '$end'") eq 't' }, 60, 'n3 has it in its WAL');
$c->kill_all(3);

$c->sql(1, q{SELECT quantadb_remove('n2')});
$c->wait_for(sub { $c->sql(2, 'SELECT why_not FROM quantadb_status()') =~ /removed/ }, 60, 'n2 is removed');
$c->sql_try(2, 'SELECT quantadb_leave()');
$c->becomes(sub { $c->state(2) }, 'inert', 'a replica with the slot leaves, and keeps running');

# By default a promoted copy loses its slots in any case, which would hide the rule for wal_level.
copy_volume($c, 4, 3);
QuantaCluster::append_file($c->node(4)->{data} . '/postgresql.auto.conf', "quantadb.keep_slots_after_loss = on\n");
$c->start(4);
$c->sql(4, 'SELECT pg_promote()');
$c->sql(4, 'CREATE TABLE t AS SELECT 1 AS x');
$c->kill_all(4);
$c->start(4);
is($c->sql(4, q{SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'consumer'}),
	QuantaCluster::server_version() >= 19 ? 'reserved' : 'lost',
	'a promoted copy loses the slot if its WAL cannot be decoded');
done_testing();
