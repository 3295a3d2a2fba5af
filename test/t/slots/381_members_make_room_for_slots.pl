# A member raises max_replication_slots to have room for the primary's slots: when it joins, and when
# a failover needs it.  In between, it says that it lacks the room.  The same holds for origins.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaCluster;
use Test::More;

my $origin_limit = QuantaCluster::server_version() >= 18 ? 'max_active_replication_origins' : 'max_replication_slots';
my $limits = "max_replication_slots = 100\n$origin_limit = 100\n";
my @own = ($limits, '', "exit_on_error = on\n");
my $c = QuantaCluster->new(n => 3, conf_of => sub { "wal_level = logical\n$own[ $_[0] - 1 ]" });
$c->create_first(1);
$c->init(1);

sub create { my ($from, $to) = @_; return $c->sql(1, "SELECT count(pg_create_physical_replication_slot('s' || g, true)) FROM generate_series($from, $to) g") }
my $usable = q{SELECT count(*) FROM pg_replication_slots WHERE slot_name !~ '^quantadb_' AND wal_status <> 'lost'};

$c->join_fresh(2, 1);
create(1, 36);
$c->sql_becomes(2, q{SELECT why_not ~ 'max_replication_slots' FROM quantadb_status()}, 't', 'a member says that it lacks room');
$c->join_fresh(3, 1);
$c->sql_becomes(3, $usable, '36', 'a member that joins makes room');
$c->wait_complete;

create(37, 49);
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS a');
$c->wait_replayed($_, 1) for 2, 3;
my $lacks = q{max_replication_slots is below the cluster''s required value of 5[0-9]};
$c->sql_becomes(1, "SELECT string_agg(name, ' ' ORDER BY name) FROM quantadb_nodes WHERE why_not ~ '$lacks'", 'n2 n3', 'the primary knows who lacks room');
$c->sql_becomes(1, q{SELECT string_agg(node, ' ' ORDER BY node) FROM quantadb_pending WHERE needs = 'restart' AND reason ~ 'max_replication_slots'},
	'n2 n3', 'and that a restart is pending there');

sub create_origins
{
	my ($i, $from, $to) = @_;
	return $c->sql($i, qq{SELECT pg_replication_origin_create('o' || g), pg_replication_origin_advance('o' || g, '0/1')
		FROM generate_series($from, $to) g});
}
my $origins = q{SELECT count(*) FROM pg_replication_origin_status WHERE remote_lsn = '0/1'};

# Before PostgreSQL 18, the limit that fits the slots is outgrown again, this time by a commit.
create_origins(1, 1, 50);
$c->sql(1, q{DO $$ BEGIN FOR i IN 51 .. 70 LOOP
	PERFORM pg_replication_origin_create('o' || i), pg_replication_origin_session_setup('o' || i),
		pg_replication_origin_xact_setup('0/1', now());
	COMMIT;
	PERFORM pg_replication_origin_session_reset();
END LOOP; END $$});
$c->sql_becomes(1, "SELECT count(*) FROM quantadb_nodes WHERE why_not ~ '$origin_limit is too low' AND state = 'replica'",
	2, 'members without room for the origins say so, and keep streaming');
ok($c->write_ok(1), 'commits continue');

$c->kill_all(1);
my $p = $c->await_primary;
$c->sql_becomes($p, $usable, '50', 'a failover loses no slot');
like($c->sql($p, q{SELECT string_agg(data, ' ') FROM pg_logical_slot_peek_changes('cdc', NULL, NULL)}), qr/public.t: INSERT: a\[integer\]:1/, 'and no change');
$c->sql_becomes(5 - $p, $usable, '50', 'the other member has made room too');
$c->sql_becomes($_, $origins, 70, "n$_ has the position of every origin") for 2, 3;

create_origins($p, 71, 120);
$c->sql($p, 'CHECKPOINT');
$c->sql($p, q{SELECT quantadb_remove('n1')});
remove_tree($c->node(1)->{data});
$c->join_fresh(1, $p);
$c->sql_becomes(1, $origins, 120, 'a clone makes room for the origins that it has copied');
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, 'SELECT pg_conf_load_time() > pg_postmaster_start_time()', 't', 'after a reload');
is($c->sql(1, 'SELECT count(*) FROM pg_settings WHERE pending_restart'), 0, 'the raised limit is not a pending change');

done_testing();
