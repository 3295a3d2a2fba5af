# A command that could destroy or reject the writes of another region waits for them, or is refused.
use strict;
use warnings;
use DBI;
use DBD::Pg qw(:async);
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\n");
my $payments = "SELECT string_agg(p::text, ' ' ORDER BY id) FROM app.payments p";
my $kinds = "SELECT string_agg(relation || ' ' || kind, ', ' ORDER BY relation::text) FROM quantadb_shared_tables";

sub session
{
	my ($region) = @_;
	return DBI->connect('dbi:Pg:' . $p->cluster($region)->conninfo(1), '', '', { PrintError => 0, PrintWarn => 0 })
	  || die $DBI::errstr;
}
my ($eu, $us) = map { session($_) } $p->regions;

# The write commits only when the migration has begun, so it cannot have arrived before.  Returns the SQLSTATE.
sub overtake
{
	my ($write, $migration) = @_;
	$p->converge;
	$us->do("BEGIN; $write") or die $us->errstr;
	$eu->do("BEGIN; $migration; COMMIT", { pg_async => PG_ASYNC });
	$p->cluster('us')->wait_for(sub { $eu->pg_ready || $p->sql('us', 'SELECT count(*) FROM quantadb_mm.fences') },
		300, 'the migration has begun');
	$us->do('COMMIT') or die $us->errstr;
	return 'ok' if $eu->pg_result;
	my $state = $eu->state;
	note($eu->errstr);
	$eu->do('ROLLBACK');
	return $state;
}

$p->sql_all(<<'SQL');
CREATE SCHEMA app;
CREATE TABLE app.payments (id int PRIMARY KEY, amount text, CONSTRAINT sane CHECK (id < 0 OR (id > 0 AND id < 99)));
CREATE TABLE app.notes (id int PRIMARY KEY);
CREATE TABLE app.carts (region text DEFAULT quantadb_local_region(), id int, PRIMARY KEY (region, id));
CREATE TABLE app.lines (region text DEFAULT quantadb_local_region(), cart int, n int, place int,
	PRIMARY KEY (region, cart, n), UNIQUE (region, place), FOREIGN KEY (region, cart) REFERENCES app.carts);
SQL
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->sql('eu', "INSERT INTO app.payments VALUES (1, '10'); INSERT INTO app.notes VALUES (1);
	INSERT INTO app.carts (id) VALUES (1); INSERT INTO app.lines (cart, n, place) VALUES (1, 1, 1), (1, 2, 2)");
$p->converge;

# ---- a region is away ----

$p->cut('eu', 'us');
$p->sql('us', "INSERT INTO app.payments VALUES (2, '20')");
$p->refused('eu', $_, qr/55000: cannot .*writes of all regions/s, "refused: $_")
  for 'ALTER TABLE app.payments DROP amount', 'DROP TABLE app.payments',
  'ALTER TABLE app.payments DROP CONSTRAINT sane, ADD CONSTRAINT sane CHECK ((id < 0 OR id > 0) AND id < 99)';
$p->sql('eu', 'BEGIN; ALTER TABLE app.payments ADD paid bool; COMMIT');
$p->heal;

# ---- a write is on its way ----

is(overtake("INSERT INTO app.payments VALUES (3, '30')", 'ALTER TABLE app.payments ADD cents text;
	UPDATE app.payments SET cents = amount; ALTER TABLE app.payments DROP amount, DROP paid'), 'ok', 'a new column');
is(overtake("INSERT INTO app.payments VALUES (4, '40')", "UPDATE app.payments SET cents = '11' WHERE id = 1;
	ALTER TABLE app.payments ALTER cents TYPE int USING cents::int * 100, ALTER cents SET NOT NULL;
	ALTER TABLE app.payments RENAME cents TO amount; INSERT INTO app.payments VALUES (5, 5000)"), 'ok', 'a new type');
is(overtake('INSERT INTO app.payments VALUES (6, -1)', 'ALTER TABLE app.payments ADD CHECK (amount > 0)'), '23514',
	'a new constraint sees the write');
my $replace = 'CREATE TABLE app.next (LIKE app.notes INCLUDING ALL); INSERT INTO app.next SELECT * FROM app.notes;
	DROP TABLE app.notes; ALTER TABLE app.next RENAME TO notes';
is(overtake('INSERT INTO app.notes VALUES (2)', $replace), 'ok', 'the copy of a table waits for its writes');
is(overtake('INSERT INTO app.notes VALUES (1000)', "SELECT FROM app.notes; $replace"), '40001',
	'but not if the transaction has read the table before');
$eu->do('BEGIN; CREATE TABLE app.next (id int); SELECT FROM app.notes; INSERT INTO app.next SELECT * FROM app.notes')
  or die $eu->errstr;
$p->sql('us', 'INSERT INTO app.notes VALUES (100)');
$p->sql_becomes('eu', 'SELECT id FROM app.notes WHERE id = 100', 100, 'a write arrives after the copy');
$eu->do('DROP TABLE app.notes');
is($eu->state, '40001', 'and prevents the drop');
$eu->do('ROLLBACK');
is(overtake('INSERT INTO app.notes VALUES (3)', "LOCK app.notes; SELECT FROM app.notes; $replace"), 'ok',
	'LOCK TABLE waits for them');
is(overtake('INSERT INTO app.carts (id) VALUES (2); INSERT INTO app.lines (cart, n, place) VALUES (2, 1, 9)',
	"DELETE FROM app.lines WHERE region = 'eu' AND n = 1;
	ALTER TABLE app.lines RENAME place TO rank"), 'ok', 'an owned table with a parent');
$p->refused('eu', 'ALTER TABLE app.payments ALTER amount TYPE text USING now()', qr/cannot compute new values/,
	'values that differ between regions are refused');
$p->converge;
$p->refused('eu', 'ALTER TABLE app.payments DROP CONSTRAINT payments_pkey', qr/could not keep its kind "latest"/,
	'a table does not become a home table unasked');
$p->converge;
$p->sql('us', 'INSERT INTO app.payments VALUES (7, 7000); INSERT INTO app.notes VALUES (4);
	UPDATE app.lines SET rank = 8 WHERE region = quantadb_local_region()');
$p->converge;
$p->all_are($payments, '(1,1100) (2,2000) (3,3000) (4,4000) (5,5000) (6,-1) (7,7000)', 'every payment is there');
$p->all_are('SELECT sum(id), (SELECT array_agg(rank ORDER BY rank) FROM app.lines) FROM app.notes', '1110|{2,8}',
	'and every other row');
$p->all_are($kinds, 'app.carts owned, app.lines owned, app.notes latest, app.payments latest', 'the kinds remain');
$p->all_are('SELECT count(*) FROM quantadb_conflicts', '0', 'nothing was a conflict');
done_testing();
