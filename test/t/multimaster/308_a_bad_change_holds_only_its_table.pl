# What one region has committed applies in another, in any order of its rows.  A change that fails holds
# its table, in order and durably, while the others continue.  A difference is noticed and repaired.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)], conf => "quantadb.compare_rate = 0\nquantadb.compare_interval = 1s\n");
my $us = $p->cluster('us');
my $held = 'SELECT state, held_changes, held_table FROM quantadb_peers';

sub rows_of { my ($table) = @_; return "SELECT string_agg(r::text, ' ' ORDER BY r::text) FROM $table r" }

sub copies_are_equal
{
	my ($table, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$p->converge;
	return is($p->sql('us', 'SELECT md5((' . rows_of($table) . '))'), $p->sql('eu', 'SELECT md5((' . rows_of($table) . '))'), $name);
}

sub metric_becomes
{
	my ($metric, $want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $us->becomes(sub { (($us->http(1, '/metrics'))[1] =~ /^quantadb_$metric\S* (\d+)$/m)[0] }, $want, $name);
}

$p->sql_all(<<'SQL');
CREATE TABLE a (k int PRIMARY KEY, v int);
CREATE TABLE b (k int PRIMARY KEY, v int, n bigint NOT NULL DEFAULT 0);
CREATE TABLE orders (region text DEFAULT quantadb_local_region(), id int, code int, PRIMARY KEY (region, id), UNIQUE (region, code));
CREATE TABLE items (region text, id int, line int, PRIMARY KEY (region, id, line), FOREIGN KEY (region, id) REFERENCES orders);
SELECT quantadb_share('a', 'latest'), quantadb_share('b', 'latest', counters => '{n}'),
	quantadb_share('orders', 'owned', by => 'region'), quantadb_share('items', 'owned', by => 'region');
CREATE ROLE watcher IN ROLE pg_monitor;
CREATE PUBLICATION everything FOR ALL TABLES;
SQL
$p->sql('eu', 'INSERT INTO b VALUES (1, 0); INSERT INTO orders (id, code) SELECT g, g FROM generate_series(1, 6000) g');
$p->converge;

# ---- a change that fails ----

$p->sql('us', 'ALTER TABLE a ADD CONSTRAINT small CHECK (v < 10)');
my $said = '';
my $locker = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-d', $us->conninfo(1), '-c', 'SELECT FROM b FOR UPDATE; SELECT pg_sleep(600)' ], '>&', \$said);
my $sleeper = "FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query ~ '^SELECT FROM b'";
$us->wait_for(sub { $p->sql('us', "SELECT count(*) $sleeper") }, 60, 'a row is locked');
$p->sql('eu', 'INSERT INTO a VALUES (1, 10), (2, 2); UPDATE b SET v = 1');
my $waiter = "FROM pg_stat_activity WHERE backend_type ~ '^logical replication' AND wait_event_type = 'Lock'";
$us->wait_for(sub { $p->sql('us', "SELECT count(pg_terminate_backend(pid, 60000)) $waiter") }, 60, 'the apply worker ends after the failure');
$p->sql('us', "SELECT pg_cancel_backend(pid) $sleeper");
$locker->finish;
$p->sql_becomes('us', 'SELECT v FROM b', '1', 'the other table of the transaction is applied, even if the first attempt was interrupted');

$p->sql('eu', $_) for 'UPDATE a SET v = 3 WHERE k = 2', 'INSERT INTO a VALUES (3, 30)', 'INSERT INTO a VALUES (4, 4)', 'UPDATE b SET v = 2';
$p->sql_becomes('us', 'SELECT v FROM b', '2', 'so are its later changes');
$us->kill_all(1);
$us->start(1);
$p->sql_becomes('us', $held, 'holding|5|public.a', 'the changes of the first table are held, through a crash');
$us->wait_for(sub { $us->write_ok(1) }, 60, 'us accepts writes');
is($p->sql('us', 'SELECT count(*) FROM a'), '0', 'none of them is visible');
like($p->sql('us', 'SELECT held_error, held_row FROM quantadb_peers'), qr/check constraint "small"\|\{"k": "1", "v": "10"\}/, 'the view has the error and the row');
is($p->sql('us', 'SET ROLE watcher; SELECT held_table, held_row FROM quantadb_peers'), 'public.a|', 'the row is only for those who can read the table');
metric_becomes('held_tables', 1, 'a metric counts the table');
like(($p->sql_try('eu', "SELECT quantadb_wait_for_peers('10 s')"))[2], qr/55P03.*Region "us" holds the changes of table public.a/s, 'waiting names the cause');

is($p->sql('us', "SELECT quantadb_retry_changes('eu')"), '5', 'a retry does not help by itself');
like(($p->sql_try('us', "SELECT quantadb_discard_change('eu', 'b')"))[2], qr/55000: no change of table public.b/, 'only a held change can be discarded');
is($p->sql('us', "SELECT quantadb_discard_change('eu', 'a')"), '2', 'after a discard, the changes continue up to the next failure');
is($p->sql('us', rows_of('a')), '(2,3)', 'in their order');
is($p->sql('us', 'SELECT key, lost_region, lost_row FROM quantadb_conflicts'), '{"k": "1"}|eu|{"k": "1", "v": "10"}', 'the discarded change is a conflict');
$p->sql('us', 'ALTER TABLE a DROP CONSTRAINT small');
$p->converge;
is($p->sql('us', rows_of('a')), '(2,3) (3,30) (4,4)', 'the rest is applied when the cause is gone');
metric_becomes('held_tables', 0, 'and the metric returns to zero');

# ---- foreign keys ----

$p->sql('us', "CREATE TABLE notes (region text, id int PRIMARY KEY, FOREIGN KEY (region, id) REFERENCES orders); INSERT INTO notes VALUES ('eu', 6000)");
$p->sql('eu', $_) for 'UPDATE orders SET code = -1 WHERE id = 6000', 'DELETE FROM orders WHERE id = 6000', "INSERT INTO items VALUES ('eu', 1, 1)";
$p->sql_becomes('us', $held, 'holding|2|public.orders', 'a delete that would orphan a local row is held, with the tables that depend on it');
$p->sql('us', 'UPDATE notes SET id = 3');
is($p->sql('us', "SELECT quantadb_retry_changes('eu')"), '0', 'one call applies them');
$p->sql('eu', 'DELETE FROM items');

# ---- unique values that move ----

my $swap = 'UPDATE orders SET code = -code WHERE id IN (1, 5999); UPDATE orders SET code = 6000 + code WHERE id IN (1, 5999)';
$p->sql('eu', $_) for $swap, 'DELETE FROM orders WHERE id = 2; UPDATE orders SET id = id - 1 WHERE id BETWEEN 3 AND 9';
copies_are_equal('orders', 'keys can be renumbered, also if a local table references one of them');
$p->sql_becomes('us', $held, 'streaming|0|', 'nothing stays held');

# The two rows are in different batches of the copy.
$p->sql('us', "SELECT quantadb_remove_peer('eu')");
$p->sql('eu', $swap);
$p->add_peers;
copies_are_equal('orders', 'a copy applies although rows have exchanged their unique values');

# ---- long keys, and nested changes of a counter ----

$p->sql_all(<<'SQL');
CREATE TABLE long (k text PRIMARY KEY, v text);
CREATE FUNCTION long_key(n int) RETURNS text RETURN (SELECT string_agg(translate(md5(n || ' ' || g), '0123', '"\"\'), '') FROM generate_series(1, 82) g);
INSERT INTO long SELECT long_key(g), quantadb_local_region() FROM generate_series(1, 2) g;
SELECT quantadb_share('long', 'latest');
SQL
$p->converge;
$p->all_are("SELECT count(*) FROM quantadb_conflicts WHERE key ->> 'k' = long_key(1)", '1', 'the longest keys can have conflicts');
$p->sql('us', "SELECT quantadb_remove_peer('eu')");
$p->sql('eu', 'DELETE FROM long WHERE k = long_key(2)');
$p->add_peers;
$p->converge;
$p->all_are('SELECT count(*) FROM long', '1', 'and their deletes are copied');

$p->sql_all('CREATE TABLE c (k int PRIMARY KEY, n bigint NOT NULL)');
$p->sql('us', "SELECT quantadb_share('c', 'latest', counters => '{n}')");
$p->sql('eu', "INSERT INTO c VALUES (1, 100); SELECT quantadb_share('c', 'latest', counters => '{n}')");
$p->converge;
$p->sql('eu', <<'SQL');
CREATE FUNCTION once_more() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE c SET n = n - 1; RETURN NULL; END';
CREATE TRIGGER before_ours AFTER UPDATE ON c FOR EACH ROW WHEN (NEW.n = 99) EXECUTE FUNCTION once_more();
UPDATE c SET n = n - 1;
SQL
$p->converge;
$p->all_are('SELECT n FROM c', '98', 'a trigger can change a counter again');

# ---- differences ----

$p->sql('eu', 'INSERT INTO a VALUES (5, 5), (6, 6), (7, 7); DELETE FROM a WHERE k = 7; UPDATE b SET n = n + 5');
$p->converge;
$p->sql_all('DELETE FROM quantadb_conflicts');
$p->sql('us', <<'SQL');
ALTER EVENT TRIGGER "!quantadb_end_1" DISABLE;
ALTER TABLE a DISABLE TRIGGER quantadb_capture;
ALTER TABLE b DISABLE TRIGGER quantadb_capture;
UPDATE a SET v = 99 WHERE k = 5;
DELETE FROM a WHERE k = 6;
INSERT INTO a VALUES (7, 99), (8, 8);
UPDATE b SET n = 99;
ALTER TABLE a ENABLE ALWAYS TRIGGER quantadb_capture;
ALTER TABLE b ENABLE ALWAYS TRIGGER quantadb_capture;
ALTER EVENT TRIGGER "!quantadb_end_1" ENABLE ALWAYS;
SQL
$p->sql_all($_) for 'ALTER SYSTEM SET quantadb.compare_rate = 100000', 'SELECT pg_reload_conf()';
$us->wait_for(sub { !grep { $_ ne 't' } $p->sql_all('SELECT compared_at IS NOT NULL FROM quantadb_peers') }, 180, 'all tables have been compared');
metric_becomes('differing_rows', 4, 'the background comparison finds changed and surplus rows');
$p->sql_becomes('eu', 'SELECT differing_rows, why_not FROM quantadb_peers', qr/^3\|rows of shared table public.a differ/, 'the peer finds the missing one');
$p->sql('us', "SELECT quantadb_resync_peer('eu')");
$p->converge;
$p->all_are(rows_of('a'), '(1,10) (2,3) (3,30) (4,4) (5,5) (6,6) (8,8)', 'a resynchronization repairs them');
$p->all_are('SELECT n FROM b', '5', 'and the counter');
$p->all_are(q{SELECT string_agg(concat_ws(':', key ->> 'k', lost_region, lost_row ->> 'v', lost_row ->> 'n'), ' ' ORDER BY key) FROM quantadb_conflicts},
	'1:us:2:99 5:us:99 6:us 7:us:99', 'what it replaced is reported');
my $repaired = $p->sql('us', 'SELECT now()');
$us->wait_for(sub { $p->sql('us', "SELECT compared_at > '$repaired' FROM quantadb_peers") eq 't' }, 180, 'all tables have been compared again');
$p->sql_becomes('us', 'SELECT differing_rows, why_not FROM quantadb_peers', '0|', 'the next comparison finds nothing');
done_testing();
