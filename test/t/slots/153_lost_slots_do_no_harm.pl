# An invalidated slot does not hold back VACUUM.  A copy whose WAL has a gap counts as lost, and a switchover
# to its node needs "force".  A physical slot that its consumer moves backward keeps its copies.
use strict;
use warnings;
use IO::Socket::INET;
use QuantaCluster;
use QuantaQuery;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\nwal_keep_size = 16MB\nautovacuum = off\n");
my $switch = q{SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()};

sub slot
{
	my ($column, $name) = @_;
	return "SELECT $column FROM pg_replication_slots WHERE slot_name = '$name'";
}

# ---- a lost slot and VACUUM ----

$c->sql(1, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')");
$c->sql(1, 'DO $$ BEGIN FOR i IN 1..200 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$');
my $held = "VACUUM FREEZE pg_class; SELECT age(relfrozenxid) >= 200 FROM pg_class WHERE relname = 'pg_class'";
is($c->sql(1, $held), 't', 'a valid slot holds back VACUUM of the catalogs');
$c->sql(1, "ALTER SYSTEM SET max_slot_wal_keep_size = '32MB'; SELECT pg_reload_conf()");
$c->sql(1, $switch) for 1 .. 4;
$c->sql_becomes(1, 'CHECKPOINT; ' . slot('wal_status', 'cdc'), 'lost', 'max_slot_wal_keep_size invalidates the slot');
$c->sql_becomes(1, $held, 'f', 'the lost slot does not hold back VACUUM');
$c->sql(1, "ALTER SYSTEM RESET max_slot_wal_keep_size; SELECT pg_reload_conf(), pg_drop_replication_slot('cdc')");

# ---- a physical slot moves backward ----

# Reports a flush position for the slot, as pg_receivewal or a standby does.
sub report_flush
{
	my ($name, $lsn) = @_;
	my $socket = IO::Socket::INET->new(PeerAddr => $c->node(1)->{host}, PeerPort => $c->node(1)->{sql}) or die "could not connect: $@";
	my $session = { socket => $socket, buffer => '', until => time + 60 };
	my $read_until = sub {
		my ($wanted) = @_;
		while (my ($type, $body) = QuantaQuery::receive($session))
		{
			die QuantaQuery::error_text($body) if $type eq 'E';
			return if $type eq $wanted;
		}
	};
	QuantaQuery::send_message($session, '', pack('n n (Z*)*', 3, 0, user => 'postgres', replication => 'true', ''));
	$read_until->('Z');
	QuantaQuery::send_message($session, 'Q', "START_REPLICATION SLOT $name PHYSICAL $lsn\0");
	$read_until->('W');
	QuantaQuery::send_message($session, 'd', pack('a N8 x', 'r', (map { hex } split(m{/}, $lsn)) x 2, (0) x 4));
	QuantaQuery::send_message($session, 'c', '');
	$read_until->('Z');
	QuantaQuery::send_message($session, 'X', '');
	$c->wait_for(sub { $c->sql(1, slot('active', $name)) eq 'f' }, 30, 'the consumer has disconnected');
	return;
}

$c->sql(1, "SELECT pg_create_physical_replication_slot('backup', true)");
my ($early, $late) = map { $c->sql(1, "CREATE TABLE t$_ (); SELECT pg_current_wal_flush_lsn()") } 1, 2;
report_flush('backup', $late);
$c->sql_becomes($_, slot('restart_lsn', 'backup'), $late, "the copy on n$_ follows the consumer") for 2, 3;
report_flush('backup', $early);
$c->sql_becomes($_, slot('restart_lsn', 'backup'), $early, "the copy on n$_ follows it backward") for 2, 3;
is_deeply([ QuantaCluster::slurp($c->node(2)->{log}) =~ /\[replication\] (\w+) .*slot "backup"/g ], ['copied'],
	'without being dropped and copied again');

# ---- a replica lacks part of the WAL of a slot ----

my @segments = map { $c->sql(1, "$switch; SELECT pg_walfile_name(pg_current_wal_lsn() + 1)") =~ /(\w+)\z/ } 1 .. 3;
$c->sql(1, 'CHECKPOINT');
$c->wait_replayed(3, 1);
$c->sql(3, 'CHECKPOINT');
$c->stop(3);
unlink($c->wal_folder(3) . "/$segments[0]") or die "could not remove $segments[0]: $!";
QuantaCluster::run_ok('rm', '-r', $c->node(3)->{data} . '/pg_replslot/backup');
ok(-e $c->wal_folder(3) . '/' . $c->sql(1, "SELECT pg_walfile_name('$early')"), 'n3 has the first segment of the slot, but not the second');
$c->start(3);
$c->wait_complete;
is($c->sql(3, slot('wal_status', 'backup')), 'lost', 'its new copy of the slot is lost');
$c->sql_becomes(1, "SELECT quantadb_slots_lost('n3'), quantadb_slots_lost('n2')", 'backup|', 'the primary knows that');

like(($c->sql_try(1, "SELECT quantadb_promote('n3')"))[2], qr/ERROR.*slots.*backup/s, 'a switchover to n3 is refused, with the name of the slot');
is($c->state_now(1), 'primary', 'n1 is still the primary');
# If n3 learned of the cancellation later, it would take that for the answer to the next request.
$c->wait_for(sub { $c->sql(3, "SELECT count(*) FROM quantadb_journal WHERE event = 'switchover_failed'") > 0 }, 30, 'n3 knows of the refusal');
$c->sql(3, "SELECT quantadb_promote('n3', force => true)");
$c->becomes(sub { $c->primary }, 3, 'a forced switchover succeeds');
done_testing();
