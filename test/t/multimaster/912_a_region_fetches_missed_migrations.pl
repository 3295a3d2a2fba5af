# A region that has missed a migration can be resynchronized, and accepts no write that the migration would discard.
use strict;
use warnings;
use DBI;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\nquantadb.compare_rate = 0\n");
my $notes = "SELECT string_agg(id::text, ' ' ORDER BY id) FROM app.notes";
my $copy = 'CREATE TABLE app.next (id int PRIMARY KEY); INSERT INTO app.next SELECT * FROM app.notes';
my $rename = 'ALTER TABLE app.next RENAME TO notes';

sub error_of { my ($region, $query) = @_; return ($p->sql_try($region, $query))[2] }

$p->sql_all(<<'SQL');
CREATE SCHEMA app;
CREATE TABLE app.notes (id int PRIMARY KEY);
CREATE TABLE app.carts (region text DEFAULT quantadb_local_region(), id int, PRIMARY KEY (region, id));
SELECT quantadb_share('app.carts', 'owned', by => 'region');
SQL
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->sql('us', 'INSERT INTO app.notes VALUES (1)');
$p->converge;

# ---- the slot is lost before it has delivered the migration ----

# The role keeps the other region from applying the commands.
$p->sql('eu', 'CREATE ROLE clerk');
my $eu = DBI->connect('dbi:Pg:' . $p->cluster('eu')->conninfo(1), '', '', { RaiseError => 1, PrintWarn => 0 });
$eu->do("BEGIN; SELECT quantadb_begin_migration('app')");
$p->stop_changes('eu', 'us');
$eu->do($_) for 'COMMIT', "GRANT USAGE ON SCHEMA app TO clerk; $copy; ALTER TABLE app.notes RENAME TO former; $rename",
  "SELECT quantadb_end_migration('app')";
$eu->disconnect;
$p->sql('eu', "SELECT quantadb_mm.drop_slots('us')");
$p->heal;
$p->resync('us', 'eu');
$p->sql_becomes('us', 'SELECT count(*) FROM quantadb_mm.fences WHERE NOT released', '0', 'the stop has ended');
$p->refused('us', 'INSERT INTO app.notes VALUES (-1)', qr/40001|55000/, 'but the old table accepts no write');
$p->sql('us', 'CREATE ROLE clerk');
$p->converge;
$p->sql('us', 'INSERT INTO app.notes VALUES (2)');
$p->converge;
$p->all_are($notes, '1 2', 'the new one does');

# ---- a region is restored from a backup that predates the migration ----

$p->back_up('us');
$p->sql_all('CREATE ROLE auditor');
$p->migrate('eu', 'app', "GRANT USAGE ON SCHEMA app TO auditor; $copy; DROP TABLE app.notes; $rename",
	'CREATE TABLE app.lines (region text DEFAULT quantadb_local_region(), cart int,
	PRIMARY KEY (region, cart), FOREIGN KEY (region, cart) REFERENCES app.carts)');
$p->converge;
$p->sql('us', 'INSERT INTO app.notes VALUES (3)');
$p->converge;
$p->restore('us');
for my $attempt (qw(first second))
{
	$p->resync('us', 'eu');
	$p->refused('us', 'INSERT INTO app.notes VALUES (-2)', qr/55000/,
		"the old table accepts no write after the $attempt resynchronization");
}
$p->sql_becomes('us', 'SELECT why_not FROM quantadb_peers', qr/role "auditor" does not exist/, 'the view says why');
$p->sql('us', 'CREATE ROLE auditor');
$p->converge;
$p->sql('us', 'INSERT INTO app.notes VALUES (4)');
is(error_of('us', 'INSERT INTO app.carts (id) VALUES (1)'), '', 'a table does not go on waiting for its new child');
$p->converge;
$p->all_are($notes, '1 2 3 4', 'every note is there');

# ---- the missed commands create the table that they replace ----

$p->back_up('us');
$p->sql_all('CREATE ROLE editor');
$p->migrate('eu', 'app', 'CREATE TABLE app.drafts (id int PRIMARY KEY)');
$p->converge;
$p->migrate('eu', 'app', 'GRANT USAGE ON SCHEMA app TO editor;
	CREATE TABLE app.redone (id int PRIMARY KEY); INSERT INTO app.redone SELECT * FROM app.drafts;
	ALTER TABLE app.drafts RENAME TO old_drafts; ALTER TABLE app.redone RENAME TO drafts');
$p->converge;
$p->restore('us');
$p->resync('us', 'eu');
$p->sql_becomes('us', 'SELECT why_not FROM quantadb_peers', qr/role "editor" does not exist/, 'the swap is held');
$p->refused('us', 'INSERT INTO app.drafts VALUES (-1)', qr/55000/, 'a table that was fetched accepts no write either');
$p->sql('us', 'CREATE ROLE editor');
$p->converge;
$p->sql('us', 'INSERT INTO app.drafts VALUES (1)');
$p->converge;
$p->all_are('SELECT id FROM app.drafts', '1', 'until it has been replaced');

# ---- the home of the schema is restored ----

$p->back_up('eu');
$p->migrate('eu', 'app', 'CREATE TABLE app.posts (id serial PRIMARY KEY)');
$p->sql('eu', 'INSERT INTO app.posts DEFAULT VALUES');
$p->converge;
$p->restore('eu');
$p->resync('eu', 'us');
$p->converge;
is(error_of('eu', 'INSERT INTO app.posts DEFAULT VALUES'), '', 'a new sequence continues beyond the forgotten keys');
$p->converge;
$p->all_are('SELECT count(*) FROM app.posts', '2', 'and both rows are there');
done_testing();
