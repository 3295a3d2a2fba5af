# Tables with several writers can reference home tables.  A row waits for its parent, and the delete of a parent
# is coordinated with all regions.
use strict;
use warnings;
use DBI;
use DBD::Pg qw(:async);
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us asia)], conf => "quantadb.peer_timeout = 10min\nmax_prepared_transactions = 2\n");
my $orders = "SELECT string_agg(id || '>' || product, ' ' ORDER BY id) FROM orders";
my $fences = 'SELECT count(*) FROM quantadb_mm.fences';

sub session
{
	my ($region) = @_;
	return DBI->connect('dbi:Pg:' . $p->cluster($region)->conninfo(1), '', '', { RaiseError => 0, PrintError => 0 }) || die $DBI::errstr;
}

sub outcome { my ($session) = @_; $session->pg_result; return $session->state || 'ok' }

$p->sql_all(<<'SQL');
CREATE TABLE products (id int PRIMARY KEY, name text) PARTITION BY RANGE (id);
CREATE TABLE products_1 PARTITION OF products FOR VALUES FROM (1) TO (100);
CREATE TABLE products_2 PARTITION OF products FOR VALUES FROM (100) TO (5000);
CREATE TABLE orders (id int PRIMARY KEY, product bigint NOT NULL REFERENCES products, note text);
CREATE TABLE likes (id int PRIMARY KEY, product int REFERENCES products ON DELETE CASCADE, note text);
SQL
$p->refused('eu', "SELECT quantadb_share('orders', 'latest')", qr/share the referenced table as "home" first/, 'the parent must be a home table');
$p->sql_all("SELECT quantadb_share('products', 'home', home => 'eu'), quantadb_share('orders', 'latest'), quantadb_share('likes', 'latest')");
$p->sql('eu', 'INSERT INTO products SELECT generate_series(1, 9)');
$p->converge;
$p->refused('eu', "SELECT quantadb_unshare('products_1')", qr/2BP01.*references it/, 'and must stay one');

# ---- foreign keys that the peers could not check ----

for (split /\n/, <<'SQL')
ALTER TABLE likes ADD FOREIGN KEY (id) REFERENCES products NOT VALID => has not been validated
CREATE TABLE t (id int PRIMARY KEY, p int GENERATED ALWAYS AS (id) STORED REFERENCES products); SELECT quantadb_share('t', 'latest') => has a generated column
CREATE TABLE t (id int, p int GENERATED ALWAYS AS (id) STORED REFERENCES products) => of a local table has a generated column
SQL
{
	my ($command, $error) = split / => /;
	$p->refused('eu', "BEGIN; $command; ROLLBACK", qr/0A000.*$error/s, $command);
}

# ---- a child before its parent ----

$p->stop_changes('eu', 'asia');
$p->sql('eu', 'INSERT INTO products VALUES (10)');
$p->sql_becomes('us', 'SELECT count(*) FROM products', '10', 'the parent reaches one region');
$p->sql('us', 'INSERT INTO orders VALUES (1, 10)');
$p->sql_becomes('asia', "SELECT held_table FROM quantadb_peers WHERE name = 'us'", 'public.orders', 'its child waits in the third');
is($p->sql('asia', $orders), '', 'and is not visible');
$p->heal;
$p->converge;
$p->all_are($orders, '1>10', 'until the parent has arrived');

# ---- deletes ----

$p->refused('eu', 'DELETE FROM products WHERE id = 10', qr/23503/, 'a referenced row cannot be deleted');
$p->sql('asia', 'INSERT INTO likes VALUES (1, 1), (2, 2)');
$p->converge;
$p->sql('eu', 'BEGIN ISOLATION LEVEL REPEATABLE READ; DELETE FROM products WHERE id = 1; COMMIT');
$p->converge;
$p->all_are("SELECT (SELECT count(*) FROM products), (SELECT count(*) FROM likes), ($fences)", '9|1|0', 'a delete cascades everywhere');
$p->refused('eu', "BEGIN; DELETE FROM products WHERE id = 9; PREPARE TRANSACTION 'x'", qr/0A000: cannot prepare/, 'but cannot be prepared');
$p->sql_becomes($_, $fences, '0', "which leaves no fence in $_") for qw(us asia);

my ($eu, $us) = map { session($_) } qw(eu us);
$us->do('BEGIN; INSERT INTO orders VALUES (2, 3)') or die $us->errstr;
$eu->do('DELETE FROM products WHERE id = 3', { pg_async => PG_ASYNC });
$p->sql_becomes('us', $fences, qr/^[1-9]/, 'a delete waits for the open transactions of other regions');
$p->refused('us', 'INSERT INTO orders VALUES (3, 3)', qr/40001.*region "eu" deletes the row/, 'which refuse new references');
$p->sql('us', 'INSERT INTO orders VALUES (4, 4)');
$us->do('COMMIT') or die $us->errstr;
is(outcome($eu), '40001', 'and it fails if one of them has added a child');
$p->converge;
$p->all_are("SELECT ($orders), ($fences)", '1>10 2>3 4>4|0', 'so the child stays');

$us->do("BEGIN; UPDATE likes SET note = 'concurrent'") or die $us->errstr;
$eu->do('DELETE FROM products WHERE id = 2', { pg_async => PG_ASYNC });
$p->sql_becomes('us', $fences, qr/^[1-9]/, 'an update that keeps its parent takes no lock on it');
$us->do('COMMIT') or die $us->errstr;
is(outcome($eu), '40001', 'but is noticed too');
$p->sql('eu', 'DELETE FROM products WHERE id = 2');

$us->do('BEGIN; INSERT INTO orders VALUES (5, 4)') or die $us->errstr;
$eu->do('DELETE FROM products WHERE id = 5', { pg_async => PG_ASYNC });
$p->sql_becomes('us', $fences, qr/^[1-9]/, 'the home crashes with its fences set');
$p->cluster('eu')->kill_all(1);
outcome($eu);
$us->do('ROLLBACK');
$us->disconnect;
$p->cluster('eu')->start(1);
$p->sql_becomes($_, $fences, '0', "$_ ends them") for qw(us asia);
$p->sql('us', 'INSERT INTO orders VALUES (5, 5)');
$p->converge;

$p->sql('eu', 'INSERT INTO products SELECT generate_series(100, 1200)');
$p->sql('eu', 'DELETE FROM products WHERE id >= 100');
$p->sql('eu', 'BEGIN; INSERT INTO products VALUES (11); UPDATE orders SET product = 11 WHERE id = 5; DELETE FROM products WHERE id = 5; COMMIT');
$p->converge;
$p->all_are("SELECT ($orders), count(*) FROM products", '1>10 2>3 4>4 5>11|8', 'many rows can go at once, and a child can change its parent');

# ---- a slot that is being replaced, as by quantadb_resync_peer() ----

$p->sql('eu', 'INSERT INTO products VALUES (30)');
$p->converge;
my ($subscription, $slot) = split /\|/, $p->sql('eu', "SELECT subscription, slot FROM quantadb_mm.peers WHERE name = 'us'");
$p->sql('eu', "ALTER SUBSCRIPTION $subscription DISABLE");
$p->sql('us', "SELECT quantadb_mm.drop_slots('eu')");
$p->sql('us', 'INSERT INTO orders VALUES (30, 30)');
my ($blocker, $creator, $deleter) = map { session($_) } qw(us us eu);
$blocker->do($_) for 'BEGIN', 'SELECT pg_current_xact_id()';
$creator->do("SELECT pg_create_logical_replication_slot('$slot', 'pgoutput')", { pg_async => PG_ASYNC });
$p->sql_becomes('us', "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'transactionid'", '1', 'a new slot waits for a transaction');
$deleter->do("SET quantadb.peer_timeout = '8s'; DELETE FROM products WHERE id = 30", { pg_async => PG_ASYNC });
my $waits = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query LIKE '%DELETE FROM products%'";
$p->cluster('eu')->wait_for(sub { $deleter->pg_ready || $p->sql('eu', $waits) }, 30, 'the delete waits for the peers');
$blocker->do('COMMIT');
is(outcome($creator) . ' ' . outcome($deleter), 'ok 40001', 'a slot that has skipped a child does not let its parent be deleted');
$p->sql('eu', "SELECT quantadb_resync_peer('us')");
$p->converge;
$p->all_are('SELECT product FROM orders WHERE id = 30', '30', 'the child arrives with the copy');
$p->sql('eu', 'DELETE FROM orders WHERE id = 30');

# ---- a lost home ----

$p->isolate('eu');
$p->refused('eu', 'DELETE FROM products WHERE id = 6', qr/55000: cannot delete referenced rows.*all regions/, 'a delete needs all regions');
$p->sql('eu', "UPDATE products SET name = 'free' WHERE id = 6; INSERT INTO products VALUES (20); INSERT INTO orders VALUES (20, 20)");
my ($heir) = grep { ($p->sql_try($_, "SELECT quantadb_move_home('products', force => true)"))[0] == 0 } 'us';
$heir //= do { $p->sql('asia', "SELECT quantadb_move_home('products', force => true)"); 'asia' };
$p->heal;
$p->sql_becomes('eu', "SELECT why_not FROM quantadb_peers WHERE name = '$heir'", qr/insert the missing row at the home/, 'the old home keeps a referenced row');
$p->refused('eu', 'INSERT INTO orders VALUES (21, 20)', qr/55000.*until table "public.products_.*" has been copied/, 'and adds no further child');
$p->all_are('SELECT count(*) FROM orders WHERE product NOT IN (SELECT id FROM products)', '0', 'no region has an orphan');
$p->sql($heir, 'INSERT INTO products VALUES (20)');
$p->converge;
$p->all_are($orders, '1>10 2>3 4>4 5>11 20>20', 'the order is saved by inserting its parent again');
done_testing();
