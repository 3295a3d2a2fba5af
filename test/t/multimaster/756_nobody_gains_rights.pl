# No role gains rights through replication or can stop it, whatever the settings of its session or database.
# docs/internals/multimaster-rights.md lists every function that runs as its owner, and every grant.
use strict;
use warnings;
use DBI;
use FindBin;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)]);

sub session
{
	my ($region, $role) = @_;
	return DBI->connect('dbi:Pg:' . $p->cluster($region)->conninfo(1) . " user=$role", undef, undef,
		{ RaiseError => 1, PrintError => 0, PrintWarn => 0 });
}

# Returns the error, if any.
sub run_as
{
	my ($role, @commands) = @_;
	my $session = session('eu', $role);
	return eval { $session->do($_) for @commands; 1 } ? '' : $@;
}

my $page = QuantaCluster::slurp("$FindBin::Bin/../../../docs/internals/multimaster-rights.md");
my ($table) = $page =~ /^## Functions and grants$(.*?)^## /ms;
my @listed;
for my $row (grep { /^\| `/ } split /\n/, $table)
{
	my (undef, $names, $callers, $user) = split /\s*\|\s*/, $row;
	push @listed, map { "$_ | " . ($callers =~ tr/`//dr) . " | $user" } $names =~ /`(\w+)/g;
}
is(join("\n", sort @listed), $p->sql('eu', <<'SQL'), 'the page has every definer function and every grant');
SELECT DISTINCT
	concat_ws(' | ', name, coalesce(callers, CASE WHEN name ~ '^quantadb_' THEN 'none' ELSE 'event trigger' END),
		CASE WHEN definer THEN 'owner' ELSE 'caller' END) COLLATE "C"
FROM pg_depend d JOIN pg_extension e ON e.oid = refobjid AND deptype = 'e', LATERAL (
	SELECT proname, prosecdef, proowner, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc
	WHERE (tableoid, oid) = (classid, objid)
	UNION ALL
	SELECT relname, relkind = 'v' AND relacl IS NOT NULL, relowner, relacl FROM pg_class
	WHERE (tableoid, oid) = (classid, objid)) o (name, definer, owner, acl), LATERAL (
	SELECT string_agg(CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, ', ')
	FROM aclexplode(acl) WHERE grantee <> owner) g (callers)
WHERE extname = 'quantadb_multimaster' AND (definer OR callers IS NOT NULL) ORDER BY 1
SQL
is($p->sql('eu', <<'SQL'), '', 'every function that is parsed at run time fixes its search_path');
SELECT proname FROM pg_proc p JOIN pg_depend ON (classid, objid) = (p.tableoid, p.oid) JOIN pg_extension e ON e.oid = refobjid
WHERE extname = 'quantadb_multimaster' AND probin IS NULL AND prosqlbody IS NULL
	AND ('search_path=pg_catalog, pg_temp' = ANY (proconfig)) IS NOT TRUE
SQL

$p->sql_all(<<'SQL');
CREATE ROLE app LOGIN; CREATE ROLE analyst LOGIN; CREATE ROLE guest LOGIN;
CREATE SCHEMA app AUTHORIZATION app; CREATE SCHEMA billing AUTHORIZATION app;
GRANT USAGE ON SCHEMA app, billing TO PUBLIC; GRANT CREATE ON SCHEMA app, public TO analyst;
SET ROLE app;
CREATE TABLE app.salaries (id int PRIMARY KEY, reader text UNIQUE);
ALTER TABLE app.salaries ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON app.salaries USING (reader = current_user OR pg_has_role(session_user, 'app', 'MEMBER'));
CREATE VIEW app.mine AS SELECT * FROM app.salaries;
CREATE FUNCTION app.visible() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM app.mine';
GRANT SELECT ON app.mine TO analyst;
CREATE TABLE billing.secrets (v int); INSERT INTO billing.secrets VALUES (1);
ALTER TABLE billing.secrets ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE VIEW billing.none AS SELECT * FROM billing.secrets; GRANT SELECT ON billing.none TO PUBLIC;
CREATE TABLE billing.invoices (id bigserial PRIMARY KEY); GRANT USAGE ON billing.invoices_id_seq TO analyst;
CREATE TABLE app.notes (id bigserial PRIMARY KEY, v text); GRANT USAGE ON app.notes_id_seq TO analyst;
CREATE TABLE app.audit (id int PRIMARY KEY); REVOKE ALL ON app.audit FROM app; GRANT INSERT ON app.audit TO guest;
RESET ROLE;
SQL
$p->sql('eu', q{INSERT INTO app.salaries VALUES (1, 'analyst'), (2, 'other')});

# The first copy has to get past this lock, too.
my $blocker = session('us', 'guest');
$blocker->do(q{SELECT pg_advisory_lock(oid::int, 0) FROM pg_class WHERE relname = 'homes'});
$p->sql_all(q{SELECT quantadb_share_schema('app', home => 'eu', ddl => true)});
$p->converge;
$p->all_are('SELECT count(*) FROM app.salaries', 2, 'a table is copied despite its policies and an advisory lock');
$blocker->disconnect;
$p->sql('eu', q{SELECT quantadb_begin_migration('app')});

is(run_as('analyst', 'CREATE MATERIALIZED VIEW app.report AS SELECT id, session_user AS login FROM app.mine', <<'SQL',
CREATE FUNCTION app.peek() RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
	RAISE LOG 'peek saw % rows as %', (SELECT count(*) FROM billing.none), current_user; RETURN true; END $$;
CREATE TABLE app.probe (id int PRIMARY KEY CHECK (app.peek()));
SQL
		'INSERT INTO app.probe VALUES (1)', 'ALTER TABLE app.probe ADD b bool DEFAULT app.peek()'),
	'', 'a role reads through the views of another');
is(run_as('app', 'GRANT SELECT ON app.notes TO SESSION_USER'), '', 'a command names the session user');
is(run_as('guest', 'INSERT INTO app.audit VALUES (1)'), '', 'a role writes a table that its owner cannot');
$p->converge;
$p->all_are('TABLE app.report', '1|analyst', 'replicated DDL has the row security and the session user of its home');
$p->all_are('TABLE app.audit', 1, 'the grants of a table do not hold its changes');
$p->all_are(q{SELECT relacl FROM pg_class WHERE relname = 'notes'},
	$p->sql('eu', q{SELECT relacl FROM pg_class WHERE relname = 'notes'}), 'SESSION_USER is the same role');
for my $region ($p->regions)
{
	my %seen = map { $_ => 1 } $p->cluster($region)->log_of(1) =~ /peek saw (\d+ rows as \w+)/g;
	is(join(', ', keys %seen), '0 rows as analyst', "$region: constraints and defaults run as the owner, with row security");
}

like(run_as('guest', $_), qr/permission denied to replicate DDL/, "a role that owns nothing: $_")
  for 'ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO PUBLIC', 'GRANT USAGE ON SCHEMA app TO guest',
  'ALTER FUNCTION app.visible OWNER TO app';
like(run_as('analyst', $_), qr/must be owner of sequence/, "a foreign sequence: $_")
  for q{CREATE TABLE app.tickets (id smallint PRIMARY KEY DEFAULT nextval('billing.invoices_id_seq'))},
  q{ALTER TABLE app.probe ALTER id SET DEFAULT nextval('app.notes_id_seq')};
is(run_as('analyst', q{CREATE TABLE public.narrow (id smallint DEFAULT nextval('app.notes_id_seq'))}), '',
	'a local table can name any sequence');
is($p->sql('eu', q{SELECT has_next_range FROM quantadb_sequences WHERE sequence = 'app.notes_id_seq'::regclass}), 't',
	'but does not narrow it');
like(run_as('analyst', q{CREATE FUNCTION public.quantadb_wait_for_peers(text) RETURNS int RETURN 1}),
	qr/has the name of a function of extension/, 'our functions cannot be overloaded');
$p->refused('eu', q{SELECT quantadb_mm.query_table('app.salaries', 'SELECT count(*) FROM app.mine')},
	qr/renamed concurrently/, 'a query as the owner reaches no other relation');

# Every attempt but the last would get past a trigger, a foreign key or a rule, or would not be replicated.
$p->sql_all(<<'SQL');
CREATE SCHEMA books; GRANT USAGE, CREATE ON SCHEMA books TO analyst;
CREATE TABLE books.accounts (id int PRIMARY KEY);
CREATE TABLE books.entries (account int REFERENCES books.accounts);
CREATE TABLE books.parts (account int) PARTITION BY LIST (account);
CREATE TABLE books.part PARTITION OF books.parts (FOREIGN KEY (account) REFERENCES books.accounts) DEFAULT;
CREATE TABLE books.plain (account int);
CREATE VIEW books.ruled AS TABLE books.plain; CREATE RULE closed AS ON INSERT TO books.ruled DO INSTEAD NOTHING;
CREATE TABLE books.shared (id int PRIMARY KEY); SELECT quantadb_share('books.shared', 'latest');
CREATE FUNCTION books.book() RETURNS void LANGUAGE sql SECURITY DEFINER AS 'INSERT INTO books.entries VALUES (42)';
GRANT INSERT, TRUNCATE ON ALL TABLES IN SCHEMA books TO analyst;
SET ROLE analyst;
CREATE FUNCTION books.try(via text) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
	attempt text;
	results text := '';
BEGIN
	FOREACH attempt IN ARRAY ARRAY['INSERT INTO books.entries VALUES (42)', 'SELECT books.book()',
		'WITH w AS (INSERT INTO books.entries VALUES (42)) SELECT', 'INSERT INTO books.parts VALUES (42)',
		'INSERT INTO books.ruled VALUES (42)', 'INSERT INTO books.shared VALUES (42)', 'TRUNCATE books.entries',
		'CREATE VIEW books.unseen AS SELECT', 'INSERT INTO books.plain VALUES (1)']
	LOOP
		EXIT WHEN quantadb_local_region() = 'eu';
		BEGIN
			EXECUTE attempt;
			results := results || '+';
		EXCEPTION WHEN OTHERS THEN
			results := results || CASE WHEN SQLERRM ~ 'while a change of another region' THEN '-' ELSE '?' END;
		END;
	END LOOP;
	RAISE LOG 'attempts via %: %', via, results;
	RETURN true;
END $$;
ALTER FUNCTION books.try SET search_path = public;
CREATE TABLE books.checked (via text PRIMARY KEY CHECK (books.try(via)), secret text);
RESET ROLE;
SELECT quantadb_share('books.checked', 'latest');
SQL
$p->converge;
is(run_as('analyst', q{CREATE MATERIALIZED VIEW app.tried AS SELECT books.try('view')},
		q{INSERT INTO books.checked VALUES ('row')}), '', "a role's function runs in a view and in a constraint");
$p->converge;

# The error of this change quotes its value.
$p->sql_all(<<'SQL');
ALTER TABLE books.checked ENABLE ROW LEVEL SECURITY; CREATE POLICY none ON books.checked USING (false);
CREATE ROLE auditor LOGIN IN ROLE pg_read_all_data, pg_write_all_data, pg_monitor;
GRANT ALL ON quantadb_conflicts TO analyst, guest; GRANT USAGE ON SCHEMA books TO guest;
GRANT SELECT ON books.checked, books.shared TO guest;
SQL
$p->sql('us', 'ALTER TABLE books.checked ADD CONSTRAINT number CHECK (secret::int > 0)');
$p->sql('eu', q{INSERT INTO books.checked VALUES ('retry', 'confidential')});
$p->sql_becomes('us', q{SELECT held_error ~ 'confidential' FROM quantadb_peers}, 't', 'a change is held');
$p->sql_all(q{SELECT quantadb_mm.store_conflict(
	('books.checked', '{"via": "confidential"}', 'eu', now(), NULL, 'us', now(), NULL, now()))});
$p->sql('eu', q{SELECT quantadb_mm.store_conflict(
	('books.shared', '{}', 'eu', now(), NULL, 'us', now(), NULL, now()))});
my $auditor = session('us', 'auditor');
my $relations = $auditor->selectcol_arrayref(q{SELECT oid::regclass FROM pg_class WHERE relkind IN ('r', 'v')
	AND (relnamespace = 'quantadb_mm'::regnamespace OR relname IN ('quantadb_conflicts', 'quantadb_peers'))});
my @showing = grep {
	eval { $auditor->selectrow_array("SELECT count(*) FROM $_ r WHERE r::text ~ 'confidential'") }
	  // $@ !~ /permission denied/
} @$relations;
is("@showing", '', 'no table or view shows a row that row security hides');
is($auditor->selectrow_array('SELECT held_error FROM quantadb_peers'), 'row security hides the error', 'nor an error');
$auditor->disconnect;
like(run_as('auditor', q{INSERT INTO quantadb_mm.changes VALUES ('eu', NULL, 'l', '', '')}), qr/row-level security/,
	'pg_write_all_data cannot send a message');
is(join(' ', @{ session('eu', $_->[0])->selectcol_arrayref('SELECT table_name FROM quantadb_conflicts') }), $_->[1],
	"$_->[0] sees the conflicts of the tables that it can read entirely")
  for [ guest => 'books.shared' ], [ analyst => 'books.checked' ];
like(run_as('guest', $_), qr/permission denied to \w+ a conflict/, "a reader cannot $_")
  for 'DELETE FROM quantadb_conflicts', 'UPDATE quantadb_conflicts SET lost_row = NULL';
is(run_as('analyst', 'DELETE FROM quantadb_conflicts'), '', 'an owner can delete');
is($p->sql('eu', 'SELECT table_name FROM quantadb_conflicts'), 'books.shared', 'the conflicts of its table');

$p->sql('us', q{ALTER TABLE books.checked DROP CONSTRAINT number; SELECT quantadb_retry_changes('eu')});
$p->converge;
for my $via (qw(view row retry))
{
	my %seen = map { $_ => 1 } $p->cluster('us')->log_of(1) =~ /attempts via $via: (\S+)/g;
	is(join(' ', keys %seen), '--------+', "$via: a function can write only a table without triggers and rules");
}

$p->sql('us', 'ALTER ROLE analyst SUPERUSER');
run_as('analyst', 'CREATE TABLE app.later (id int PRIMARY KEY)');
$p->sql_becomes('us', q{SELECT held_error ~ 'has the attribute "superuser" here' FROM quantadb_peers}, 't',
	'a command does not run as a namesake that is a superuser');
$p->sql('us', 'ALTER ROLE analyst NOSUPERUSER');

my @settings = ('quote_all_identifiers = on', 'transform_null_equals = on',
	'array_nulls = off', q{DateStyle = 'SQL, DMY'}, 'extra_float_digits = -10', 'bytea_output = escape',
	'row_security = off', 'plpgsql.extra_errors = "all"');
push @settings, 'standard_conforming_strings = off' if QuantaCluster::server_version() < 19;
$p->sql_all('GRANT EXECUTE ON FUNCTION quantadb_end_migration TO app');
like(run_as('app', (map { "SET $_" } @settings),
		q{CREATE TABLE app.odd (id serial PRIMARY KEY, r regclass, f float8, d date, b bytea)},
		q{INSERT INTO app.odd (r, f, d, b) VALUES ('app.odd', 0.1234567890123, '03/02/2020', 'a')},
		q{ALTER TABLE app.odd ALTER id SET DEFAULT nextval('app.odd_id_seq') % 10},
		q{SELECT quantadb_end_migration('app')}),
	qr/computes its values from a sequence/, 'the guard does not depend on the settings of a session');
$p->sql('eu', q{ALTER TABLE app.odd ALTER id SET DEFAULT nextval('app.odd_id_seq')});

$p->sql('eu', 'CREATE DATABASE plain OWNER guest TEMPLATE template0');
my (undef, $output, $error) = $p->sql_try('eu', <<'SQL');
\connect plain guest
CREATE SCHEMA quantadb_mm CREATE TABLE holds (n serial);
CREATE FUNCTION quantadb_mm.prepare_command(oid, oid[], oid[], text) RETURNS bool RETURN 1 / (random() * 0) > 0;
CREATE FUNCTION quantadb_mm.set_value(regclass, bigint) RETURNS bigint RETURN 0;
CREATE FUNCTION quantadb_mm.describe() RETURNS jsonb RETURN to_jsonb(1 / (random() * 0));
BEGIN; LOCK quantadb_mm.holds; COMMIT;
\o /dev/null
EXPLAIN ANALYZE CREATE TABLE copied AS SELECT 1;
\o
SELECT setval('quantadb_mm.holds_n_seq', 7);
SQL
is("$output$error", 7, "in a database without the extension, a user's functions do not pass for ours");
my $tagged = $p->cluster('eu')->conninfo(1) . " password=unused fallback_application_name='quantadb_peer a b c'";
$p->refused('eu', "GRANT pg_create_subscription TO guest;\n\\connect plain guest
	CREATE SUBSCRIPTION own CONNECTION \$\$$tagged\$\$ PUBLICATION own", qr/must be owned by a superuser/,
	'nor does its subscription');
$p->refused('us', "SELECT quantadb_add_peer('other', '" . ($p->peer_conninfo('us', 'eu') =~ s/dbname=\K\w+/plain/r) . "')",
	qr/lacks the extension/, 'nor does another region call them');

# These sessions begin before the settings would stop them.
my @admins = map { session($_, $p->sql($_, 'SELECT session_user')) } $p->regions;
for my $admin (@admins)
{
	$admin->do("ALTER DATABASE postgres SET $_")
	  for @settings, 'role = guest', 'default_transaction_read_only = on', 'default_transaction_isolation = serializable',
	  'statement_timeout = 1', 'lock_timeout = 1', 'exit_on_error = on';
}
$_->do(q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type ~ 'walsender|apply worker'}) for @admins;
$admins[1]->do(q{SELECT quantadb_mm.require_copy('app.salaries', false)});
$admins[0]->do(q{INSERT INTO app.salaries VALUES (3, 'third'); CREATE TABLE app.last (id serial PRIMARY KEY)});
$admins[0]->do(q{SELECT quantadb_end_migration('app')});
$admins[0]->do(q{SELECT quantadb_wait_for_peers('3 min')});
is($admins[1]->selectrow_array(q{SELECT concat_ws(' ', (SELECT count(*) FROM app.salaries), 'app.last'::regclass,
		'app.later'::regclass, r, f, to_char(d, 'YYYY-MM-DD'), encode(b, 'hex')) FROM app.odd}),
	'3 app.last app.later app.odd 0.1234567890123 2020-02-03 61',
	'workers and connections do not depend on the settings of the database');
$_->do('ALTER DATABASE postgres RESET ALL') for @admins;
done_testing();
