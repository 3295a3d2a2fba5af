# Regions find the differences between their schemas, and none that a dump and a restore have made.  A difference
# raises a problem, and prevents the move of a home.
use strict;
use warnings;
use IPC::Run;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.compare_interval = 2s\nquantadb.compare_rate = 0\n");
$p->sql_all('CREATE ROLE reader');
$p->sql('eu', <<'SQL');
CREATE SCHEMA app;
SET search_path = app;
CREATE TYPE mood AS ENUM ('good', 'bad');
CREATE DOMAIN code AS varchar(5) CHECK (VALUE IN ('a', 'b'));
CREATE TABLE users (id serial PRIMARY KEY, gone int, mail text NOT NULL UNIQUE, state varchar(9), age int,
	born timestamptz DEFAULT '2001-02-03 04:05+00', span int4range, EXCLUDE USING gist (span WITH &&),
	CONSTRAINT known CHECK (state IN ('new', 'old')), CONSTRAINT adult CHECK (age BETWEEN 18 AND 150 AND id > 0));
ALTER TABLE users DROP gone, ENABLE ROW LEVEL SECURITY;
CREATE INDEX partial ON users (lower(mail) text_pattern_ops DESC) INCLUDE (age) WHERE state NOT IN ('x', 'y');
CREATE TABLE events (id int, owner int REFERENCES users, PRIMARY KEY (id)) PARTITION BY RANGE (id);
CREATE TABLE events_1 PARTITION OF events DEFAULT;
CREATE POLICY own ON users TO reader
	USING (state IN ('new', 'old') AND EXISTS (SELECT 1 FROM events WHERE owner = age));
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER keep BEFORE UPDATE ON users FOR EACH ROW WHEN (NEW.state IN ('a', 'b')) EXECUTE FUNCTION keep();
CREATE VIEW mails WITH (security_barrier) AS SELECT mail FROM users;
GRANT SELECT (mail), UPDATE ON users TO reader;
SQL
my ($eu, $us) = map { $p->cluster($_) } qw(eu us);
IPC::Run::run([ "$ENV{PG_BINDIR}/pg_dump", qw(--schema-only -n app -d), $eu->conninfo(1) ], '|',
	[ "$ENV{PG_BINDIR}/psql", qw(-X -q -v ON_ERROR_STOP=1 -o /dev/null -d), $us->conninfo(1) ]) or die 'could not copy';
$p->sql('us', q{ALTER ROLE peer_eu SET TimeZone = 'Asia/Tokyo'; ALTER ROLE peer_eu SET quote_all_identifiers = on});
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)");
$p->converge;
$p->all_are('SELECT * FROM quantadb_compare_schemas()', '', 'a restored dump equals its original');

my %changes = (
	'ALTER TABLE users NO FORCE ROW LEVEL SECURITY, DISABLE ROW LEVEL SECURITY' => 'row security of app.users',
	'ALTER POLICY own ON users USING (true)' => 'policy own on app.users',
	'ALTER TABLE users DROP CONSTRAINT adult, ADD CONSTRAINT adult CHECK (age >= 18 AND (age <= 150 OR id > 0))' =>
	  'constraint adult on app.users',
	'ALTER TABLE users ALTER mail DROP NOT NULL' => 'constraint on column mail of app.users',
	'ALTER TABLE users ALTER born DROP DEFAULT' => 'column born of app.users',
	'ALTER TABLE users DISABLE TRIGGER keep' => 'trigger keep on app.users',
	'DROP INDEX partial' => 'index partial on app.users',
	'REVOKE SELECT (mail) ON users FROM reader' => 'privileges on column mail of app.users',
	'GRANT SELECT ON events TO PUBLIC' => 'privileges on app.events',
	'GRANT USAGE ON users_id_seq TO reader' => 'privileges on app.users_id_seq',
	'GRANT CREATE ON SCHEMA app TO reader' => 'privileges on schema app',
	'ALTER DEFAULT PRIVILEGES FOR ROLE reader GRANT SELECT ON TABLES TO PUBLIC' =>
	  'default privileges of role reader on tables',
	'ALTER FUNCTION keep SECURITY DEFINER' => 'function app.keep()',
	'ALTER VIEW mails RESET (security_barrier)' => 'options of view app.mails',
	q{ALTER TYPE mood ADD VALUE 'other'} => 'type app.mood');
my $local = 'SET quantadb.replicate_ddl = off; SET search_path = app';
$p->sql('us', join('; ', $local, sort keys %changes));
$p->all_are('SELECT object FROM quantadb_compare_schemas() ORDER BY object COLLATE "C"',
	join("\n", sort values %changes),
	'each kind of difference is found');

my $move = "SELECT quantadb_move_schema_home('app')";
$p->refused('us', $_, qr/55000: cannot move the home here: the schema differs.*app\.users/s, "refused: $_")
  for $move, "SELECT quantadb_move_home('app.users')";
$p->all_are("SELECT home FROM quantadb_shared_schemas
	UNION SELECT home FROM quantadb_shared_tables WHERE kind = 'home'",
	'eu', 'no home has moved');

sub metrics { return ($eu->http(1, '/metrics'))[1] }
$p->sql('eu', $_) for 'ALTER SYSTEM SET quantadb.compare_rate = 1', 'SELECT pg_reload_conf()';
$eu->becomes(\&metrics, qr/^quantadb_differing_objects\S* 15$/m, 'the background comparison counts them');
$eu->becomes(\&metrics, qr/^quantadb_problem\{[^}]*regions_differ/m, 'and raises a problem');
like($p->sql('eu', 'SET ROLE pg_monitor; SELECT why_not FROM quantadb_peers'), qr/^the peer differs in column born/,
	'the view names one');

$p->sql('eu', "$local; DROP INDEX partial");
$p->sql('us', "SELECT quantadb_accept_difference(object) FROM quantadb_compare_schemas()");
$eu->becomes(\&metrics, qr/^quantadb_differing_objects\S* 0$/m, 'removed and accepted differences end it');

$p->stop_changes('eu', 'us');
$p->sql('eu', 'CREATE POLICY later ON app.users USING (true)');
$p->refused('eu', "SELECT * FROM quantadb_compare_schemas('1 ms')", qr/55P03: could not compare/,
	'DDL that is on its way is no difference');
$p->heal;
$p->sql('us', $move);
is($p->sql('us', 'SELECT home FROM quantadb_shared_schemas'), 'us', 'the home then moves');
done_testing();
