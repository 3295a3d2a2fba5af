# Which commands need a migration, and which options the tables have after one.  t/multimaster/1144 has the main cases.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\nquantadb.compare_interval = 2s\n");
my ($begin, $end) = map { "SELECT quantadb_${_}_migration('app')" } qw(begin end);

sub run { my ($region, $query) = @_; return $p->sql($region, "SET search_path = app, public; $query", timeout => 300) }

sub options_are
{
	my ($names, $want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$p->converge;
	return $p->all_are("SELECT string_agg(concat_ws(' ', relname, kind, home, nullif(counters, '{}'),
			nullif(delete_wins, false)), ', ' ORDER BY relname)
		FROM quantadb_shared_tables JOIN pg_class c ON c.oid = relation WHERE relname ~ '^($names)'", $want, $name);
}

$p->sql_all('CREATE ROLE deployer LOGIN; CREATE SCHEMA app');
run($_, <<'SQL') for $p->regions;
CREATE TYPE mood AS ENUM ('ok');
CREATE SEQUENCE numbers;
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TABLE notes (id int PRIMARY KEY, v text);
CREATE INDEX by_text ON notes (v);
CREATE VIEW texts AS SELECT v FROM notes;
CREATE TABLE hits (id int PRIMARY KEY, n bigint NOT NULL);
CREATE TABLE users (id int PRIMARY KEY, name text UNIQUE);
CREATE TABLE teams (id int PRIMARY KEY, name text UNIQUE);
CREATE TABLE carts (region text DEFAULT quantadb_local_region(), id int, PRIMARY KEY (region, id));
CREATE TABLE lines (LIKE carts INCLUDING ALL, FOREIGN KEY (region, id) REFERENCES carts);
CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM (0) TO (10);
CREATE TABLE logs (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE logs_rest PARTITION OF logs DEFAULT;
SELECT quantadb_share('hits', 'latest', counters => '{n}'), quantadb_share('events_1', 'latest', delete_wins => true),
	quantadb_share('users', 'home', home => 'us'), quantadb_share('teams', 'home', home => 'us');
SQL
run($_, "SELECT quantadb_share_schema('app', home => 'eu', ddl => true)") for $p->regions;
$p->converge;
run('us', "INSERT INTO notes VALUES (1, 'a'); INSERT INTO hits VALUES (1, 5); INSERT INTO users VALUES (1, 'ann');
	INSERT INTO carts (id) VALUES (1); INSERT INTO lines (id) VALUES (1); INSERT INTO events VALUES (1)");

# ---- outside a migration ----

my $refusal = qr/55000: .* outside a migration.*HINT: .*quantadb_begin_migration.*quantadb_end_migration/s;
$p->refused('eu', "SET search_path = app; $_", $refusal, "refused: $_") for split /\n/, <<'SQL';
CREATE TABLE next (LIKE notes)
CREATE TABLE events_rest PARTITION OF events DEFAULT
CREATE TABLE logs_1 PARTITION OF logs FOR VALUES FROM (0) TO (10)
ALTER TABLE events DETACH PARTITION events_1
ALTER TABLE notes ADD w text
ALTER TABLE notes DROP v CASCADE
ALTER TABLE notes ALTER id TYPE bigint
ALTER TABLE notes ALTER v SET NOT NULL
ALTER TABLE notes ALTER v SET DEFAULT ''
ALTER TABLE notes ADD CHECK (id > 0) NOT VALID
ALTER TABLE notes RENAME v TO w
ALTER TABLE notes RENAME TO memos
ALTER TABLE users ADD w text
DROP TABLE notes CASCADE
DROP TABLE events_1
CREATE INDEX ON notes (v)
CREATE UNIQUE INDEX CONCURRENTLY ON lines (region, id)
DROP INDEX by_text
DROP INDEX CONCURRENTLY by_text
CREATE TRIGGER keep BEFORE INSERT ON notes FOR EACH ROW EXECUTE FUNCTION keep()
CREATE FUNCTION one() RETURNS int RETURN 1
DROP FUNCTION keep
CREATE SEQUENCE tickets
DROP SEQUENCE numbers
ALTER TYPE mood ADD VALUE 'sad'
CREATE MATERIALIZED VIEW report AS SELECT 1
DROP VIEW texts CASCADE
DO $$ BEGIN ALTER TABLE notes ADD w text; END $$
SQL
$p->all_are("SELECT indisvalid AND indisready FROM pg_index WHERE indexrelid = 'app.by_text'::regclass", 't',
	'a refused command leaves an index as it was');
run('eu', $_) for split /\n/, <<'SQL';
GRANT USAGE, CREATE ON SCHEMA app TO deployer; GRANT ALL ON notes TO deployer; REVOKE DELETE ON notes FROM deployer
ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO deployer
COMMENT ON TABLE notes IS 'text'
CREATE POLICY own ON notes USING (true); ALTER POLICY own ON notes USING (false)
CREATE POLICY gone ON notes USING (true); DROP POLICY gone ON notes
CREATE OR REPLACE VIEW ids AS SELECT id FROM notes; DROP VIEW texts
CREATE TABLE events_2 PARTITION OF events FOR VALUES FROM (10) TO (20)
SQL
options_are('events', 'events_1 latest t, events_2 latest t', 'a new partition follows its siblings');
is_deeply($p->dump_schema('us', 'app'), $p->dump_schema('eu', 'app'), 'the allowed commands arrive, and no others');

# ---- the two calls ----

$p->refused('us', $begin, qr/its home is region "eu"/, 'only the home begins a migration');
$p->refused('eu', "BEGIN; INSERT INTO app.notes VALUES (9); $begin", qr/25001/, 'before its transaction has written');
$p->refused('eu', "SELECT quantadb_begin_migration('public')", qr/schema public is not shared/, 'in a shared schema');
$p->refused('eu', "SET ROLE deployer; $begin", qr/42501/, 'and with a grant');
like(($p->sql_try('eu', $end))[2], qr/NOTICE: .*no migration of schema app is open/, 'the end can be repeated');
my $versions = $p->sql('eu', 'SELECT array_agg(DISTINCT table_id) FROM quantadb_mm.versions');
$p->sql('eu', $begin, timeout => 300);
like(($p->sql_try('eu', $begin))[2], qr/NOTICE: .*already open/, 'so can the beginning');
$p->sql_becomes('us', 'SELECT why_not FROM quantadb_peers', qr/^a migration of schema "app" has been open since/,
	'the other region says why it cannot write');
$p->refused('us', "SELECT quantadb_move_home('app.users'$_)", qr/while a migration/, "no table moves$_")
  for '', ', force => true';
$p->sql_becomes('eu', "SELECT count(*) FROM quantadb_mm.versions WHERE table_id = ANY ('$versions')", 0,
	'the old versions are deleted in the background');

# ---- rebuilds ----

run('eu', $_) for split /\n/, <<'SQL';
CREATE TABLE next (LIKE hits INCLUDING ALL); INSERT INTO next TABLE hits
ALTER TABLE hits RENAME TO hits_old; ALTER TABLE next RENAME TO hits
ALTER TABLE users RENAME TO former; CREATE TABLE users (id bigint PRIMARY KEY, name text UNIQUE)
INSERT INTO users TABLE former; DROP TABLE former
CREATE TABLE next (id int PRIMARY KEY) PARTITION BY HASH (id)
CREATE TABLE events_all PARTITION OF next FOR VALUES WITH (MODULUS 1, REMAINDER 0); INSERT INTO next TABLE events
DROP TABLE events; ALTER TABLE next RENAME TO events
CREATE TABLE next (LIKE carts INCLUDING ALL, v int); INSERT INTO next TABLE carts; DROP TABLE carts CASCADE
ALTER TABLE next RENAME TO carts; ALTER TABLE lines ADD FOREIGN KEY (region, id) REFERENCES carts
SQL
is(($p->sql_try('eu', $end, timeout => 300))[2], '', 'the migration ends without a warning');
options_are('hits', 'hits latest {n}, hits_old latest {n}', 'both tables of a swap have the counter');
options_are('users', 'users home us', 'a rebuilt table has the home of its name');
options_are('events', 'events_all latest t', 'new partitions have the options of the old ones');
options_are('carts|lines', 'carts owned, lines owned', 'an owned family stays one');
run($_, 'UPDATE hits SET n = n + 1; INSERT INTO carts (id) VALUES (2); INSERT INTO lines (id) VALUES (2)')
  for $p->regions;
run('us', "INSERT INTO users VALUES (2, 'bob'); INSERT INTO events VALUES (2); UPDATE carts SET v = 1 WHERE id = 1");
$p->converge;
$p->all_are('SELECT n, (SELECT count(*) FROM app.users), (SELECT sum(id) FROM app.events),
	(SELECT count(*) FROM app.carts JOIN app.lines USING (region, id)) FROM app.hits', '7|2|3|3', 'all can be written');

# ---- options that no longer fit ----

$p->sql('eu', $begin, timeout => 300);
run('eu', 'CREATE UNIQUE INDEX one_text ON notes (v); ALTER TABLE hits DROP n;
	ALTER TABLE lines ADD code int UNIQUE; ALTER TABLE teams ADD note int REFERENCES notes;
	CREATE TABLE members (id int REFERENCES users)');
my $said = ($p->sql_try('eu', $end, timeout => 300))[2];
like($said, qr/WARNING: .*table app.$_->[0] stays a home table of this region: .*$_->[1]/, "$_->[0] causes a warning")
  for [ notes => 'one_text' ], [ hits => '"n"' ], [ lines => 'lines_code_key' ], [ carts => 'app.lines references it' ],
  [ teams => 'another home' ];
options_are('notes|hits$|carts|lines|teams|users|members',
	'carts home eu, hits home eu, lines home eu, members home us, notes home eu, teams home eu, users home us',
	'they have one writer, and a new table has the home of its parent');

my $change = "SELECT quantadb_change_kind('app.notes', 'latest', delete_wins => true)";
$p->refused('eu', $change, qr/cannot share table app.notes: .*one_text/, 'a kind needs the cause to be removed');
$p->migrate('eu', 'app', 'DROP INDEX app.one_text; ALTER TABLE app.teams DROP note', $change);
options_are('notes', 'notes latest t', 'which one migration can do');
run('us', "INSERT INTO notes VALUES (2, 'b')");
run('eu', "SELECT quantadb_change_kind('notes', 'home')");
options_are('notes', 'notes home eu', 'outside a migration, the change is one of its own');
$p->all_are('SELECT count(*), (SELECT count(*) FROM quantadb_conflicts) FROM app.notes', '2|0', 'and loses no write');
done_testing();
