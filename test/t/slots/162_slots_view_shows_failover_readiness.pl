# The view quantadb_slots and the metrics show the effect of a failover on each slot, on the primary and on a
# replica.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\n");
$c->sql(2, q{SELECT pg_create_physical_replication_slot('own', true)});
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
$c->sql(1, q{SELECT pg_create_physical_replication_slot('backup', true)});
my $view = q{SELECT string_agg(name || ' ' || kind || ' ' || after_failover, ', ' ORDER BY name) FROM quantadb_slots};
$c->sql_becomes(1, $view, 'backup physical goes on, cdc logical goes on', 'the primary says that its slots go on');
$c->sql_becomes(2, $view, 'backup physical would go on here, cdc logical would go on here, own physical stays on this node',
	'a replica that they would go on there');
$c->sql(1, q{SELECT count(pg_logical_emit_message(false, 'x', repeat('x', 1000000))) FROM generate_series(1, 5)});
$c->sql_becomes(1, q{SELECT bool_and(keeps_bytes > 4000000) FROM quantadb_slots}, 't', 'what they keep is shown');
my (undef, $metrics) = $c->http(1, '/metrics');
like($metrics, qr/^quantadb_slot_kept_bytes\{slot="cdc"\} \d{7}/m, 'there is a metric for it');
like($metrics, qr/^quantadb_slot_lost\{slot="cdc"\} 0/m, 'and one for lost slots');

# After a failover, the consumer would miss changes that were read from a copy.  PostgreSQL 15 cannot decode on a replica.
my (undef, undef, $err) = $c->sql_try(2, q{SELECT count(*) FROM pg_logical_slot_get_changes('cdc', NULL, NULL)});
like($err, QuantaCluster::server_version() >= 16 ? qr/55000.*is a copy of the primary's slot/s : qr/in recovery/, 'only the primary reads from it');

# A replica decodes from a slot of its own, and keeps it when it becomes the primary.
if (QuantaCluster::server_version() >= 16)
{
	my $marked = QuantaCluster::server_version() >= 17 ? ', failover => true' : '';
	$c->sql(1, qq{CREATE TABLE t (x int); SELECT pg_create_logical_replication_slot('marked', 'test_decoding'$marked)});
	$c->wait_replayed(2, 1);
	my $create = IPC::Run::start([ "$ENV{PG_BINDIR}/pg_recvlogical", '-d', $c->conninfo(2), '-S', 'near', '--create-slot' ]);
	$c->wait_for(
		sub {
			$c->sql(1, 'SELECT pg_log_standby_snapshot()');
			return $c->sql(2, q{SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 'near' AND NOT active}) ne '';
		},
		60, 'n2 has a logical slot of its own');
	$create->finish;
	my $changes = q{SELECT string_agg(right(data, 1), ' ') FROM pg_logical_slot_peek_changes('near', NULL, NULL) WHERE data LIKE 'table%'};
	$c->sql(1, 'INSERT INTO t VALUES (1)');
	$c->sql_becomes(2, $changes, '1', 'a replica decodes');
	$c->sql_becomes(2, q{SELECT count(*) FROM quantadb_slots WHERE name = 'marked'}, '1', 'it has the copy of a slot with "failover"');
	$c->sql(2, 'SELECT quantadb_promote()');
	$c->wait_for(sub { $c->write_ok(2) }, 60, 'n2 takes writes');
	$c->sql(2, 'INSERT INTO t VALUES (2)');
	$c->sql_becomes(2, $changes, '1 2', 'its own slot goes on when it is the primary');
	$c->sql_becomes(3, q{SELECT after_failover FROM quantadb_slots WHERE name = 'near'}, 'would go on here', 'and is copied from then on');
	is($c->sql(2, 'SELECT slot_name FROM pg_replication_slots WHERE failover'), 'marked', '"failover" is what the consumer has set') if $marked;
}
done_testing();
