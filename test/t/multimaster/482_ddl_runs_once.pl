# One call shares a schema.  Its DDL runs in one region and reaches the others in order with the data, or is refused.
use strict;
use warnings;
use QuantaClient;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us asia)], conf => "quantadb.peer_timeout = 10min\n");
my $kinds = "SELECT string_agg(relation || ' ' || kind, ', ' ORDER BY relation::text) FROM quantadb_shared_tables";

sub kind_of { my ($table) = @_; return "SELECT kind FROM quantadb_shared_tables WHERE relation = '$table'::regclass" }

sub regions_agree
{
	my ($name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$p->converge;
	my %dumps = map { $_ => $p->dump_schema($_, 'app') } $p->regions;
	return is_deeply(\%dumps, { map { $_ => $dumps{eu} } $p->regions }, $name);
}

$p->sql_all(<<'SQL');
CREATE ROLE owner LOGIN;
CREATE ROLE reader;
CREATE SCHEMA app AUTHORIZATION owner;
SET ROLE owner;
CREATE TABLE app.users (id serial PRIMARY KEY, email text UNIQUE);
CREATE TABLE app.posts (id serial PRIMARY KEY, author int REFERENCES app.users, score numeric(4, 1), title varchar(10));
CREATE TABLE app.carts (region text DEFAULT quantadb_local_region(), id int, PRIMARY KEY (region, id));
CREATE TABLE app.lines (region text DEFAULT quantadb_local_region(), cart int, n int, PRIMARY KEY (region, cart, n), FOREIGN KEY (region, cart) REFERENCES app.carts);
CREATE TABLE app.events (day int, id uuid, PRIMARY KEY (day, id)) PARTITION BY RANGE (day);
CREATE TABLE app.events_1 PARTITION OF app.events FOR VALUES FROM (1) TO (2);
CREATE TABLE app.events_rest PARTITION OF app.events DEFAULT;
CREATE UNLOGGED TABLE app.cache (k int);
SQL

# ---- sharing ----

is($p->sql('eu', "SELECT table_name, shared_as, possible_kinds FROM quantadb_share_schema('app', dry_run => true)"), <<'END' =~ s/\n$//r, 'the dry run');
app.cache||{}
app.carts|owned|{owned,home}
app.events_1|latest|{latest,home}
app.events_rest|latest|{latest,home}
app.lines|owned|{latest,owned,home}
app.posts|latest|{latest,home}
app.users|home|{home}
END
like($p->sql('eu', "SELECT why_not FROM quantadb_share_schema('app', dry_run => true) WHERE table_name = 'app.users'"),
	qr/^not latest: index "users_email_key".*; not owned: no column/, 'gives reasons');
is($p->sql('eu', $kinds), '', 'and shares nothing');
$p->refused('eu', "SELECT quantadb_share_schema('app', home => 'eu')", qr/cannot share table app.cache.*exclude =>/s, 'no table is left out silently');
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', exclude => '{app.cache}')");
$p->sql_all('BEGIN; CREATE TABLE app.by_hand (id int PRIMARY KEY, name text); CREATE UNIQUE INDEX ON app.by_hand (name); COMMIT');
$p->all_are(kind_of('app.by_hand'), 'home', 'a new table is shared at its commit, with the kind that it can have then');
my $with_ddl = "SELECT quantadb_share_schema('app', ddl => true, exclude => '{app.cache}')";
$p->sql($_, 'CREATE INDEX forgotten ON app.posts (author)') for qw(eu asia);
like(($p->sql_try('us', $with_ddl))[2], qr/WARNING.*1 objects in region "eu".*index app.forgotten/s, 'a region is told what its schema lacks');
$p->sql('us', 'SET quantadb.replicate_ddl = off; CREATE INDEX forgotten ON app.posts (author)');
$p->sql_all($with_ddl);
$p->sql('eu', "INSERT INTO app.users VALUES (1, 'a')");
$p->converge;
$p->sql('us', "INSERT INTO app.posts VALUES (1, 1, 1.5, 'first')");

# ---- what travels ----

my ($begin, $end) = map { "SELECT quantadb_${_}_migration('app')" } qw(begin end);
$p->sql('eu', $begin, timeout => 300);
my $as_owner = "SET ROLE owner; SET search_path = app; SET DateStyle = 'ISO, DMY';";
$p->sql('eu', "$as_owner BEGIN; $_; COMMIT") for split /\n/, <<'SQL';
CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE notes (id bigserial PRIMARY KEY, m mood, body text); INSERT INTO notes (m) VALUES ('ok'); CREATE INDEX ON notes (m)
ALTER TYPE mood ADD VALUE 'sad'
INSERT INTO notes (m) VALUES ('sad')
ALTER TABLE posts ADD born date NOT NULL DEFAULT '02/01/2020', ADD stars int NOT NULL DEFAULT 0 CHECK (stars >= 0), ADD editor int; ALTER TABLE posts ADD FOREIGN KEY (editor) REFERENCES users
ALTER TABLE posts ALTER id TYPE bigint USING id::bigint, ALTER score TYPE numeric(8, 3), ALTER title TYPE text
UPDATE users SET email = 'b'; ALTER TABLE users RENAME email TO mail; ALTER TABLE users ALTER mail SET NOT NULL; INSERT INTO users VALUES (2, 'a')
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.body := concat(NEW.body, ''!''); RETURN NEW; END'
DO $$BEGIN CREATE TRIGGER stamp BEFORE UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION stamp(); END$$; UPDATE notes SET body = 'x'
CREATE VIEW titles AS SELECT title FROM posts; GRANT SELECT ON titles TO reader; COMMENT ON TABLE posts IS 'text'; ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO reader
CREATE TABLE events_2 PARTITION OF events FOR VALUES FROM (2) TO (3); INSERT INTO events VALUES (2, gen_random_uuid())
CREATE TABLE teams (id serial PRIMARY KEY, name text)
CREATE TABLE members (team int REFERENCES teams, author int REFERENCES users); CREATE TEMP TABLE scratch (k int)
DROP TABLE by_hand; CREATE TABLE by_hand (id int PRIMARY KEY); INSERT INTO by_hand VALUES (1)
CREATE TABLE o1 (LIKE carts INCLUDING ALL); CREATE TABLE o2 (LIKE carts INCLUDING ALL, FOREIGN KEY (region, id) REFERENCES o1)
ALTER TABLE users ADD joined timestamptz NOT NULL DEFAULT now(); ALTER TABLE events ADD noted timestamp(3) DEFAULT CURRENT_TIMESTAMP; CREATE INDEX ON events (noted)
DROP SEQUENCE posts_id_seq CASCADE; CREATE SEQUENCE post_ids; ALTER TABLE posts ALTER id SET DEFAULT nextval('post_ids'); SELECT setval('post_ids', max(id)) FROM posts
SAVEPOINT s; CREATE TABLE undone (); ROLLBACK TO s
SQL
$p->sql('eu', $_) for 'CREATE INDEX CONCURRENTLY gone ON app.posts (title)', 'CREATE INDEX CONCURRENTLY ON app.posts (born)', 'DROP INDEX CONCURRENTLY app.gone';
$p->sql('eu', $end, timeout => 300);
regions_agree('DDL reaches all regions, with its role and settings');
$p->all_are($kinds, 'app.by_hand home, app.carts owned, app.events_1 latest, app.events_2 latest, '
	  . 'app.events_rest latest, app.lines owned, app.members home, app.notes latest, '
	  . 'app.o1 owned, app.o2 owned, app.posts latest, app.teams home, app.users home',
	'new tables get the kinds that they can have');
$p->all_are("SELECT count(*) FROM quantadb_sequences WHERE sequence = 'app.post_ids'::regclass", '1',
	'a sequence that replaces another gets a range');
$p->sql($_, "INSERT INTO app.notes (body) VALUES ('$_'); UPDATE app.notes SET body = 'y' WHERE m = 'ok' AND '$_' = 'us'") for $p->regions;
$p->converge;
$p->all_are('SELECT count(*), (SELECT count(*) FROM quantadb_conflicts) FROM app.notes', '5|0', 'every region can write a new table');

# ---- what does not ----

$p->refused('us', $_, qr/55000: cannot change schema "app": its home is region "eu"/, "elsewhere: $_")
  for 'CREATE TABLE app.x ()', 'CREATE INDEX CONCURRENTLY ON app.posts (stars)', 'DROP VIEW app.titles', 'GRANT SELECT ON app.posts TO reader';
$p->sql('eu', $begin, timeout => 300);
for (split /\n/, <<'SQL')
ALTER TABLE posts ALTER stars TYPE bigint USING random() => cannot compute new values
ALTER TABLE users ADD seen timestamptz DEFAULT 'now' => default is not a constant
ALTER TABLE users ADD seen timestamptz DEFAULT now(), ADD UNIQUE (id, seen) => default is not a constant
ALTER TABLE users ADD token float DEFAULT random() => cannot compute new values
CREATE TABLE copy AS SELECT * FROM users => INSERT \.\.\. SELECT
CREATE RULE r AS ON INSERT TO titles DO INSTEAD NOTHING => replicate_ddl = off
EXPLAIN ANALYZE CREATE TABLE copy AS SELECT 1 => cannot replicate EXPLAIN ANALYZE
CREATE TABLE events_3 PARTITION OF events FOR VALUES FROM (extract(year FROM now())) TO (MAXVALUE) => this form of CREATE TABLE
ALTER SEQUENCE users_id_seq RESTART => this form of ALTER SEQUENCE
ALTER TABLE cache SET LOGGED => this form of ALTER TABLE
ALTER VIEW titles SET SCHEMA public => schemas app and public
DROP SCHEMA app CASCADE => quantadb_unshare_schema
SQL
{
	my ($command, $error) = split / => /;
	$p->refused('eu', "SET search_path = app; $command", qr/$error/s, $command);
}
$p->sql('us', 'CREATE TABLE public.local (author int REFERENCES app.users); DROP TABLE public.local');
regions_agree('a refused command has no effect');

# ---- rows that overtake a command ----

$p->stop_changes('eu', 'asia');
$p->sql('eu', $_, timeout => 300) for 'ALTER TABLE app.posts ALTER score TYPE numeric(10, 5);
	ALTER TABLE app.posts ADD late int DEFAULT 7, ADD edited timestamptz DEFAULT now()', $end;
$p->sql_becomes('us', kind_of('app.posts'), 'latest', 'one region has the end of the migration');
$p->sql('us', 'UPDATE app.posts SET score = 1.23456 WHERE id = 1; INSERT INTO app.posts (id, score) VALUES (2, 2.5)');
$p->sql_becomes('asia', "SELECT held_error FROM quantadb_peers WHERE name = 'us'", qr/has not arrived yet/,
	'its rows wait for the commands in the third');
$p->heal;
regions_agree('and then follow them');
$p->all_are('SELECT sum(score + late) FROM app.posts', '17.73456', 'none is rounded or lost');

# ---- another kind ----

$p->sql('asia', "UPDATE app.posts SET title = 'second' WHERE id = 2");
$p->sql('eu', "SELECT quantadb_change_kind('app.posts', 'home')");
$p->migrate('eu', 'app', 'ALTER TABLE app.posts ALTER title SET NOT NULL; ALTER TABLE app.posts RENAME late TO later');
$p->refused('asia', 'DELETE FROM app.posts', qr/40001|its home is region "eu"/, 'a table can become a home table');
$p->sql('eu', "SELECT quantadb_change_kind('app.posts', 'latest', delete_wins => true)");
$p->converge;
$p->sql('asia', 'UPDATE app.posts SET later = 8');
regions_agree('and can have several writers again');
$p->all_are('SELECT count(*) FROM quantadb_conflicts', '0', 'without a conflict');

# ---- a command that fails in another region ----

$p->sql_all("SELECT quantadb_share_schema('app', exclude => '{app.cache}')");
$p->sql('eu', $begin, timeout => 300);
$p->sql('us', 'SET quantadb.replicate_ddl = off; CREATE TABLE app.early (id int PRIMARY KEY)');
$p->sql('eu', "CREATE TABLE app.early (id int PRIMARY KEY); INSERT INTO app.early VALUES (1); INSERT INTO app.users VALUES (3, 'behind')");
my $error = "SELECT held_error FROM quantadb_peers WHERE name = 'eu'";
$p->sql_becomes('us', $error, qr/could not apply DDL command \d+ of schema "app": relation "early" already exists/, 'it is held');

# An apply worker that gets a peer's answer before the commit is visible waits with this lock, or it would not find
# the table.  So the transaction that shares the table must conflict with it.
my $worker = QuantaClient::connect_to('127.0.0.1', $p->cluster('us')->node(1)->{sql});
is(QuantaClient::query($worker, 'BEGIN; LOCK quantadb_mm.tables IN ROW SHARE MODE'), '', 'a session takes that lock');
$p->sql('us', "SELECT quantadb_skip_ddl('app', " . ($p->sql('us', $error) =~ /(\d+)/)[0] . ')');
$p->sql_becomes('us', $error, qr/it is waiting for a lock/, 'the table of a skipped command is shared under a lock');
close $worker;
regions_agree('and can be skipped');

# ---- missed commands, and another home ----

$p->sql('asia', "SELECT quantadb_remove_peer('eu')");
$p->sql('eu', "$as_owner $_") for "UPDATE users SET mail = 'long ' || mail", 'ALTER TABLE users ADD CHECK (length(mail) > 4)',
  'ALTER TABLE users RENAME mail TO address', "CREATE TABLE missed (id int PRIMARY KEY); INSERT INTO missed VALUES (1)", "INSERT INTO users VALUES (4, 'missed')";
$p->sql('eu', $end, timeout => 300);
$p->add_peer('asia', 'eu');
$p->add_peer('eu', 'asia');
regions_agree('a region fetches the commands that it has missed, even if its old rows violate one');
$p->sql('asia', "SELECT quantadb_move_schema_home('app')");
$p->migrate('asia', 'app', "ALTER TABLE app.users ADD UNIQUE (id, address); DELETE FROM app.users WHERE id = 4");
regions_agree('the home of a schema can move');
$p->all_are('SELECT schema_name, home, ddl FROM quantadb_shared_schemas', 'app|asia|t', 'the view shows it');

my $us = $p->cluster('us');
$p->sql('us', 'CREATE DATABASE restored');
my $dump = "$us->{dir}/dump.sql";
QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_dump", '--no-subscriptions', '-f', $dump, '-d', $us->conninfo(1));
QuantaCluster::run_ok("$ENV{PG_BINDIR}/psql", '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', $dump, '-d', $us->conninfo(1) . ' dbname=restored');
$p->refused('us', "\\connect restored\nCREATE TABLE app.x ()", qr/restored from a dump/, 'a dump can be restored, and then refuses DDL');
$p->sql_all("SELECT quantadb_unshare_schema('app')");
$p->all_are($kinds, '', 'one call ends the sharing');
done_testing();
