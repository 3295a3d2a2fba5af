# A member raises max_replication_slots to have room for the primary's slots: when it joins, and when
# a failover needs it.  In between, it says that it lacks the room.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf_of => sub { "wal_level = logical\n" . ($_[0] == 1 ? "max_replication_slots = 60\n" : '') });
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

$c->kill_all(1);
my $p = $c->await_primary;
$c->sql_becomes($p, $usable, '50', 'a failover loses no slot');
like($c->sql($p, q{SELECT string_agg(data, ' ') FROM pg_logical_slot_peek_changes('cdc', NULL, NULL)}), qr/public.t: INSERT: a\[integer\]:1/, 'and no change');
$c->sql_becomes(5 - $p, $usable, '50', 'the other member has made room too');

done_testing();
