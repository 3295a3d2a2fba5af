# A slot exists on the next primary as soon as its creation was acknowledged, whatever its name, and
# a slot that was dropped and created again is not mistaken for the old one.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\n");
my $names = "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name NOT IN ('quantadb_members', 'quantadb_slots')";
my $due = "SELECT count(*) FROM pg_logical_slot_peek_changes('quantadb_cdc', NULL, NULL) WHERE data LIKE 'table%'";

$c->sql(1, 'CREATE TABLE t (x int)');
$c->sql(1, "SELECT pg_create_logical_replication_slot('quantadb_cdc', 'test_decoding')");
$c->sql(1, "SELECT pg_copy_logical_replication_slot('quantadb_cdc', 'spare'), pg_create_physical_replication_slot('backup', true)");
$c->sql(1, 'INSERT INTO t SELECT generate_series(1, 10)');
$c->sql(1, "SELECT count(*) FROM pg_logical_slot_get_changes('quantadb_cdc', NULL, NULL)");
my $confirmed = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 'quantadb_cdc'";
$c->sql_becomes($_, $confirmed, $c->sql(1, $confirmed), "the copy on n$_ has followed") for 2, 3;

# One statement, so that no list is written between the removal and the creation.
$c->sql(1, q{SELECT pg_drop_replication_slot('quantadb_cdc'), pg_copy_logical_replication_slot('spare', 'quantadb_cdc'),
	pg_drop_replication_slot('backup'), pg_create_physical_replication_slot('backup')});
$c->sql(1, "DO \$\$ BEGIN PERFORM pg_drop_replication_slot('spare'); END \$\$");
my ($code, undef, $err) = QuantaCluster::psql($c->conninfo(1) . ' replication=database', 'CREATE_REPLICATION_SLOT last LOGICAL pgoutput');
$c->kill_all(1);
is($code, 0, 'a slot is created through the replication protocol, and the primary dies') or diag($err);

my $p = $c->await_primary;
is($c->sql($p, $names), 'backup last quantadb_cdc', 'the next primary has exactly the slots that were acknowledged');
is($c->sql($p, $due), '10', 'the slot that was set back gives its changes again');
is($c->sql($p, "SELECT restart_lsn IS NULL FROM pg_replication_slots WHERE slot_name = 'backup'"), 't', 'and the new physical slot keeps no WAL');

# After a switchover, the position of the slot precedes a period in which another node was the primary.
# That makes a slot stale on a replica if no list names it, but must not do so on the primary.
my $other = $p;
($p) = grep { $_ != $other } 2, 3;
$c->wait_replayed($p, $other);
$c->promote($p);
$c->wait_for(sub { $c->state($other) eq 'replica' && $c->write_ok($p) }, 60, "n$p accepts writes");

# With the worker stopped, no list names the new slot before the statement ends.  The search for stale
# slots, which runs every second, leaves no trace if it drops nothing.
my $activity = "FROM pg_stat_activity WHERE backend_type = 'quantadb slots'";
my $worker;
$c->wait_for(sub { $worker = $c->sql($p, "SELECT pid $activity") }, 30, 'the slot worker runs');
$c->wait_for(
	sub {
		kill 'CONT', $worker;
		QuantaCluster::halt($worker);
		return $c->sql($p, "SELECT wait_event_type $activity") eq 'Extension';
	}, 30, 'the slot worker is stopped while it sleeps');
$c->sql($p, "SELECT pg_copy_logical_replication_slot('quantadb_cdc', 'copy1'), pg_sleep(2.5)");
kill 'CONT', $worker;
is($c->sql($p, "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'copy1'"), '1', 'the primary keeps a new copy of an old slot');

$c->signal_children('STOP', $other, 'walreceiver');
like(($c->sql_try($p, "SET statement_timeout = '3s';\nSELECT pg_create_physical_replication_slot('unconfirmed');"))[2], qr/57014.*already taken effect on this node/s,
	'without a quorum a creation is not acknowledged, and the error says that the slot exists');
$c->signal_children('CONT', $other, 'walreceiver');

# A subscriber must not stay with a primary that may have been replaced.
my $consumer = IPC::Run::start([ "$ENV{PG_BINDIR}/pg_recvlogical", '-d', $c->conninfo($p), qw(--slot=copy1 --start --no-loop -f /dev/null) ],
	'<', \undef, '>', \my $out, '2>', \my $said);
my $active = "SELECT active FROM pg_replication_slots WHERE slot_name = 'copy1'";
$c->sql_becomes($p, $active, 't', 'a consumer streams');
$c->kill_all($other);
$c->sql_becomes($p, $active, 'f', 'a primary without a majority disconnects it');
$consumer->kill_kill(grace => 1);
isnt((QuantaCluster::psql($c->conninfo($p) . ' replication=database target_session_attrs=read-write', 'IDENTIFY_SYSTEM'))[0], 0,
	'and is not taken for a writable server by the next one');
done_testing();
