# With replicated DDL, tables change only in a declared migration.  That has all writes of all regions, and gives each
# name its options back.  A region that has missed one answers no query until it has copied the rows.
use strict;
use warnings;
use DBI;
use DBD::Pg qw(:async);
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\nquantadb.compare_rate = 0\n");
my ($begin, $end) = map { "SELECT quantadb_${_}_migration('app')" } qw(begin end);
my $payments = "SELECT string_agg(p::text, ' ' ORDER BY id) FROM app.payments p";
my $options = "SELECT string_agg(concat_ws(' ', relation, kind, home, nullif(counters, '{}'),
	nullif(delete_wins, false)), ', ' ORDER BY relation::text) FROM quantadb_shared_tables";

sub session
{
	my ($region) = @_;
	return DBI->connect('dbi:Pg:' . $p->cluster($region)->conninfo(1), '', '',
		{ RaiseError => 1, PrintError => 0, PrintWarn => 0 });
}

$p->sql_all(<<'SQL');
CREATE SCHEMA app;
CREATE TABLE app.payments (id int PRIMARY KEY, amount text);
CREATE TABLE app.pages (id serial PRIMARY KEY, hits bigint NOT NULL DEFAULT 0);
CREATE TABLE app.sessions (id int PRIMARY KEY);
CREATE TABLE app.users (id int PRIMARY KEY, name text UNIQUE);
CREATE TABLE app.events (id int PRIMARY KEY) PARTITION BY RANGE (id);
SELECT quantadb_share('app.pages', 'latest', counters => '{hits}'),
	quantadb_share('app.sessions', 'latest', delete_wins => true), quantadb_share('app.users', 'home', home => 'us');
SQL
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->converge;

# ---- outside a migration, while a region is away ----

$p->cut('eu', 'us');
my $hint = qr/HINT: +Call quantadb_begin_migration\('app'\) .* quantadb_end_migration\('app'\)/;
$p->refused('eu', $_, qr/55000: cannot change shared schema "app" outside a migration.*$hint/s, "refused: $_")
  for 'CREATE TABLE app.next (id int)', 'ALTER TABLE app.payments ADD cents int', 'DROP TABLE app.payments',
  'CREATE INDEX CONCURRENTLY ON app.payments (amount)';
$p->sql('eu', 'CREATE TABLE app.early PARTITION OF app.events FOR VALUES FROM (0) TO (10);
	CREATE VIEW app.names AS SELECT name FROM app.users; GRANT SELECT ON app.names TO PUBLIC');
my $before = $p->sql('eu', $options);
$p->refused('eu', "SELECT quantadb_begin_migration('app', '1 s')", qr/55000: .* before all regions have delivered/,
	'a migration needs all regions');
is($p->sql('eu', "SELECT ($options), migrating_since FROM quantadb_shared_schemas"), "$before|", 'and changes nothing');
$p->sql('us', "INSERT INTO app.payments VALUES (1, '10'); INSERT INTO app.pages (hits) VALUES (5);
	INSERT INTO app.users VALUES (1, 'ann')");
$p->heal;
$p->converge;
$p->all_are("SELECT name, has_table_privilege('public', 'app.names', 'SELECT'), 'app.early'::regclass FROM app.names",
	'ann|t|app.early', 'a view, a grant and a partition need no migration');
$p->back_up('us');

# ---- a write is on its way ----

my ($eu, $us) = map { session($_) } $p->regions;
$us->do("BEGIN; INSERT INTO app.payments VALUES (2, '-20')");
$eu->do($begin, { pg_async => PG_ASYNC });
$p->cluster('us')->wait_for(sub { $eu->pg_ready || $p->sql('us', 'SELECT count(*) FROM quantadb_mm.fences') },
	300, 'the migration has begun');
$us->do('COMMIT');
$eu->pg_result;
is($p->sql('eu', $payments), '(1,10) (2,-20)', 'a migration waits for a transaction of another region');
$p->refused('eu', 'ALTER TABLE app.payments ALTER amount TYPE text USING now()', qr/cannot compute new values/,
	'values that differ between regions are refused');

# ---- copies and swaps in several transactions ----

$p->sql('eu', $_) for ('ALTER TABLE app.payments ADD cents int', 'UPDATE app.payments SET cents = 100 * amount::int',
	'ALTER TABLE app.payments DROP amount',
	'CREATE TABLE app.next (id serial PRIMARY KEY, hits bigint NOT NULL); INSERT INTO app.next TABLE app.pages',
	'DROP TABLE app.pages; ALTER TABLE app.next RENAME TO pages',
	'ALTER TABLE app.sessions RENAME TO logins; CREATE TABLE app.tags (id int PRIMARY KEY)');
$p->converge;
$p->refused('us', 'INSERT INTO app.payments VALUES (-1)', qr/55000: .*its home/, 'the other region cannot write');
$p->refused('us', "SELECT quantadb_move_schema_home('app')", qr/while a migration .* is open/, 'or take the home');
$p->sql_all('CREATE ROLE auditor');
$p->sql('eu', $_) for 'GRANT USAGE ON SCHEMA app TO auditor', $end;
$p->converge;
$p->all_are($options, 'app.early latest, app.logins latest t, app.pages latest {hits}, app.payments latest, '
	  . 'app.tags latest, app.users home us', 'names and renamed tables keep their options, and new tables get a kind');
$p->sql('us', "INSERT INTO app.payments VALUES (3, 3000); INSERT INTO app.users VALUES (2, 'bob')");
$p->sql_all('INSERT INTO app.pages (hits) VALUES (1)');
$p->converge;
my $rows = "SELECT ($payments), (SELECT count(*) FROM app.users), sum(hits) FROM app.pages";
my $all = '(1,1000) (2,-2000) (3,3000)|2|7';
$p->all_are($rows, $all, 'every write is there, and a new sequence skips the copied keys');

# ---- a region has missed the migration ----

# The backup lacks the role, which keeps the region from applying the rest of the migration.
$_->disconnect for $eu, $us;
$p->restore('us');
$us = session('us');
$us->do($_) for 'PREPARE names AS SELECT name FROM app.users', 'EXECUTE names';
$p->resync('us', 'eu');
$p->sql_becomes('us', 'SELECT why_not FROM quantadb_peers', qr/role "auditor" does not exist/, 'the view says why');
my $emptied = qr/cannot use shared table "\w+" until its rows have been copied/;
$p->refused('us', $_, $emptied, "refused: $_") for 'TABLE app.payments', 'TABLE app.names', 'COPY app.pages TO STDOUT';
like(eval { $us->do('EXECUTE names') } // $@, $emptied, 'so is a prepared statement');
is($p->sql('eu', 'UPDATE app.payments SET cents = cents WHERE id = 1 RETURNING id'), 1, 'the other region writes');
$p->sql('us', 'CREATE ROLE auditor');
$p->sql_becomes('us', 'SELECT migrating_since FROM quantadb_shared_schemas', '', 'the rest is applied');

# A home that has been restored can lack its own writes.
$p->sql('eu', "SELECT quantadb_move_home('app.users', force => true)");
$p->converge;
$p->all_are($rows, $all, 'the copy brings every row back');
is($us->do('EXECUTE names'), 2, 'and the statement works again');
$p->all_are('SELECT count(*) FROM quantadb_conflicts', '0', 'nothing was a conflict');
done_testing();
