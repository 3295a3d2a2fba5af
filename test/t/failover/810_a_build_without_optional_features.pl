# A cluster of servers that were built with WITHOUT fails over.  What needs an omitted feature is refused, and nothing
# is lost by that: a full build continues where the reduced one stopped.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use QuantaOldScripts;
use QuantaReduced qw(use_build restart_with lacks);
use Test::More;

my $table = 'CREATE TABLE dense (x int) USING quantadb; INSERT INTO dense VALUES (1), (2)';
my $changes = q{SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL) WHERE data LIKE '%dense: INSERT%'};

my $single = QuantaCluster->new(n => 1, conf => 'wal_level = logical');
$single->create_first(1);
$single->sql(1, $_)
  for 'CREATE EXTENSION quantadb', q{SELECT pg_create_logical_replication_slot('s', 'test_decoding')}, $table;
restart_with($single, 1, 'reduced');
like(($single->sql_try(1, 'TABLE dense'))[2], lacks('tableam'), 'an existing table cannot be read');
like(($single->sql_try(1, $changes))[2], lacks('tableam'), 'and decoding does not skip its changes');
$single->stop(1);

# The placeholder stands in for Citus.
QuantaCluster::append_file($single->node(1)->{data} . '/postgresql.conf', "citus.version = '14.0.1'\n");
ok(!$single->starts(1), 'the server does not start with Citus');
like($single->log_of(1), qr/FATAL: +cannot run with Citus: QuantaDB was built without "shards"/, 'and says why');
restart_with($single, 1, 'full');
is($single->sql(1, $changes), 2, 'a full build decodes the changes');
$single->stop(1);

my $settings = "quantadb.compare_rate = 5\nquantadb.sleep_after = '1h'";
use_build('reduced');
my $c = QuantaCluster->new(n => 3, conf => $settings);
$c->create_first(1);
$c->sql(1, $_) for q{CREATE EXTENSION quantadb VERSION '0.1.0'}, 'ALTER EXTENSION quantadb UPDATE';
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
like(($c->sql_try(1, $table))[2], lacks('tableam'), 'no table of the access method is created');
like(($c->sql_try(1, 'TABLE quantadb_shards'))[2], lacks('shards'), 'the functions of shards refuse');
my $function = q{CREATE FUNCTION f() RETURNS trigger AS '$libdir/quantadb', 'qdb_sql_capture_change' LANGUAGE C};
like(($c->sql_try(1, $function))[2], lacks('multimaster'), 'those of multi-master cannot even be created');
is($c->sql(2, q{SELECT current_setting('quantadb.compare_rate'), current_setting('quantadb.sleep_after')}),
	'5|1h', 'settings of omitted features are kept');

$c->await_routers(2);
my $routed = $c->conninfo_routed(2);
is((QuantaCluster::psql($routed, 'CREATE TABLE t (x int); INSERT INTO t VALUES (1)'))[0], 0, 'a routed write');
$c->kill_all(1);
my $reduced = $c->await_primary;
$c->wait_for(sub { $c->write_ok($reduced) }, 60, 'the new primary accepts writes');
is((QuantaCluster::psql($routed, 'INSERT INTO t VALUES (2); SELECT sum(x) FROM t'))[1], 3, 'survives a failover');

for my $i ($c->all_but($reduced))
{
	restart_with($c, $i, 'full');
	$c->wait_complete;
}
$c->sql_becomes(1, "SELECT value FROM quantadb_differences WHERE setting = 'omitted_features' AND node = 'n$reduced'",
	'multimaster shards sleep tableam', 'members report that their builds differ');
my @list = ($c->conninfo(1) . ' application_name=citus_internal', 'SELECT count(*) FROM pg_prepared_xacts');
is((QuantaCluster::psql(@list))[1], 0, 'without Citus, a full build does not check the queries of Citus either');

$c->promote(1);
$c->wait_complete;
$c->sql(1, q{SELECT quantadb_alter_system('quantadb.keep_deleted_keys', '2d')});
$c->sql_becomes($reduced, 'SHOW quantadb.keep_deleted_keys', '2d', 'a reduced member takes the shared configuration');

$c->sql(1, $table);
$c->wait_for(sub { !$c->postmaster($reduced) }, 60, 'the reduced member stops');
like($c->log_of($reduced), qr/FATAL: +cannot process WAL .* built without "tableam"/, 'at the WAL of the table');
restart_with($c, $reduced, 'full');
$c->wait_complete;
$c->wait_replayed($reduced, 1);
is($c->sql($reduced, 'SELECT sum(x) FROM dense'), 3, 'a full build replays it');
unlike($c->log_of($reduced), qr/recovery failed/, 'and the refusal was not taken for damage');

done_testing();
