# A Django project, a Rails application and a shop run in one region.  A second region gets their schemas
# from pg_dump, and one call for each schema shares all of it.
use strict;
use warnings;
use QuantaApps;
use QuantaPeers;
use Test::More;

QuantaApps::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)], conf => "quantadb.peer_timeout = 10min\n");
my $apps = QuantaApps->new($p);
my $shop = <<'SQL';
CREATE SCHEMA shop AUTHORIZATION app;
SET ROLE app;
SET search_path = shop;
CREATE TYPE status AS ENUM ('new', 'paid');
CREATE DOMAIN price AS numeric(8, 2) CHECK (VALUE >= 0);
CREATE TABLE categories (id smallserial PRIMARY KEY, parent smallint REFERENCES categories, name text NOT NULL UNIQUE);
CREATE TABLE products (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, category smallint REFERENCES categories,
	name text, price price, words tsvector GENERATED ALWAYS AS (to_tsvector('simple', name)) STORED);
CREATE TABLE customers (id bigserial PRIMARY KEY, email text NOT NULL);
CREATE UNIQUE INDEX ON customers (lower(email));
CREATE TABLE offers (during int4range, EXCLUDE USING gist (during WITH &&));
CREATE TABLE orders (id bigserial, year int, customer bigint NOT NULL REFERENCES customers ON DELETE CASCADE,
	product int REFERENCES products, status status NOT NULL DEFAULT 'new', changed timestamptz, PRIMARY KEY (id, year))
	PARTITION BY RANGE (year);
CREATE TABLE orders_2025 PARTITION OF orders FOR VALUES FROM (2025) TO (2026);
CREATE TABLE orders_rest PARTITION OF orders DEFAULT;
CREATE TABLE history (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, order_id bigint, status status);
CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN NEW.changed := clock_timestamp();
	INSERT INTO shop.history VALUES (DEFAULT, NEW.id, NEW.status); RETURN NEW; END $$;
CREATE TRIGGER record BEFORE INSERT OR UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION record();
CREATE VIEW sales AS SELECT name, sum(price) FROM orders JOIN products p ON p.id = product GROUP BY name;
INSERT INTO categories (parent, name) VALUES (NULL, 'all'), (1, 'tea');
INSERT INTO products (category, name, price) VALUES (2, 'green tea', 4.5);
INSERT INTO customers (email) VALUES ('a'), ('b');
INSERT INTO offers VALUES ('[1,5)');
INSERT INTO orders (year, customer, product) VALUES (2025, 1, 1), (2026, 2, 1);
SQL

my @migrations = map { $apps->launch_migrations($_) } qw(eu stock);
$apps->psql($_, $shop) for qw(eu stock);
$apps->output_of(@migrations);
$apps->output_of($apps->launch_visits('eu', 'old'));
$apps->copy_schema('eu', 'us');

my %kinds = (
	public => "home|auth_group auth_group_permissions auth_permission auth_user auth_user_groups "
	  . "auth_user_user_permissions blog_category blog_tag blog_tag_categories django_content_type\n"
	  . 'latest|blog_comment blog_post django_admin_log django_migrations django_session',
	forum => "home|boards roles roles_users users\nlatest|ar_internal_metadata messages posts schema_migrations",
	shop => "home|categories customers offers products\nlatest|history orders_2025 orders_rest");
for my $schema (sort keys %kinds)
{
	my $share = "SELECT shared_as, string_agg(split_part(table_name, '.', 2), ' ' ORDER BY table_name COLLATE \"C\")
		FROM quantadb_share_schema('$schema', home => 'eu') GROUP BY 1 ORDER BY 1";
	is($p->sql($_, $share, timeout => 300), $kinds{$schema}, "$_ shares every table of $schema") for $p->regions;
}
$p->converge(300);

my $outcomes = $apps->visit_all;
is($outcomes->{eu}, "signed up\nsigned up\n", 'both applications work in the home');
like($outcomes->{us}, qr/\A(.*its home is region "eu"\n){2}\z/, 'elsewhere, all but signing up works');
$p->all_are('SELECT count(*) FROM django_session UNION ALL SELECT count(*) FROM django_admin_log
	UNION ALL SELECT count(*) FROM forum.posts',
	"3\n3\n3", 'each region has the rows of all visits');

$p->sql($_, "SET ROLE app; INSERT INTO shop.orders (year, customer, product) VALUES (2025, 1, 1), (2025, 2, 1)")
  for $p->regions;
$p->converge;
$p->sql('us', "UPDATE shop.orders SET status = 'paid', year = 2027 WHERE id = 1");
$p->sql('eu', 'DELETE FROM shop.customers WHERE id = 2');
$p->converge;
$p->all_are('SELECT count(*), (SELECT count(*) FROM shop.history) FROM shop.orders', '3|8',
	'a delete cascades to the orders of both regions, and triggers fire only where a row is written');
$apps->regions_match_stock(sort keys %kinds);
$p->all_are('SELECT count(*) FROM quantadb_conflicts', '0', 'without a conflict');
done_testing();
