# The archive is further behind than quantadb.wal_retention_limit, and a standby keeps the WAL that it lacks.
# Without disk space it does not.  A switchover is then refused, and after a failover the journal names the gap.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3);
$c->{conf} = "wal_keep_size = 16MB\nquantadb.wal_retention_limit = 64MB\narchive_mode = on\narchive_command = 'test ! -e $c->{dir}/away'\n";
$c->{conf} .= "max_wal_size = 128MB\n";
$c->create_first;
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;

my $switch = q{SELECT pg_logical_emit_message(true, 'test', ''); SELECT pg_switch_wal()};
my $archived = $c->sql(1, q{SELECT pg_logical_emit_message(true, 'test', '') \gset
	SELECT pg_walfile_name(pg_switch_wal())});
$c->sql_becomes(1, "SELECT last_archived_wal >= '$archived' FROM pg_stat_archiver", 't', 'the archive is current');
QuantaCluster::append_file("$c->{dir}/away", '');
$c->sql(1, $switch) for 1 .. 2;
my $waiting = $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())');

# A standby leaves room for twice max_wal_size.
sub run_out_of_room
{
	my ($i) = @_;
	$c->sql($i, $_) for q{ALTER SYSTEM SET max_wal_size = '1000TB'}, 'SELECT pg_reload_conf()';
	return $c->wait_for(
		sub {
			$c->sql(1, "$switch; CHECKPOINT");
			$c->wait_replayed($_, 1) for 2, 3;
			$c->sql($_, 'CHECKPOINT') for 2, 3;
			return !-e $c->wal_folder($i) . "/$waiting";
		}, 90, "n$i removes WAL that is not archived");
}
run_out_of_room(3);
my $kept = q{SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = 'quantadb_members'};
is($c->sql(1, "SELECT pg_walfile_name('" . $c->sql(2, $kept) . "'::pg_lsn + 1) < '$waiting'"),
	't', 'a standby with room keeps all WAL that is not archived');
run_out_of_room(2);

$c->sql_becomes(1, q{SELECT why_not FROM quantadb_rehearse('n2')}, qr/archived/, 'the dry run names the archive');
like(($c->sql_try(1, q{SELECT quantadb_promote('n2')}))[2], qr/ERROR.*archived/s, 'the switchover is refused');
is($c->primary, 1, 'and n1 is still the primary');

$c->kill_all(1);
unlink "$c->{dir}/away" or die "unlink: $!";
my $p = $c->await_primary;
$c->sql($p, $switch);
$c->sql_becomes($p, q{SELECT count(*) FROM quantadb_journal WHERE event = 'archive_gap'}, '1', 'after a failover the journal names the gap');
done_testing();
