# Neither a command that is held in a region, nor a drop after an outdated copy, changes or loses a written value.
use strict;
use warnings;
use DBI;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\n");

sub session
{
	my ($region) = @_;
	return DBI->connect('dbi:Pg:' . $p->cluster($region)->conninfo(1), '', '', { RaiseError => 1, PrintError => 0 });
}
my ($eu, $us) = map { session($_) } $p->regions;

$p->sql_all(<<'SQL');
CREATE SCHEMA app;
CREATE TABLE app.prices (id int PRIMARY KEY, price numeric(5, 2));
CREATE TABLE app.marks (id int PRIMARY KEY);
CREATE TABLE app.notes (id int PRIMARY KEY);
CREATE TABLE app.users (id int PRIMARY KEY, name text UNIQUE);
CREATE TABLE app.payments (id int PRIMARY KEY, amount int);
SQL
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->sql('eu', 'INSERT INTO app.notes VALUES (1); INSERT INTO app.payments VALUES (1, 1)');
$p->converge;
$p->sql('us', "SELECT quantadb_move_home('app.users')");

# ---- rows that follow a held command ----

$us->do('BEGIN; SELECT FROM app.prices');
$p->sql('eu', $_) for 'ALTER TABLE app.prices ALTER price TYPE numeric(7, 4)',
  'INSERT INTO app.prices VALUES (1, 1.2345)', 'INSERT INTO app.marks VALUES (1)';
$p->sql_becomes('us', 'SELECT count(*) FROM app.marks', 1, 'other tables go on while a command waits for its lock');
$us->do('COMMIT');
$p->converge;
$p->all_are('SELECT price FROM app.prices', '1.2345', 'a value is not rounded to the old type');

# ---- a write arrives after the transaction has looked ----

# Returns the SQLSTATE.
sub migrate
{
	my ($first, $table, $rest) = @_;
	$eu->do($first);
	$p->sql('us', "INSERT INTO $table VALUES (2)");
	$p->converge;
	my $state = eval { $eu->do("$rest; COMMIT"); 1 } ? 'ok' : $eu->state;
	$eu->do('ROLLBACK') if $state ne 'ok';
	return $state;
}
is(migrate('BEGIN; SELECT FROM app.notes', 'app.notes', 'DROP TABLE app.notes'), '40001',
	'a drop fails if the client has made the copy');
is(migrate('BEGIN; CREATE TABLE app.next (id int); INSERT INTO app.next SELECT id FROM app.users', 'app.users',
	'DROP TABLE app.users'), '40001', 'or the table has its home elsewhere');
my $replace = 'ALTER TABLE app.payments ADD cents int; UPDATE app.payments SET cents = coalesce(amount, 0) * 100;
	ALTER TABLE app.payments DROP amount';
is(migrate('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1', 'app.payments', $replace), '40001',
	'or the snapshot misses the write');
is(($p->sql_try('eu', "BEGIN ISOLATION LEVEL REPEATABLE READ; $replace; COMMIT"))[0], 0, 'a retry succeeds');
$p->converge;
$p->all_are('SELECT array_agg(cents ORDER BY id) FROM app.payments', '{100,0}', 'and copies every row');

# ---- names in errors ----

$p->sql('eu', 'ALTER TABLE app.marks RENAME TO grades');
$p->converge;
$p->sql('eu', 'SET quantadb.replicate_ddl = off; ALTER TABLE app.grades ADD n int; INSERT INTO app.grades VALUES (2)');
$p->sql_becomes('us', 'SELECT held_table, held_error FROM quantadb_peers',
	qr/^app.grades[|].*table "app.grades" has column "n"/,
	'a held change has the present name of its table');
done_testing();
