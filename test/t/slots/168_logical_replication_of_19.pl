# PostgreSQL 19 decodes with wal_level = replica, and its subscriptions can retain deleted rows for conflict
# detection, using an internal slot.  Both features work on members and across a switchover.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

plan skip_all => 'this is about PostgreSQL 19 and later' if QuantaCluster::server_version() < 19;
my $c = QuantaCluster->new(n => 4, conf => "wal_level = replica\ntrack_commit_timestamp = on\nmax_worker_processes = 16\n");
$c->{n} = 3;
$c->create_first($_) for 1, 4;
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;

my $tables = 'CREATE TABLE keyed (x int PRIMARY KEY, y int); CREATE TABLE plain (x int, y int); ALTER TABLE plain REPLICA IDENTITY FULL;
	INSERT INTO keyed VALUES (1, 1); INSERT INTO plain VALUES (1, 1)';
$c->sql(4, "$tables; CREATE PUBLICATION p FOR ALL TABLES");
$c->sql(1, "SET default_table_access_method = quantadb; $tables;
	CREATE SUBSCRIPTION s CONNECTION '" . $c->conninfo(4) . "' PUBLICATION p WITH (retain_dead_tuples, copy_data = false)");
my $slots = q{SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name !~ '^quantadb'};
$c->sql_becomes(1, $slots, 'pg_conflict_detection', 'the server makes its slot');
$c->sql(1, 'ALTER SUBSCRIPTION s DISABLE');
$c->wait_for(sub { $c->sql(1, 'SELECT count(pid) FROM pg_stat_subscription') == 0 }, 60, 'the subscription rests');
$c->sql(4, 'UPDATE keyed SET y = 2; UPDATE plain SET y = 2');
$c->sql(1, 'DELETE FROM keyed; DELETE FROM plain; ALTER SUBSCRIPTION s ENABLE');
$c->sql_becomes(1, 'SELECT confl_update_missing FROM pg_stat_subscription_stats', 2, 'updates of deleted rows are conflicts');

$c->sql(1, q{SELECT pg_create_logical_replication_slot('changes', 'test_decoding'); INSERT INTO keyed VALUES (7, 7)});
$c->sql_becomes(2, $slots, 'changes', 'a replica has the logical slot, and not the server\'s');
$c->sql(2, 'SELECT quantadb_promote()', timeout => 60);
$c->wait_complete;
$c->sql(4, 'INSERT INTO keyed VALUES (8, 8)');
$c->sql_becomes(2, q{SELECT string_agg(right(data, 1), ' ') FROM pg_logical_slot_peek_changes('changes', NULL, NULL) WHERE data ~ 'keyed: INSERT'},
	'7 8', 'the next primary subscribes and decodes');
$c->sql_becomes(1, $slots, 'changes', 'the old one keeps no rows for the subscription');
unlike(QuantaCluster::slurp($c->node(3)->{log}), qr/pg_conflict_detection/, 'no replica complains of that slot');
done_testing();
