# Homes move between a region that has updated the extension and one that has not, and the workers of both keep running.
# Migrations wait for both updates, and for the range of a sequence that release 0.5.0 has left without one.
use strict;
use warnings;
use QuantaOldScripts;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new(conf => "quantadb.compare_interval = 1s\n");
$p->sql_all(<<'SQL');
CREATE EXTENSION quantadb_multimaster VERSION '0.5.0';
CREATE TABLE t (id bigserial PRIMARY KEY, v int UNIQUE);
CREATE TABLE notes (id int PRIMARY KEY, v text);
CREATE SEQUENCE numbers;
SQL
$p->add_peers;
$p->sql_all("SELECT quantadb_share_schema('public', home => 'eu', ddl => true)");
$p->sql('eu', "INSERT INTO t (v) VALUES (1); SELECT setval('numbers', 500000)");
$p->converge;
$p->sql('us', 'ALTER EXTENSION quantadb_multimaster UPDATE');
$p->sql_becomes('us', 'SELECT peer, failure FROM quantadb_mm.schema_checks', 'eu|', 'an earlier peer is no failure');
$p->sql_becomes('eu', 'SELECT compared_at IS NOT NULL FROM quantadb_peers', 't', 'whose worker compares the rows');

my $move = "SELECT quantadb_move_home('t')";
$p->sql('us', $move);
$p->sql('us', 'INSERT INTO t (v) VALUES (2)');
$p->sql('eu', $move);
$p->sql('eu', 'INSERT INTO t (v) VALUES (3)');
$p->refused('eu', $_, qr/outside a migration.*ALTER EXTENSION quantadb_multimaster UPDATE/s, "refused: $_")
  for 'ALTER TABLE t ADD w int', 'CREATE TABLE u (id int)', 'DROP TABLE t', 'ALTER TABLE notes RENAME v TO w';
my $move_schema = "SELECT quantadb_move_schema_home('public')";
$p->refused('us', $move_schema, qr/have no range .*public.numbers/, 'a schema stays while a sequence has no range');
$p->sql('eu', 'ALTER EXTENSION quantadb_multimaster UPDATE');
$p->converge;
$p->all_are('SELECT sum(v), count(DISTINCT id) FROM t', '6|3', 'the home moves both ways');
$p->all_are('SELECT * FROM quantadb_compare_schemas()', '', 'the schemas are equal after the update');

$p->refused('eu', "SELECT quantadb_begin_migration('public')", qr/have no range .*public.numbers/,
	'a migration needs it');
$p->sql_all("SELECT quantadb_share_schema('public')");
$p->migrate('eu', 'public', 'ALTER TABLE t ADD w bigint UNIQUE');
$p->converge;
my @numbers = $p->sql_all("SELECT nextval('numbers')");
ok($numbers[0] != $numbers[1] && !(grep { $_ <= 500000 } @numbers), "sharing again gives it ranges: @numbers");
$p->sql('us', $move_schema);
is($p->sql('us', "INSERT INTO t (w) VALUES (nextval('numbers')) RETURNING w"), $numbers[1] + 1, 'and the schema moves');
done_testing();
