# A migration that swaps the names of two tables or columns drops nothing, but has to be followed like a drop.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\n");
$p->sql_all(<<'SQL');
CREATE SCHEMA app;
CREATE TABLE app.notes (id serial PRIMARY KEY, v int);
CREATE TABLE app.prices (id int PRIMARY KEY, v int) PARTITION BY RANGE (id);
CREATE TABLE app.low_prices PARTITION OF app.prices FOR VALUES FROM (0) TO (10);
SQL
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->converge;
$p->sql('us', 'INSERT INTO app.notes (v) VALUES (1); INSERT INTO app.prices VALUES (1, 1)');
$p->converge;

$p->sql('eu', $_) for 'CREATE TABLE app.next (id serial PRIMARY KEY, v int)',
  'INSERT INTO app.next SELECT * FROM app.notes', 'ALTER TABLE app.notes RENAME TO former',
  'ALTER TABLE app.next RENAME TO notes', 'ALTER TABLE app.prices ADD w int', 'UPDATE app.prices SET w = 100 * v';
$p->converge;
is(($p->sql_try('us', 'INSERT INTO app.notes (v) VALUES (2)'))[2], '', 'a new sequence skips the copied keys');

$p->sql('us', 'INSERT INTO app.prices VALUES (2, 2)');
$p->sql('eu', 'BEGIN; ALTER TABLE app.prices RENAME v TO former; ALTER TABLE app.prices RENAME w TO v; COMMIT');
$p->converge;
$p->all_are("SELECT table_name, key ->> 'id', lost_row ->> 'former' FROM quantadb_conflicts", 'app.low_prices|2|2',
	'the row that the copy of a column has missed is reported');
done_testing();
