# Homes move between a region that has updated the extension and one that has not, and the workers of both keep running.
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
CREATE SEQUENCE numbers;
SQL
$p->add_peers;
$p->sql_all("SELECT quantadb_share_schema('public', home => 'eu', ddl => true)");
$p->sql('eu', 'INSERT INTO t (v) VALUES (1)');
$p->converge;
$p->sql('us', 'ALTER EXTENSION quantadb_multimaster UPDATE');
$p->sql_becomes('us', 'SELECT peer, failure FROM quantadb_mm.schema_checks', 'eu|', 'an earlier peer is no failure');
$p->sql_becomes('eu', 'SELECT compared_at IS NOT NULL FROM quantadb_peers', 't', 'whose worker compares the rows');

my $move = "SELECT quantadb_move_schema_home('public')";
$p->sql('us', $move);
$p->sql('us', "INSERT INTO t (v) VALUES (2); SELECT nextval('numbers')");
$p->sql('eu', $move);
$p->sql('eu', 'INSERT INTO t (v) VALUES (3); ALTER EXTENSION quantadb_multimaster UPDATE');
$p->converge;
$p->all_are('SELECT sum(v), count(DISTINCT id) FROM t', '6|3', 'the home moves both ways');
$p->all_are('SELECT * FROM quantadb_compare_schemas()', '', 'the schemas are equal after the update');
done_testing();
