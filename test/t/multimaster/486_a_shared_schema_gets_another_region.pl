# A schema that has had replicated DDL is copied with pg_dump: without rows to a region that joins, and
# with them to a database of its own.
use strict;
use warnings;
use QuantaApps;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new(regions => [qw(eu us asia)]);
$p->sql_all('CREATE EXTENSION quantadb_multimaster');
$p->add_peers(qw(eu us));
my $apps = QuantaApps->new($p);
my $share = "SELECT quantadb_share_schema('forum', home => 'eu', ddl => true)";
my $post = "INSERT INTO forum.posts (author) SELECT id FROM forum.users";

$apps->copy_schema('eu', 'us');
$p->sql($_, $share) for qw(eu us);
$apps->psql('eu', <<'SQL');
SELECT quantadb_begin_migration('forum');
CREATE EXTENSION citext SCHEMA forum;
CREATE TABLE forum.users (id serial PRIMARY KEY, email forum.citext UNIQUE);
CREATE TABLE forum.posts (id serial PRIMARY KEY, author int REFERENCES forum.users);
INSERT INTO forum.users (email) VALUES ('a');
ALTER TABLE forum.users ADD joined timestamptz NOT NULL DEFAULT now();
SELECT quantadb_end_migration('forum');
SQL
$p->converge;
$p->sql($_, $post) for qw(eu us);

$apps->copy_schema('us', 'asia');
$p->add_peer(@$_) for map { ([ 'asia', $_ ], [ $_, 'asia' ]) } qw(eu us);
$p->sql('asia', $share);
$p->converge;
$p->migrate('eu', 'forum', 'ALTER TABLE forum.posts ADD body text');
$p->converge;
$p->sql_all($post);
$p->converge;
$p->all_are('SELECT count(*), count(body) FROM forum.posts', '5|0', 'the new region reads, writes and receives DDL');

$p->sql('asia', 'DROP DATABASE stock');
$p->sql('asia', 'CREATE DATABASE stock TEMPLATE template0');
$apps->psql('stock', $apps->pg_dump('us', '--no-subscriptions'));
$apps->regions_match_stock('forum');
is_deeply($apps->rows('stock', 'forum'), $apps->rows('eu', 'forum'),
	'a dump of a whole region is restored without an error');
done_testing();
