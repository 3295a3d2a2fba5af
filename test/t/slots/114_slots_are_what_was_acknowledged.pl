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

$c->sql($p, "SELECT pg_copy_logical_replication_slot('quantadb_cdc', 'copy' || g), pg_sleep(0.3) FROM generate_series(1, 5) g");
is($c->sql($p, "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ '^copy'"), '5', 'copies of a slot from before the failover stay');

my ($other) = grep { $_ != $p } 2, 3;
$c->signal_children('STOP', $other, 'walreceiver');
like(($c->sql_try($p, "SET statement_timeout = '1s';\nSELECT pg_create_physical_replication_slot('unconfirmed');"))[2], qr/57014/,
	'without a quorum a creation is not acknowledged');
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
