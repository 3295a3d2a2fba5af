# The statements with which Citus finishes a shard move wait for the transactions that have written to the shard.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

# The placeholder stands in for Citus.
my $conf = "citus.version = '14.0.1'\nmax_prepared_transactions = 10\nwal_level = logical";
my $c = QuantaCluster->new_cluster(n => 1, conf => $conf);
$c->await_routers;
$c->sql(1, q{CREATE TABLE shard (i int); CREATE TABLE other (i int);
	CREATE PUBLICATION citus_shard_move_publication_2_10_1 FOR TABLE shard; CREATE PUBLICATION ordinary FOR TABLE other;
	CREATE FUNCTION worker_copy_table_to_node(regclass, int) RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM shard'});
my $citus = QuantaSession->new($c, 1, application_name => 'citus_internal gpid=1');
my $client = QuantaSession->new($c, 1);
my $position = 'SELECT pg_current_wal_lsn()';

sub await_wait
{
	my ($name) = @_;
	return $c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity
		WHERE application_name LIKE 'citus%' AND state = 'active' AND wait_event_type = 'Extension'}, 1, $name);
}

$c->sql(1, q{BEGIN; INSERT INTO other VALUES (1); PREPARE TRANSACTION 'other'});
$client->sql('BEGIN; LOCK shard IN SHARE UPDATE EXCLUSIVE MODE');
like($citus->sql($position), qr{/}, 'neither other tables nor the lock of VACUUM delay a move');
$client->sql('COMMIT');

$c->sql(1, q{BEGIN; INSERT INTO shard VALUES (1); PREPARE TRANSACTION 'first'});
like($client->sql($position), qr{/}, 'an ordinary client does not wait');
$citus->put(query($position));
await_wait('the final position waits for a prepared transaction');
my $before = $c->sql(1, 'SELECT pg_current_wal_insert_lsn()');
$c->sql(1, q{COMMIT PREPARED 'first'});
my ($after) = $citus->answer =~ /D:(\S+)/;
is($c->sql(1, "SELECT '$after'::pg_lsn > '$before'"), 't', 'and includes its commit');

$client->sql('BEGIN; INSERT INTO shard VALUES (2)');
my $exporter = QuantaSession->new($c, 1);
my $snapshot = $exporter->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot()');
$citus->sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '$snapshot'");
is($citus->sql(q{SELECT worker_copy_table_to_node('shard'::regclass, 1)}), 1, 'a copy with the snapshot of a slot does not wait');
$citus->sql('COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ');
$citus->put(query(q{SELECT worker_copy_table_to_node('shard'::regclass, 1)}));
await_wait('any other copy waits for an open transaction');
$client->sql(q{PREPARE TRANSACTION 'second'});
await_wait('also after it has been prepared');
$c->sql(1, q{COMMIT PREPARED 'second'});
like($citus->answer, qr/D:2 /, 'and includes its row');

done_testing();
