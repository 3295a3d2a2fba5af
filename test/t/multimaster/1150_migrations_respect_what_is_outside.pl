# A migration meets things that it does not control: other schemas, excluded tables, other homes, and the values that
# other regions have drawn.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers;
my $begin = "SELECT quantadb_begin_migration('public')";

$p->sql_all(<<'SQL', timeout => 300);
CREATE ROLE reader;
GRANT SELECT ON quantadb_conflicts TO reader;
CREATE SCHEMA other;
CREATE TABLE other.users (id int PRIMARY KEY);
CREATE TYPE mood AS ENUM ('a', 'b');
CREATE SEQUENCE numbers;
CREATE TABLE posts (id int PRIMARY KEY, author int REFERENCES other.users, m mood,
	no text DEFAULT 'N' || nextval('numbers'));
CREATE TABLE private (id int PRIMARY KEY, v text);
CREATE TABLE orders (region text DEFAULT quantadb_local_region(), id serial, v int, PRIMARY KEY (region, id),
	UNIQUE (region, v));
CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM (0) TO (10);
CREATE TABLE secrets (id int PRIMARY KEY, v text);
SELECT quantadb_share('other.users', 'home', home => 'eu'), quantadb_share('events', 'home', home => 'eu');
SELECT quantadb_share_schema('public', home => 'eu', ddl => true, exclude => '{private}');
SQL
$p->converge;

$p->sql('us', "SELECT quantadb_move_home('$_')") for qw(other.users events);
$p->refused('eu', $begin, qr/not the home of table other.users/, 'a parent in another schema must have this home');
$p->sql('eu', "SELECT quantadb_move_home('other.users')");

$p->sql('eu', 'CREATE TABLE events_2 PARTITION OF events FOR VALUES FROM (10) TO (20)');
$p->converge;
is($p->sql('us', 'INSERT INTO events VALUES (15) RETURNING id'), 15, 'a new partition has the home of its siblings');

$p->sql_all("SELECT quantadb_share_schema('public')");
$p->all_are("SELECT count(*) FROM quantadb_shared_tables WHERE table_name ~ 'private'", 0, 'an exclusion is kept');

$p->cut('eu', 'us');
$p->sql_all("INSERT INTO secrets VALUES (1, quantadb_local_region())");
$p->heal;
$p->sql('eu', "INSERT INTO posts (id, m) VALUES (1, 'a'); INSERT INTO orders (v) VALUES (1), (2)");
$p->sql('us', 'INSERT INTO posts (id) VALUES (2)');
$p->migrate('eu', 'public', "UPDATE orders SET region = 'us'");
$p->converge;
is($p->sql('us', 'INSERT INTO orders (v) VALUES (3) RETURNING id'), 3, 'a region skips the keys that it is given');

$p->sql('eu', $begin);
$p->refused('eu', $_, qr/excluded from the sharing/, "refused: $_")
  for 'DROP TABLE private', 'ALTER TABLE private DROP v';
$p->migrate('eu', 'public', <<'SQL');
CREATE SEQUENCE next;
SELECT setval('next', last_value) FROM numbers;
ALTER TABLE posts ALTER no SET DEFAULT 'N' || nextval('next');
DROP SEQUENCE numbers;
ALTER SEQUENCE next RENAME TO numbers;
CREATE TYPE new_mood AS ENUM ('a', 'c');
ALTER TABLE posts ALTER m TYPE new_mood USING m::text::new_mood;
ALTER TYPE mood RENAME TO old_mood;
ALTER TYPE new_mood RENAME TO mood;
DROP TYPE old_mood;
DROP TABLE secrets;
CREATE TABLE secrets (id int PRIMARY KEY);
GRANT SELECT ON secrets TO reader;
SQL
$p->converge;
$p->sql('us', "INSERT INTO posts (id, m) VALUES (3, 'c')");
$p->converge;
$p->all_are("SELECT count(DISTINCT no), string_agg(m::text, '' ORDER BY id) FROM posts", '3|ac',
	'a replaced sequence repeats no value, and an enum can be replaced');
$p->all_are('SELECT table_name FROM quantadb_conflicts', 'public.secrets (dropped)', 'a conflict outlasts its table');
$p->all_are('SET ROLE reader; SELECT count(*) FROM quantadb_conflicts', 0, 'but no reader of the next one sees it');
done_testing();
