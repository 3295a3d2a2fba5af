# Tables that were shared under an earlier version keep their rows, versions, counters and sequences, and regions of
# both versions replicate with each other while clients write.  The old regions run release 0.5.0.
use strict;
use warnings;
use QuantaCluster;
use QuantaPeers;
use QuantaPeerWriters;
use Test::More;

QuantaPeers::skip_unless_supported();
my $old = QuantaPeers::released_server(($ENV{QUANTADB_RELEASES} // '') . '/0.5.0');
plan(skip_all => 'release 0.5.0 needs the history of this checkout') if !$old;
my $p = QuantaPeers->new(members => { eu => 2 }, postgres => $old, unprivileged => 1,
	conf => "quantadb.compare_interval = 3s\n");
my $state = "SELECT (SELECT string_agg(k || v, ' ' ORDER BY k) FROM t), n FROM pages";
my $versions = "SELECT md5(string_agg(concat(table_id, key, version), '' ORDER BY table_id, key))
	FROM quantadb_mm.versions
	WHERE table_id IN (SELECT id FROM quantadb_mm.tables WHERE name IN ('public.t', 'public.pages'))";
my $deleted = "SELECT count(*) FROM quantadb_mm.versions WHERE NOT live AND key <> ''";
my ($writers, $pages);

# Both regions write the same row and counter, without seeing each other.
sub write_apart
{
	my ($value, $other_rows, $name) = @_;
	$p->cut('eu', 'us');
	$p->sql_all("UPDATE t SET v = '$value' || quantadb_local_region() WHERE k = 1; UPDATE pages SET n = n + 1");
	$writers->advance;
	$p->heal;
	$p->converge;
	return $p->all_are($state, "1${value}us $other_rows|" . ($pages += 2), $name);
}

sub replace_library
{
	my ($region) = @_;
	$p->upgrade_member($region, $_) for $p->cluster($region)->all;
	return;
}

sub update_extension
{
	my ($region) = @_;
	my $before = $p->sql($region, $versions);
	$p->sql($region, "ALTER EXTENSION $_ UPDATE", timeout => 300) for qw(quantadb quantadb_multimaster);
	return is($p->sql($region, $versions), $before || 'some versions', "$region keeps its versions");
}

$p->sql_all('CREATE EXTENSION quantadb_multimaster', timeout => 300);
$p->add_peers;
$p->sql_all(QuantaPeerWriters::tables('public') . <<'SQL', timeout => 300);
CREATE TABLE t (k int PRIMARY KEY, v text);
CREATE TABLE pages (k text PRIMARY KEY, n bigint NOT NULL);
INSERT INTO t SELECT generate_series(1, 6), 'a';
INSERT INTO pages VALUES (repeat('compressible', 500), 100);
SELECT quantadb_share('t', 'latest'), quantadb_share('pages', 'latest', counters => '{n}');
CREATE SCHEMA app;
CREATE TABLE app.notes (id int PRIMARY KEY, v text);
CREATE SEQUENCE app.numbers;
CREATE SCHEMA shop;
CREATE TABLE shop.items (id int PRIMARY KEY, v text);
SQL
$p->sql_all("SELECT quantadb_share_schema('$_->[0]', home => '$_->[1]', ddl => true)", timeout => 300)
  for [qw(app eu)], [qw(shop us)];
$p->sql('eu', "INSERT INTO app.notes VALUES (1, 'a'); SELECT setval('app.numbers', 500000)");
my $alter = 'ALTER TABLE app.notes RENAME v TO w';
$pages = 100;
$p->converge;
$writers = QuantaPeerWriters->start($p, 'public');
$p->sql('eu', 'DELETE FROM t WHERE k = 2');
$p->sql('eu', 'SELECT quantadb_purge_deleted()', timeout => 300);
write_apart('b', '3a 4a 5a 6a', 'the old regions replicate');

replace_library('eu');
write_apart('c', '3a 4a 5a 6a', 'the new library serves the old extension');
$p->refused('eu', $alter, qr/outside a migration.*quantadb_multimaster UPDATE/s, 'but refuses DDL');

# The update of the row is older than its delete, and arrives only after the update of the extension.
$p->cut('eu', 'us');
$p->sql('us', "UPDATE t SET v = 'late' WHERE k = 5");
$p->sql('eu', 'DELETE FROM t WHERE k = 5');
update_extension('eu');
$p->heal;
write_apart('d', '3a 4a 6a', 'the two versions replicate, and a deleted key is remembered');
$p->all_are("SELECT string_agg(lost_region || (lost_row ->> 'v'), ' ' ORDER BY lost_at) FROM quantadb_conflicts
	WHERE table_name = 'public.t'", 'eubeu euceu uslate eudeu', 'they report conflicts alike');
$p->refused('eu', $alter, qr/outside a migration/, 'DDL needs a migration');
$p->refused('eu', "SELECT quantadb_begin_migration('app')", qr/region "us" has an earlier version/,
	'which needs the update of all regions');
$p->sql('us', $_, timeout => 300) for 'ALTER TABLE shop.items ADD n int DEFAULT 7',
  'CREATE TABLE shop.tags (id serial PRIMARY KEY)', 'CREATE INDEX ON shop.items (n)';
$p->converge;
$p->sql_all("INSERT INTO shop.items VALUES (ascii(quantadb_local_region())); INSERT INTO shop.tags DEFAULT VALUES");
$p->converge;
$p->all_are('SELECT sum(n), (SELECT count(*) FROM shop.tags) FROM shop.items', '14|2',
	'the DDL of an old home arrives');

$p->sql('us', 'DELETE FROM t WHERE k = 6');
$p->converge;
$p->sql($_, 'SELECT quantadb_purge_deleted()', timeout => 300) for $p->regions;
$p->all_are($deleted, 0, 'both purge their deleted keys');

for my $region ($p->regions)
{
	my ($other) = $p->others($region);
	my $share = "CREATE TABLE from_$region (k int PRIMARY KEY); INSERT INTO from_$region VALUES (%d);
		SELECT quantadb_share('from_$region', 'latest')";
	$p->sql($region, sprintf($share, 1));
	$p->converge;
	$p->sql($other, sprintf($share, 2));
	$p->sql($other, "SELECT quantadb_wait_for_peers('2 min')", timeout => 180);
	$p->all_are("SELECT sum(k) FROM from_$region", '3', "a table can be shared in $region first");
}

$p->sql_all('CREATE SCHEMA later; CREATE TABLE later.t (k serial PRIMARY KEY)');

# Another place stands for a restore.
$p->sql('eu', "UPDATE quantadb_mm.peers SET place = 'earlier'; SELECT quantadb_mm.reload()");
$p->sql('us', 'DELETE FROM t WHERE k = 3');
$p->refused('eu', 'DELETE FROM t', qr/55000/, 'a restored region refuses writes');
$p->cut('eu', 'us');
$p->sql('eu', 'ALTER SUBSCRIPTION ' . $p->sql('eu', 'SELECT subname FROM pg_subscription') . ' DISABLE');
$p->sql_becomes('eu', 'SELECT count(pid) FROM pg_stat_subscription', '0', 'its old subscription has stopped');
$p->heal;
$p->sql_becomes('us', 'SELECT count(*) FROM quantadb_mm.slots WHERE connected', '0', 'as the peer has noticed');
$p->sql('eu', "SELECT quantadb_resync_peer('us')", timeout => 300);
$p->converge;
write_apart('e', '4a', 'until the copy of the old version has arrived');

replace_library('us');
write_apart('f', '4a', 'the old extension replicates with the new one, on the same library');
update_extension('us');
write_apart('g', '4a', 'both regions have the new version');
$writers->finish;

$p->all_are('SELECT max(id) <= 2147483647 AND count(DISTINCT id) = count(*) FROM events', 't',
	'sequences stay where they were');
$p->sql_all("SELECT quantadb_share('later.t', 'latest')");
$p->sql_all('INSERT INTO later.t DEFAULT VALUES');
$p->converge;
$p->all_are('SELECT count(*) FROM later.t', 2, 'those of a new table get ranges');
$p->sql_all("SELECT quantadb_share_schema('$_')") for qw(app shop);
$p->migrate('eu', 'app', $alter);
$p->migrate('us', 'shop', 'ALTER TABLE shop.items DROP v');
$p->converge;
$p->sql_all("INSERT INTO app.notes VALUES (nextval('app.numbers'), 'b')");
$p->converge;
$p->all_are("SELECT string_agg(w, '' ORDER BY id), count(*) FILTER (WHERE id > 500000) FROM app.notes", 'abb|2',
	'a migration works, and a sequence that had no range has one');
$p->all_are('SELECT * FROM quantadb_compare_schemas()', '', 'the schemas are equal');
my $compared = "SELECT compared_at > '" . $p->sql('eu', 'SELECT now()') . "' FROM quantadb_peers";
for my $region ($p->regions)
{
	$p->cluster($region)->wait_for(sub { $p->sql($region, $compared) eq 't' }, 300, 'the tables have been compared');
	$p->sql_becomes($region, 'SELECT state, why_not, differing_rows FROM quantadb_peers', 'streaming||0',
		"$region finds the copies equal");
}
done_testing();
