# A consumer is offline while the primary changes twice, tables are altered, and the catalogs are vacuumed and
# rewritten on each primary.  When it returns, it receives every change with the columns that the table had at
# the time.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\nautovacuum = off\n");
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
$c->sql_becomes($_, q{SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'cdc'}, '1', "n$_ has the slot") for 1 .. 3;
my $old = q{SELECT catalog_xmin::text FROM pg_replication_slots WHERE slot_name = 'cdc'};
my $xmin = $c->sql(1, $old);

my @expected;
# Add and drop columns of one table, then remove every old catalog row that no slot holds back.
sub work
{
	my ($p, $time) = @_;
	$c->sql($p, "CREATE TABLE t$time (id int PRIMARY KEY, first text); INSERT INTO t$time VALUES (1, 'one')");
	$c->sql($p, "ALTER TABLE t$time ADD COLUMN second int DEFAULT 2; INSERT INTO t$time VALUES (2, 'two', 22)");
	$c->sql($p, "ALTER TABLE t$time DROP COLUMN first; INSERT INTO t$time VALUES (3, 33)");
	push @expected, "table public.t$time: INSERT: id[integer]:1 first[text]:'one'",
	  "table public.t$time: INSERT: id[integer]:2 first[text]:'two' second[integer]:22",
	  "table public.t$time: INSERT: id[integer]:3 second[integer]:33";
	$c->sql($p, "DROP TABLE t$time; CREATE TABLE u$time AS SELECT g FROM generate_series(1, 1000) g; DROP TABLE u$time");
	$c->sql($p, "VACUUM pg_attribute; VACUUM pg_class; VACUUM FULL pg_attribute; VACUUM FULL pg_class; VACUUM FULL pg_type");
	$c->sql($p, 'CHECKPOINT');
	$c->wait_replayed($_, $p) for grep { $_ != $p && $c->postmaster($_) } $c->all;
	$c->sql($_, 'CHECKPOINT') for grep { $_ != $p && $c->postmaster($_) } $c->all;
	return;
}

work(1, 1);
$c->promote(2);
$c->wait_for(sub { $c->state(2) eq 'primary' && $c->write_ok(2) }, 60, 'n2 is primary');
$c->wait_complete;
work(2, 2);
is($c->sql(2, $old), $xmin, 'the slot still needs the old rows');
$c->kill_all(2);
my $p = $c->await_primary;
$c->wait_for(sub { $p = $c->primary; $p && $c->write_ok($p) }, 60, 'a third time');
work($p, 3);
my $changes = q{SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL, 'skip-empty-xacts', '1') WHERE data ~ ' public.t\d: INSERT'};
is($c->sql($p, $changes), join("\n", @expected), 'every change has come, with the columns of its time');
done_testing();
