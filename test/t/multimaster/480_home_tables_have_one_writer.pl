# A home table can have any constraint.  Only its home writes it, the home moves without losing a write, and a
# forced move reports what it loses.
use strict;
use warnings;
use DBI;
use DBD::Pg qw(:async);
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us asia)]);
my @tables = qw(stores staff tags slots prices);
my $contents = 'SELECT ' . join(' || ', map { "(SELECT concat('$_:', string_agg(r::text, '' ORDER BY r::text)) FROM $_ r)" } @tables);

sub copies_equal
{
	my ($home, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$p->converge;
	return $p->all_are($contents, $p->sql($home, $contents), $name);
}

$p->sql_all(<<'SQL');
CREATE TABLE stores (id serial PRIMARY KEY, name text UNIQUE, manager int);
CREATE TABLE staff (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, store int NOT NULL REFERENCES stores ON DELETE CASCADE);
ALTER TABLE stores ADD FOREIGN KEY (manager) REFERENCES staff DEFERRABLE INITIALLY DEFERRED;
CREATE TABLE tags (store int REFERENCES stores ON DELETE CASCADE, tag text, extra json, UNIQUE (store, tag));
CREATE TABLE slots (id int PRIMARY KEY DEFERRABLE, during int4range, EXCLUDE USING gist (during WITH &&));
CREATE TABLE prices (amount numeric PRIMARY KEY, label text);
SQL
$p->sql('eu', "INSERT INTO stores VALUES (1, 'a'), (2, 'b'); INSERT INTO staff (store) VALUES (1), (2); INSERT INTO prices VALUES (1.0, 'one')");
$p->sql('us', "INSERT INTO stores VALUES (1, 'b'), (7, 'only in us')");

# ---- sharing ----

$p->refused('us', "SELECT quantadb_share('tags', 'home')", qr/22023: argument "home" is required/, 'the home must be named');
$p->refused('us', "SELECT quantadb_share('tags', 'home', home => 'mars')", qr/42704: region "mars"/, 'and must exist');
my $share = "SELECT quantadb_share(t, 'home', home => 'eu') FROM unnest('{tags, slots, prices}'::regclass[]) t";
like(($p->sql_try('us', $share))[2], qr/rows of table public.stores will be replaced/, 'a region with other rows is warned');
$p->refused('asia', "SELECT quantadb_share('tags', 'home', home => 'asia')", qr/home of public.\w+ is region "eu"/, 'regions must agree');
$p->refused('us', "SELECT quantadb_move_home('tags', force => true)", qr/first copy has not arrived/, 'an empty copy cannot become the home');
$p->sql($_, $share) for qw(eu asia);
copies_equal('eu', 'the tables that one references are shared with it, and copied');
is($p->sql('us', q{SELECT string_agg(lost_row ->> 'name', ',' ORDER BY key) FROM quantadb_conflicts}), 'b,only in us', 'replaced rows are reported');
$p->sql_all('DELETE FROM quantadb_conflicts');
$p->refused('us', "INSERT INTO prices VALUES (2, 'two')", qr/55000: cannot write to table "public.prices": its home is region "eu"/, 'the error names the home');

# ---- changes that collide in their order ----

$p->sql('eu', "BEGIN; $_; COMMIT") for split /\n/, <<'SQL';
UPDATE stores SET name = 'x' || name, manager = (SELECT min(id) FROM staff); UPDATE stores SET name = CASE id WHEN 1 THEN 'b' ELSE 'a' END
INSERT INTO tags VALUES (1, 'red', '{"a":  1}'), (1, NULL, NULL), (1, NULL, NULL), (1, NULL, NULL), (2, 'blue', '[]')
DELETE FROM tags WHERE ctid = (SELECT min(ctid) FROM tags WHERE tag IS NULL)
INSERT INTO slots VALUES (1, '[1,2)'), (2, '[2,3)'); UPDATE slots SET id = 3 - id
UPDATE prices SET amount = 1.00
CREATE FUNCTION again() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN UPDATE tags SET tag = 'final' WHERE tag = 'first'; RETURN NULL; END$$
CREATE TRIGGER before_ours AFTER INSERT ON tags FOR EACH ROW EXECUTE FUNCTION again(); INSERT INTO tags VALUES (2, 'first')
CREATE FUNCTION swap() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN UPDATE stores SET name = 'b' WHERE id = 2; UPDATE stores SET name = 'a' WHERE id = 1; RETURN NULL; END$$
CREATE TRIGGER before_ours AFTER UPDATE ON stores FOR EACH ROW WHEN (NEW.name = 'free') EXECUTE FUNCTION swap(); UPDATE stores SET name = 'free' WHERE id = 1
SQL
copies_equal('eu', 'unique values move, and tables without a usable key keep their duplicates');
$p->all_are('SELECT count(*) FROM quantadb_compare(\'tags\')', '0', 'which quantadb_compare() confirms');

# ---- a move ----

$p->stop_changes('eu', 'asia');
$p->sql('eu', "UPDATE stores SET name = 'old home' WHERE id = 1");
$p->sql('us', "SELECT quantadb_move_home('staff')");
$p->refused('eu', 'DELETE FROM tags', qr/its home is region "us"/, 'connected tables move together');
$p->sql('eu', "INSERT INTO prices VALUES (2, 'stays')");
$p->sql('us', "UPDATE stores SET name = name || ', new home' WHERE id = 1; INSERT INTO stores (name) VALUES ('c')");
$p->sql_becomes('asia', "SELECT held_error FROM quantadb_peers WHERE name = 'us'", qr/has not arrived yet/, 'a third region waits for the old home');
$p->heal;
copies_equal('us', 'and then applies both in order');
is($p->sql('asia', 'SELECT name FROM stores WHERE id = 1'), 'old home, new home', 'no write is lost');

# ---- a gap ----

$p->sql('asia', "SELECT quantadb_remove_peer('us')");
$p->sql('us', "DELETE FROM stores WHERE id = 2; UPDATE stores SET name = 'c2' WHERE name = 'c'; UPDATE stores SET name = 'c' WHERE id = 1; INSERT INTO tags VALUES (1)");
$p->add_peer('asia', 'us');
$p->add_peer('us', 'asia');
$p->sql('us', "INSERT INTO tags VALUES (1, 'during $_')") for 1 .. 10;
copies_equal('us', 'a copy closes a gap, and no change is applied twice');
$p->all_are('SELECT count(*) FROM quantadb_conflicts', '0', 'none of this is a conflict');

# ---- a forced move ----

$p->stop_changes('us', 'eu');
$p->sql('us', "INSERT INTO stores VALUES (10, 'reached asia')");
$p->sql_becomes('asia', 'SELECT count(*) FROM stores WHERE id = 10', '1', 'one region is ahead');
$p->isolate('us');
$p->sql('us', "INSERT INTO stores VALUES (11, 'lost')");
$p->refused('eu', "SELECT quantadb_move_home('stores')", qr/could not move the home from region "us".*force => true/s, 'a move needs the home');
$p->refused('eu', "SELECT quantadb_move_home('stores', force => true)", qr/region "asia" can have later changes/, 'a forced move loses as little as it can');
like(($p->sql_try('asia', "SELECT quantadb_move_home('stores', force => true)"))[2], qr/WARNING.*forced the home.*are lost/s, 'and says what it risks');
$p->sql('asia', "INSERT INTO stores VALUES (12, 'lost')");
$p->heal;
copies_equal('asia', 'the old home returns as a copy');
$p->all_are("SELECT DISTINCT lost_row ->> 'id' FROM quantadb_conflicts WHERE lost_row ->> 'name' = 'lost'", '11', 'its lost write is reported');
$p->refused('us', 'DELETE FROM stores', qr/its home is region "asia"/, 'and it has stopped writing');

# A restore changes quantadb_mm.place(), so that it differs from the stored one.
$p->sql('eu', "UPDATE quantadb_mm.homes SET place = 'before' WHERE name = 'public.prices'; SELECT quantadb_mm.reload()");
$p->refused('eu', 'DELETE FROM prices', qr/can lack earlier writes/, 'a restored home does not write');
$p->refused('eu', "SELECT quantadb_move_home('prices', force => true)", qr/can have later changes/, 'or replace the rows of a region that may be ahead');
$p->sql('us', "SELECT quantadb_move_home('prices', force => true)");
$p->sql_becomes('eu', "SELECT home FROM quantadb_shared_tables WHERE table_name = 'public.prices'", 'us', 'that region becomes the home');
$p->converge;
$p->sql('eu', "SELECT quantadb_move_home('prices')");

# ---- DDL by hand, and the end ----

$p->sql_all('ALTER TABLE tags ADD rank int DEFAULT 3; CREATE UNIQUE INDEX ON stores (lower(name))');
$p->sql('asia', 'UPDATE tags SET rank = 4');
copies_equal('asia', 'columns and unique indexes can be added');
$p->refused('eu', 'ALTER TABLE prices ADD store int REFERENCES stores', qr/does not have the same home/, 'a foreign key needs one home');
$p->sql_all("SELECT quantadb_unshare('staff')");
$p->all_are("SELECT string_agg(table_name || ' ' || home, ', ' ORDER BY table_name) FROM quantadb_shared_tables", 'public.prices eu, public.slots eu',
	'unsharing a table includes those that reference it');

# ---- two moves at once ----

# An open transaction keeps the first call waiting, which is the one that quantadb_move_schema_home() makes.
$p->sql('us', "SELECT quantadb_move_home('slots')");
$p->converge;
my ($writer, $mover) =
  map { DBI->connect('dbi:Pg:' . $p->cluster($_)->conninfo(1), '', '', { PrintError => 0 }) || die $DBI::errstr } qw(eu us);
$writer->do("BEGIN; INSERT INTO prices VALUES (3, 'open')") or die $writer->errstr;
$mover->do("SELECT quantadb_mm.move_homes('{public.prices, public.slots}', true, '10 min')", { pg_async => PG_ASYNC });
$p->sql_becomes('eu', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'peer_us' AND query ~ 'hand_over'",
	qr/^[1-9]/, 'a move waits for a writer');
$p->sql('asia', "SELECT quantadb_move_home('slots')");
$writer->do('COMMIT') or die $writer->errstr;
$mover->pg_result;
is($mover->state, '40001', 'a home that another region has taken meanwhile is not forced back');

# ---- an answer that overtakes a commit ----

# WAL is sent before its commit is visible.  Two sessions hold that moment: the second acts as the apply worker.
$p->converge;
my ($old_home, $applier) = map { DBI->connect('dbi:Pg:' . $p->cluster('asia')->conninfo(1)) || die $DBI::errstr } 1, 2;
for my $receive (q{receive_term('public.slots', jsonb_build_object('event', 'taken', 'home', 'us', 'term', ?::text))},
	q{adopt_term('public.slots', 'us', ?)})
{
	$p->sql('asia', "SELECT quantadb_move_home('slots')");
	$p->converge;
	my $warnings = '';
	local $SIG{__WARN__} = sub { $warnings .= shift };
	$old_home->begin_work;
	my $term = $old_home->selectrow_array("SELECT quantadb_mm.hand_over('{public.slots}', 'us') ->> 'public.slots'");
	$applier->begin_work;
	my $answer = $applier->prepare("SELECT quantadb_mm.$receive", { pg_async => PG_ASYNC });
	$answer->execute($term);
	$p->sql_becomes('asia', "SELECT cardinality(pg_blocking_pids($applier->{pg_pid})) > 0",
		't', 'the answer waits for the commit');
	$old_home->commit;
	$answer->pg_result;
	$answer->finish;
	is($applier->selectrow_array("SELECT copy_due FROM quantadb_mm.homes WHERE name = 'public.slots'") . $warnings,
		'0', 'and the old home needs no copy');
	$applier->commit;
	$p->converge;
}

# The same can happen to the description with which a peer answers quantadb_share().
$p->sql_all('CREATE TABLE late (id int PRIMARY KEY)');
my $share_late = "SELECT quantadb_share('late', 'home', home => 'us')";
$p->sql('us', $share_late);
$p->converge;
$old_home->do("BEGIN; $share_late") or die $old_home->errstr;
$p->sql('us', "SELECT quantadb_mm.send_description(t, false) FROM quantadb_mm.tables t WHERE name = 'public.late'");
$p->sql_becomes('asia',
	"SELECT count(*) FROM pg_stat_subscription WHERE $old_home->{pg_pid} = ANY (pg_blocking_pids(pid))",
	'1', 'a description waits for the commit that shares its table');
$old_home->do('COMMIT') or die $old_home->errstr;
$p->converge;
done_testing();
