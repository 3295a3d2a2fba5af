# A copied slot never keeps a member from starting, because settings that are too low are raised.  A slot
# created on a replica stays local, even while that node is the primary.  A dropped slot is dropped on every
# member.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf_of => sub { $_[0] == 2 ? '' : "wal_level = logical\n" });
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;
my $slots = q{SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name !~ '^quantadb_'};
$c->sql(3, q{SELECT pg_create_physical_replication_slot('behind_n3', true)});
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
$c->sql(1, q{SELECT pg_create_physical_replication_slot('backup', true)});
$c->sql_becomes(2, $slots, 'backup cdc', 'a replica has copies');
$c->sql_becomes(3, $slots, 'backup behind_n3 cdc', 'and its own slot');
is($c->sql(2, 'SHOW wal_level'), 'replica', 'one replica runs with a lower wal_level');
my $needed = QuantaCluster::server_version() < 19 ? 'logical' : 'replica';
if ($needed eq 'logical')
{
	$c->sql_becomes(2, 'SELECT why_not ~ $$restart this server$$ FROM quantadb_status()', 't', 'and says what that would cost');
	my $lost = 'SELECT quantadb_slots_lost($$n2$$)';
	$c->sql_becomes($_, $lost, 'cdc', "n$_ knows of it, too") for 1, 3;
	is($c->sql(3, 'SELECT quantadb_slots_lost($$n1$$) = $$$$'), 't', 'and that the others lose none');
	like(($c->http(3, '/cluster/rehearse?node=n2'))[1], qr/"slots_lost": "cdc"/, 'so it is over HTTP');
}
$c->stop(2);
$c->start(2);
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'it starts again');
is($c->sql(2, 'SHOW wal_level'), $needed, 'with the wal_level that the slots need');
is($c->sql(2, $slots), 'backup cdc', 'and has them');
$c->sql_becomes(3, 'SELECT quantadb_slots_lost($$n2$$) = $$$$', 't', 'nothing would be lost there now');

$c->wait_complete;
$c->promote(3);
$c->wait_for(sub { $c->state(3) eq 'primary' && $c->write_ok(3) }, 60, 'n3 is primary');
$c->sql(3, q{SELECT pg_create_physical_replication_slot('new', true)});
$c->sql_becomes($_, $slots, 'backup cdc new', "n$_ copies a new slot, but not the local one") for 1, 2;
$c->sql(3, qq{SELECT pg_drop_replication_slot('$_')}) for 'cdc', 'backup';
$c->sql_becomes($_, $slots, 'new', "what is dropped is dropped on n$_") for 1, 2;
is($c->sql(3, $slots), 'behind_n3 new', 'the own slot is there');

$c->wait_complete;
$c->sql(3, q{SELECT pg_create_physical_replication_slot('young', true); SELECT pg_drop_replication_slot('new')});
$c->promote(1);
$c->sql_becomes(1, $slots, 'young', 'slot changes made just before a switchover are kept');
done_testing();
