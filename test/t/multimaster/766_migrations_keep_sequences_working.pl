# After a migration or a move, a region draws no value that a row has, and its sequences do not run out early.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\n");
$p->sql_all(<<'SQL');
CREATE ROLE visitor;
CREATE SCHEMA own AUTHORIZATION visitor;
CREATE SCHEMA app;
CREATE TABLE app.a (id serial PRIMARY KEY, v int);
CREATE TABLE app.b (id serial PRIMARY KEY, v int);
CREATE TABLE app.c (id serial PRIMARY KEY, v int UNIQUE);
CREATE TABLE app.carts (region text DEFAULT quantadb_local_region(), id serial, v int,
	PRIMARY KEY (region, id), UNIQUE (region, v));
CREATE SEQUENCE app.tickets MAXVALUE 1000;
CREATE SEQUENCE app.codes;
CREATE TABLE app.d (id int PRIMARY KEY, "it's" text DEFAULT 'nextval(',
	code varchar DEFAULT nextval('app.codes')::varchar);
SQL
$p->sql('us', 'ALTER SEQUENCE app.tickets MAXVALUE 2000 MINVALUE 1001 START 1001 RESTART');
unlike(($p->sql_try('eu', "SELECT quantadb_share_schema('app', dry_run => true)"))[2], qr/computes its values/,
	'the text of a default does not decide whether it draws from a sequence');
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true, exclude => '{app.tickets}')",
	timeout => 300);
$p->converge;
$p->sql('us', "SELECT quantadb_move_schema_home('app')");
$p->sql('us', "SELECT nextval('app.tickets');" . join ';', map { "INSERT INTO app.$_ (v) VALUES (1)" } qw(a b c carts));
$p->converge;
$p->sql('eu', "SELECT quantadb_move_schema_home('app')");
is(($p->sql_try('eu', "SELECT nextval('app.tickets')"))[1], 1, 'an excluded sequence stays where it is');

# ---- a copy of a table has a new sequence ----

$p->migrate('eu', 'app', 'CREATE TABLE app.a2 (id serial PRIMARY KEY, v int); INSERT INTO app.a2 SELECT * FROM app.a',
	'CREATE TABLE app.b2 (id serial PRIMARY KEY, v int)', 'INSERT INTO app.b2 SELECT * FROM app.b', 'DROP TABLE app.b',
	"SELECT setval('app.b2_id_seq', max(id)) FROM app.b2",
	'CREATE TABLE app.c2 (id serial PRIMARY KEY, v int UNIQUE); INSERT INTO app.c2 SELECT * FROM app.c');
$p->converge;

sub draws_next
{
	my ($table, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is($p->sql('us', "SELECT nextval('${table}_id_seq') - max(id) FROM $table"), 1, $name);
}
draws_next('app.a2', 'another region continues beyond its rows in a new table');
draws_next('app.b2', 'also if the migration has set the sequence to the greatest key');
$p->sql('us', "SELECT quantadb_move_home('app.c2')");
draws_next('app.c2', 'and in one whose home it becomes');

# ---- nothing renews the range of an owned table ----

$p->migrate('eu', 'app', 'ALTER TABLE app.carts RENAME v TO w',
	'CREATE TABLE app.bags (region text DEFAULT quantadb_local_region(), id serial, v int,
	PRIMARY KEY (region, id), UNIQUE (region, v))');
$p->converge;
$p->all_are("SELECT array_agg(max_value) FROM pg_sequences WHERE sequencename IN ('carts_id_seq', 'bags_id_seq')",
	'{2147483647,2147483647}', 'the sequences of owned tables have no range');
is($p->sql('us', "INSERT INTO app.carts (w) VALUES (2); SELECT count(DISTINCT id) FROM app.carts"), 2, 'and go on');

# ---- a foreign key from another role's local table ----

$p->sql('eu', 'GRANT USAGE ON SCHEMA app TO visitor; GRANT REFERENCES ON app.c TO visitor');
$p->sql('eu', 'SET ROLE visitor; CREATE TABLE own.narrow (id smallint REFERENCES app.c)');
is($p->sql('eu', "SELECT has_next_range FROM quantadb_sequences WHERE sequence = 'app.c_id_seq'::regclass"), 't',
	'takes no range away');
done_testing();
