# Tables shared as "latest": initial copies, conflicts, counters, partitions, and values of many types.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)]);

# Runs one statement in each region while neither sees the other.  The write in "us" is later.
sub concurrently
{
	my ($eu, $us) = @_;
	$p->converge;
	$p->sql_all('DELETE FROM quantadb_conflicts');
	$p->cut('eu', 'us');
	$p->sql('eu', $eu);
	$p->sql('us', $us);
	$p->heal;
	$p->converge;
	return;
}

my $rows = "SELECT string_agg(k || '=' || v, ' ' ORDER BY k) FROM t";
my $conflicts = <<'SQL';
SELECT string_agg(format('%s: %s %s < %s %s', key->>'k', lost_region, coalesce(lost_row->>'v', 'delete'),
	won_region, coalesce(won_row->>'v', 'delete')), ', ' ORDER BY key->>'k') FROM quantadb_conflicts
SQL

$p->sql_all("CREATE TABLE t (k int PRIMARY KEY, v text, big text); INSERT INTO t VALUES (1, 'both')");
$p->sql('eu', "INSERT INTO t VALUES (2, 'eu'), (4, 'eu'); SELECT quantadb_share('t', 'latest'); INSERT INTO t VALUES (5, 'early')");
$p->converge;
$p->sql('us', "INSERT INTO t VALUES (3, 'us'), (4, 'us'); SELECT quantadb_share('t', 'latest')");
$p->converge;
$p->all_are($rows, '1=both 2=eu 3=us 4=us 5=early', 'sharing merges the rows that the regions had');
$p->all_are($conflicts, '4: eu eu < us us', 'only rows that differed are conflicts');
$p->all_are('SELECT count(*) FROM quantadb_mm.changes', 0, 'messages are not stored');

$p->sql_all('DELETE FROM quantadb_conflicts');
for my $step ([ eu => "UPDATE t SET v = 'a' WHERE k = 1" ], [ us => "UPDATE t SET v = 'b' WHERE k = 1" ],
	[ eu => 'DELETE FROM t WHERE k = 1' ], [ us => "INSERT INTO t VALUES (1, 'c')" ], [ eu => 'UPDATE t SET k = 6 WHERE k = 5' ])
{
	$p->sql(@$step);
	$p->converge;
}
$p->all_are($rows, '1=c 2=eu 3=us 4=us 6=early', 'updates, deletes and changes of the key arrive');
$p->all_are($conflicts, '', 'a write that has seen the previous one is no conflict');

sub counted_conflicts { return (($p->cluster('eu')->http(1, '/metrics'))[1] =~ /^quantadb_conflicts_total\S* (\d+)$/m)[0] }
my $counted = counted_conflicts();
concurrently(
	"UPDATE t SET v = 'e' WHERE k IN (1, 2); DELETE FROM t WHERE k IN (3, 4); INSERT INTO t VALUES (7, 'e')",
	"UPDATE t SET v = 'u' WHERE k IN (1, 3); DELETE FROM t WHERE k IN (2, 4); INSERT INTO t VALUES (7, 'u')");
$p->all_are($rows, '1=u 3=u 6=early 7=u', 'the later of two concurrent writes wins');
$p->all_are($conflicts, '1: eu e < us u, 2: eu e < us delete, 3: eu delete < us u, 7: eu e < us u', 'each lost write is listed with both rows');
is(counted_conflicts() - $counted, 4, 'and counted once');

my $large = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 10000) g)";
$p->sql('eu', "UPDATE t SET big = $large WHERE k = 1");
concurrently("UPDATE t SET big = 'small' WHERE k = 1", "UPDATE t SET v = 'later' WHERE k = 1");
$p->all_are("SELECT v, big = $large FROM t WHERE k = 1", 'later|t', 'the winner keeps a large value that it did not change');

$p->sql('eu', <<'SQL');
CREATE FUNCTION again() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	IF NEW.v = 'first' THEN UPDATE t SET v = 'second' WHERE k = NEW.k; END IF;
	IF NEW.v = 'doomed' THEN DELETE FROM t WHERE k = NEW.k; END IF;
	RETURN NULL;
END $$;
CREATE TRIGGER a_before_ours AFTER INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION again();
INSERT INTO t VALUES (8, 'first'), (9, 'doomed');
UPDATE t SET v = 'first' WHERE k = 7;
SQL
$p->sql('eu', "BEGIN; SAVEPOINT s; INSERT INTO t VALUES (10, 'x'); ROLLBACK TO s; INSERT INTO t VALUES (11, 'y'); COMMIT");
$p->sql('eu', "SET session_replication_role = replica; INSERT INTO t VALUES (12, 'z')");
$p->converge;
$p->all_are("$rows WHERE k >= 7", '7=second 8=second 11=y 12=z', 'nested triggers, savepoints and the replica role are followed');

my $deleted = "SELECT count(*) FROM quantadb_mm.versions WHERE NOT live AND key <> ''";
is($p->sql('eu', 'SELECT quantadb_purge_deleted()'), 4, 'the versions of deleted rows can be purged');
is($p->sql('eu', $deleted), 0, 'none is left');
$p->sql('eu', "INSERT INTO t VALUES (2, 'back')");
$p->converge;
$p->all_are('SELECT v FROM t WHERE k = 2', 'back', 'a purged key can be inserted again');

# ---- counters ----

$p->sql_all(<<'SQL');
CREATE TABLE c (k int PRIMARY KEY, v text, n bigint NOT NULL DEFAULT 0);
INSERT INTO c VALUES (1, 'a', 100), (2, 'a', 100);
SELECT quantadb_share('c', 'latest', counters => '{n}');
SQL
my $counts = "SELECT string_agg(k || v || n, ' ' ORDER BY k) FROM c";
my $upsert = "INSERT INTO c VALUES (3, 'a', 1) ON CONFLICT (k) DO UPDATE SET n = c.n + 1";
concurrently("UPDATE c SET n = n + 5, v = 'b' WHERE k = 1; $upsert; $upsert", "UPDATE c SET n = n - 2; $upsert");
$p->all_are($counts, '1b103 2a98 3a3', 'concurrent increments add up, and initial values count once');
$p->all_are($conflicts, '', 'an increment conflicts with no other write');
concurrently('DELETE FROM c WHERE k = 2', 'UPDATE c SET n = n + 1 WHERE k = 2');
$p->all_are($conflicts, '2: us a < eu delete', 'an increment of a deleted row is listed');
concurrently(("INSERT INTO c VALUES (2, 'a', 1)") x 2);
$p->all_are($counts, '1b103 2a2 3a3', 'a key that is inserted again starts from zero');

my $half = '5000000000000000000';
$p->cut('eu', 'us');
$p->sql_all("UPDATE c SET n = n + $half WHERE k = 2");
$p->heal;
$p->sql_becomes($_, 'SELECT held_error FROM quantadb_peers', qr/counter .* out of range/, "$_ holds an overflow")
  for $p->regions;
$p->sql('eu', "UPDATE c SET n = n - $half WHERE k = 2; SELECT quantadb_retry_changes('us')");
$p->sql('us', "SELECT quantadb_discard_change('eu', 'c')");
$p->converge;
$p->all_are('SELECT n FROM c WHERE k = 2', '5000000000000000002', 'all increments count once the sum fits');

# ---- rows that move to another partition ----

$p->sql_all(<<'SQL');
CREATE TABLE parts (k int PRIMARY KEY) PARTITION BY RANGE (k);
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10);
CREATE TABLE middle PARTITION OF parts FOR VALUES FROM (10) TO (20) USING quantadb;
CREATE TABLE high PARTITION OF parts FOR VALUES FROM (20) TO (40);
SELECT quantadb_share('low', 'latest'), quantadb_share('middle', 'latest');
SQL
$p->sql('eu', 'INSERT INTO parts VALUES (1), (2), (11), (12)');
my $stays = qr/55000: cannot move a row .* partition high is not shared/;
$p->refused('eu', "UPDATE parts SET k = k + 20 WHERE k = $_", $stays, "row $_ cannot move to a local partition")
  for 1, 11;
$p->refused('eu', "BEGIN; INSERT INTO parts VALUES ($_); UPDATE parts SET k = k + 20 WHERE k = $_", $stays,
	"nor can row $_, which is new") for 3, 13;
$p->sql('eu', 'DELETE FROM parts WHERE k IN (2, 12)');
$p->sql_all("SELECT quantadb_share('high', 'latest')");
$p->sql('eu', 'UPDATE parts SET k = k + 20');
$p->converge;
$p->all_are('SELECT array_agg(k ORDER BY k) FROM parts', '{21,31}', 'rows move once all partitions are shared');

# ---- types, session settings and privileges ----

$p->sql_all(<<'SQL');
CREATE ROLE app;
CREATE SCHEMA "My App" AUTHORIZATION app;
CREATE TYPE mood AS ENUM ('good', 'bad');
CREATE TABLE "My App"."it's" ("At" timestamptz, id bytea, d date, i interval, f float8, m money, a text[], j json, e mood,
	r tstzrange, twice float8 GENERATED ALWAYS AS (f * 2) STORED, PRIMARY KEY ("At", id)) USING quantadb;
ALTER TABLE "My App"."it's" OWNER TO app, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY only_app ON "My App"."it's" USING (current_setting('application_name') = 'app');
SELECT quantadb_share('"My App"."it''s"', 'Latest');
SQL
$p->sql('eu', <<'SQL');
SET ROLE app; SET application_name = app; SET DateStyle = 'SQL, DMY'; SET TimeZone = 'Asia/Tokyo'; SET IntervalStyle = sql_standard;
SET extra_float_digits = -3; SET bytea_output = escape; SET default_transaction_isolation = serializable;
INSERT INTO "My App"."it's" VALUES ('2020-01-02 03:04+00', '\x00ff', '2020-02-03', '-1 day +2 hours', 0.1::float8 + 0.2, 1.5,
	'{NULL,"NULL","a\"b"}', '{"a":  1}', 'bad', '[2020-02-03,2020-03-04)');
SQL
$p->converge;
my $typed = 'SELECT x FROM "My App"."it\'s" x';
like($p->sql('us', $typed), qr/0[.]30000000000000004/, 'an ordinary role can write to a shared table');
is($p->sql('us', $typed), $p->sql('eu', $typed), 'values do not depend on the settings of the session');
$p->sql('us', q{SET TimeZone = 'America/Lima'; UPDATE "My App"."it's" SET e = 'good'});
$p->converge;
$p->all_are(q{SELECT e, (SELECT count(*) FROM quantadb_mm.versions WHERE key LIKE '%At%') FROM "My App"."it's"}, 'good|1', 'neither do keys');

done_testing();
