# What the home of a schema accepts applies in the other regions, in the same order, and keeps no reader waiting.
use strict;
use warnings;
use DBI;
use DBD::Pg qw(:async);
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\n");
my $held = 'SELECT held_error FROM quantadb_peers';

sub session
{
	my ($region) = @_;
	return DBI->connect('dbi:Pg:' . $p->cluster($region)->conninfo(1), '', '', { RaiseError => 1, PrintError => 0 });
}

sub regions_agree
{
	my ($name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$p->converge;
	return is_deeply($p->dump_schema('us', 'app'), $p->dump_schema('eu', 'app'), $name);
}

$p->sql_all(<<'SQL');
CREATE ROLE visitor;
CREATE SCHEMA app;
CREATE TABLE app.users (id int PRIMARY KEY, name text UNIQUE);
CREATE TABLE app.posts (id int PRIMARY KEY, title text, author int, price numeric(5, 2));
CREATE TABLE pages (url text PRIMARY KEY, slug text, views bigint NOT NULL);
CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN UPDATE pages SET slug = md5(url) WHERE url = NEW.url; RETURN NULL; END $$;
CREATE TRIGGER fill AFTER INSERT ON pages FOR EACH ROW EXECUTE FUNCTION fill();
CREATE FUNCTION protect() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
	ALTER TABLE IF EXISTS app.letters ENABLE ROW LEVEL SECURITY; INSERT INTO app.letters VALUES (1); END $$;
CREATE FUNCTION recreate() RETURNS event_trigger LANGUAGE plpgsql AS $$
	BEGIN CREATE VIEW app.v AS SELECT 2 AS b; END $$;
SQL
$p->sql_all("SELECT quantadb_share('pages', 'latest', counters => '{views}')");
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->sql('eu', "INSERT INTO app.posts VALUES (1, 'A', 7), (2, NULL, NULL)");
$p->converge;

# ---- order ----

sub backfill
{
	my ($column) = @_;
	return "BEGIN; ALTER TABLE app.posts ADD $column text DEFAULT ''; UPDATE app.posts SET $column = lower(title);
		UPDATE app.posts SET $column = 'none' WHERE $column IS NULL;
		ALTER TABLE app.posts ALTER $column SET NOT NULL; COMMIT";
}
my ($begin, $end) = map { "SELECT quantadb_${_}_migration('app')" } qw(begin end);
$p->sql('eu', $begin, timeout => 300);
$p->sql('eu', backfill('slug'));
$p->sql('eu', <<'SQL');
CREATE EVENT TRIGGER a_protect ON ddl_command_end WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION protect();
CREATE EVENT TRIGGER a_recreate ON sql_drop WHEN TAG IN ('DROP VIEW') EXECUTE FUNCTION recreate();
CREATE TABLE app.letters (id int PRIMARY KEY);
CREATE VIEW app.v AS SELECT 1 AS a;
DROP VIEW app.v;
DROP EVENT TRIGGER a_protect, a_recreate;
SQL
my $use = QuantaCluster::server_version() >= 17 ? "ALTER TABLE app.tickets ALTER state SET DEFAULT 'draft';" : '';
$p->sql('eu', "BEGIN; CREATE TYPE app.state AS ENUM ('open');
	CREATE TABLE app.tickets (id int PRIMARY KEY, state app.state);
	ALTER TYPE app.state ADD VALUE 'draft'; $use INSERT INTO app.tickets (id) VALUES (1); COMMIT");
regions_agree('rows, commands and the work of event triggers keep their order');

# ---- commands without a schema ----

$p->sql('eu', 'ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
	CREATE FUNCTION app.secret() RETURNS int LANGUAGE sql RETURN 1; CREATE CAST (varchar AS app.state) WITH INOUT;
	CREATE CAST (name AS app.state) WITH INOUT; DROP CAST (name AS app.state)');
$p->converge;
$p->all_are("SELECT has_function_privilege('visitor', 'app.secret()', 'EXECUTE'), array_agg(castsource::regtype)
	FROM pg_cast WHERE casttarget = 'app.state'::regtype", 'f|{"character varying"}', 'default privileges and casts');
like(($p->sql_try('eu', $_))[2], qr/WARNING.* is not replicated/, "stays local: $_")
  for 'CREATE SCHEMA other', 'REASSIGN OWNED BY visitor TO postgres', 'CREATE FOREIGN DATA WRAPPER w';
unlike(($p->sql_try('eu', 'CREATE TEMP TABLE t (); DROP TABLE t'))[2], qr/WARNING/, 'temporary tables cause none');

# ---- what cannot apply, and what need not ----

$p->refused('eu', "CREATE TEMP TABLE t (); CREATE FUNCTION pg_temp.f() RETURNS int LANGUAGE sql RETURN 1; $_",
	qr/uses a temporary object/, $_)
  for 'CREATE TABLE app.x (LIKE t)', 'CREATE TABLE app.x (k int DEFAULT pg_temp.f())';
is(($p->sql_try('us', $_))[0], 0, "outside the home: $_")
  for 'ALTER TABLE app.posts ADD IF NOT EXISTS title text',
  'CREATE UNIQUE INDEX IF NOT EXISTS posts_pkey ON app.posts (id)';
$p->refused('us', 'ALTER TABLE app.posts ADD IF NOT EXISTS title text, ADD IF NOT EXISTS more text',
	qr/its home is region/, 'unless it would change something');

# ---- locks ----

my ($reader, $first, $second) = map { session($_) } qw(us eu eu);
$reader->do('BEGIN; SELECT FROM app.posts');
$p->sql('eu', backfill('path'));
$p->sql_becomes('us', $held, qr/waiting for a lock/, 'a command gives up waiting for its lock');
is($p->sql('us', 'SELECT count(*) FROM app.posts'), 2, 'so that others can read');
$reader->do('COMMIT');

$first->do('BEGIN; CREATE VIEW app.slow AS SELECT 1 AS a');
$second->do('ALTER TABLE app.users ADD note text', { pg_async => PG_ASYNC });
$p->sql_becomes('eu', "SELECT count(*) FROM pg_locks WHERE NOT granted AND pid = $second->{pg_pid}", 1,
	'a command waits for another migration');
is($p->sql('eu', "SELECT count(*) FROM pg_locks WHERE relation = 'app.users'::regclass AND pid = $second->{pg_pid}"), 0,
	'before it locks its table');
$first->do('COMMIT');
$second->pg_result;
regions_agree('the commands that waited are applied, with their rows in order');

$reader->do('BEGIN; SELECT FROM app.posts');
$p->sql('eu', $_, timeout => 300) for 'ALTER TABLE app.posts ALTER price TYPE numeric(7, 4)',
  'ALTER TABLE app.letters RENAME TO mails', $end, 'UPDATE app.posts SET price = 1.2345',
  "INSERT INTO pages VALUES ('/mark', NULL, 0)";
$p->sql_becomes('us', 'SELECT count(*) FROM pages', 1, 'other schemas go on while a command waits for its lock');
$reader->do('COMMIT');
$p->converge;
$p->all_are('SELECT DISTINCT price FROM app.posts', '1.2345', 'a later value is not rounded to the old type');

# ---- local commands ----

my $local = 'SET quantadb.replicate_ddl = off; ALTER TABLE';
$p->refused('eu', "$local app.posts ADD FOREIGN KEY (author) REFERENCES app.users NOT VALID",
	qr/has not been validated/, 'an unvalidated foreign key is refused');
$p->sql('eu', "$local app.mails ADD n int; INSERT INTO app.mails VALUES (2)");
$p->sql_becomes('us', 'SELECT held_table, held_error FROM quantadb_peers',
	qr/^app.mails[|].*table "app.mails" has column "n"/, 'a held change has the present name of its table');
$p->sql('us', "$local app.mails ADD n int");
$p->converge;

# ---- counters ----

$p->cut('eu', 'us');
$p->sql('eu', "INSERT INTO pages VALUES ('/', NULL, 10)");
$p->sql('us', "INSERT INTO pages VALUES ('/', NULL, 20)");
$p->heal;
$p->converge;
$p->all_are('SELECT sum(views) FROM pages', '30', 'inserts add up although a trigger updates the new row');

# ---- a library that one region lacks ----

my $library = $p->cluster('eu')->{dir} . '/only_here.so';
$p->sql('eu', $begin, timeout => 300);
$p->stop_changes('eu', 'us');
symlink($p->sql('eu', "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'") . '/plpgsql.so', $library) or die $!;
$p->sql('eu', "CREATE FUNCTION app.handler() RETURNS language_handler
	LANGUAGE C AS '$library', 'plpgsql_call_handler'");
$p->sql('eu', "INSERT INTO pages VALUES ('/later', NULL, 0)");
unlink($library) or die $!;
$p->heal;
$p->sql_becomes('us', $held, qr/could not access file/, 'the command is held');
$p->sql_becomes('us', 'SELECT count(*) FROM pages', 3, 'and other schemas go on');
done_testing();
