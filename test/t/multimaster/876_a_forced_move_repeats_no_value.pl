# After a forced move, a sequence without a range continues beyond the values that the rows have.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();

# Without comparisons, a region does not learn the positions.
my $p = QuantaPeers->new_peers(conf => "quantadb.compare_rate = 0\n");
$p->sql_all(<<'SQL');
CREATE SCHEMA app;
CREATE SEQUENCE app.ids;
CREATE SEQUENCE app.numbers;
CREATE SEQUENCE app.small MAXVALUE 30000;
CREATE TABLE app.a (id bigint PRIMARY KEY, stamp bigint UNIQUE);
CREATE TABLE app.b (id bigint PRIMARY KEY, v int UNIQUE);
CREATE TABLE app.invoices (id int PRIMARY KEY,
	code text UNIQUE DEFAULT 'I' || lpad(nextval('app.numbers')::text, 8, '0'));
SQL
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->sql('eu', <<'SQL');
DO $$ BEGIN
	FOR i IN 1 .. 40 LOOP
		PERFORM setval('app.ids', i * 2000);
		EXECUTE format('INSERT INTO app.%s VALUES (nextval(''app.ids''))', CASE WHEN i % 20 < 10 THEN 'a' ELSE 'b' END);
	END LOOP;
END $$;
INSERT INTO app.a VALUES (0, 1700000000000);
SELECT setval('app.numbers', 5000000);
INSERT INTO app.invoices VALUES (1);
SQL
$p->converge;
$p->cut('eu', 'us');
$p->sql('us', "SELECT quantadb_move_schema_home('app', force => true)");
my $next = $p->sql('us', "SELECT nextval('app.ids')");
cmp_ok($next, '>', 80001, 'a sequence that the application calls continues beyond the keys');
cmp_ok($next, '<', 1000000, 'but not beyond unrelated values');
cmp_ok($p->sql('us', "SELECT nextval('app.numbers')"), '>', 5000001, 'one in a default continues beyond its column');
cmp_ok($p->sql('us', "SELECT nextval('app.small')"), '<', 20000, 'unrelated keys do not exhaust a sequence');
done_testing();
