# xmin, cmin and cmax of a table USING quantadb have heap's value for the rows of the current transaction, and raise an
# error for all others, by whichever route they are read.  The server's own uses of xmin work as with heap.
use strict;
use warnings;
use QuantaTable;
use Test::More;

my $t = QuantaTable->server();
my ($p, $other) = map { $t->connect_to(1) } 1 .. 2;
my $port = $t->{c}->node(1)->{sql};
$p->do("CREATE ROLE app; CREATE EXTENSION postgres_fdw;
	CREATE SERVER here FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '127.0.0.1', port '$port', dbname 'postgres');
	CREATE USER MAPPING FOR postgres SERVER here");

# The rows of the last statement, or the error, of a transaction that is rolled back.
sub outcome
{
	my ($sql) = @_;
	$p->do('BEGIN');
	my $rows = eval { $p->selectall_arrayref($sql) };
	my $result = $rows ? join(' ', map { join('|', @$_) } @$rows) : $p->state . ' ' . $p->errstr;
	$p->do('ROLLBACK');
	return $result;
}

sub on_both
{
	my ($sql) = @_;
	return map { outcome("SET LOCAL search_path = $_; $sql") } qw(heap quantadb);
}

$p->do(<<"SQL") for qw(heap quantadb);
CREATE SCHEMA $_; GRANT USAGE ON SCHEMA $_ TO app; SET search_path = $_; SET default_table_access_method = $_;
CREATE TABLE t (id int PRIMARY KEY, v text);
CREATE TABLE child (id int REFERENCES t, n int);
CREATE TABLE parts (id int PRIMARY KEY, v text) PARTITION BY LIST (id);
CREATE TABLE part PARTITION OF parts DEFAULT;
CREATE TABLE ancestor (id int) USING heap;
CREATE TABLE heir () INHERITS (ancestor);
INSERT INTO t VALUES (1), (2); INSERT INTO child VALUES (1); INSERT INTO parts VALUES (1); INSERT INTO heir VALUES (1);
CREATE MATERIALIZED VIEW summary AS TABLE t;
CREATE VIEW versions AS SELECT xmin AS version FROM t;
CREATE FOREIGN TABLE remote (version xid OPTIONS (column_name 'xmin')) SERVER here OPTIONS (table_name 't');
GRANT ALL ON t TO app;
SQL

my $own = 'pg_current_xact_id()::xid';

sub trigger
{
	my ($when, $body, $condition) = @_;
	return "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql
		AS \$\$DECLARE r record; BEGIN $body; RETURN NEW; END\$\$;
		CREATE TRIGGER f $when ON t FOR EACH ROW WHEN (" . ($condition // 'true') . ') EXECUTE FUNCTION f();';
}

sub function
{
	my ($name, $arguments, $body) = @_;
	return "CREATE FUNCTION $name($arguments) RETURNS text LANGUAGE plpgsql
		AS \$\$DECLARE r record; BEGIN $body; END\$\$;";
}

my $update = q{UPDATE t SET v = 'x' WHERE id = 2 RETURNING v};
my %refused = (
	(map { ($_ => "SELECT $_ FROM t") } qw(xmin cmin cmax)),
	'an optimistic lock' => q{UPDATE t SET v = 'x' WHERE id = 1 AND xmin = '2' RETURNING id},
	'a view' => 'TABLE versions',
	'a materialized view' => 'SELECT xmin FROM summary',
	'a partition' => 'SELECT xmin FROM parts',
	'a child of a heap table' => 'SELECT xmin FROM ancestor',
	'a foreign table' => 'TABLE remote',
	'a join' => 'SELECT count(*) FROM t a JOIN t b ON a.xmin = b.xmin',
	'a locked row' => 'SELECT xmin FROM t FOR UPDATE',
	'a deleted row' => 'DELETE FROM t WHERE id = 2 RETURNING xmin',
	'COPY' => q{COPY (SELECT xmin FROM t) TO '/dev/null'; SELECT 1},
	'ON CONFLICT' => q{INSERT INTO parts VALUES (1) ON CONFLICT (id) DO UPDATE SET v = parts.xmin RETURNING id},
	'MERGE' => 'MERGE INTO t USING (VALUES (1)) s (id) ON s.id = t.id
		WHEN MATCHED THEN UPDATE SET v = t.xmin; SELECT 1',
	'a policy' => q{ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (age(xmin) > 0);
		SET LOCAL ROLE app; SELECT id FROM t},
	'a parallel worker' => q{SELECT set_config(name, 'on', true) FROM pg_settings
		WHERE name IN ('force_parallel_mode', 'debug_parallel_query'); SELECT xmin FROM t},
	'the condition of a trigger' => trigger('AFTER UPDATE', 'NULL', q{OLD.xmin <> '0'}) . $update,
	'a trigger before an update' => trigger('BEFORE UPDATE', 'NEW.v := OLD.xmin') . $update,
	'a trigger after a delete' => trigger('AFTER DELETE', 'r := OLD; PERFORM r . "xmin"')
	  . 'DELETE FROM t WHERE id = 2 RETURNING id',
	'a record' => function('g', '', 'SELECT * INTO r FROM t WHERE id = 1; RETURN r.xmin') . 'SELECT g()',
	'a record in a loop' => 'DO $$DECLARE r t; BEGIN FOR r IN TABLE t LOOP PERFORM r.xmin; END LOOP; END$$; SELECT 1',
	'a function that is given OLD' => function('g', 'given record', 'RETURN given.xmin')
	  . trigger('BEFORE UPDATE', 'NEW.v := g(OLD)') . $update,
	'a replaced trigger' => trigger('AFTER UPDATE', 'NULL') . "UPDATE t SET v = 'x' WHERE id = 1;
		CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM OLD.CMIN; RETURN NEW; END';
		$update");
my $refusal = qr/^0A000 .*cannot read system column "(?:xmin|cmin|cmax)" of table "\w+"/;
for my $route (sort keys %refused)
{
	my ($heap, $ours) = on_both($refused{$route});
	unlike($heap, qr/ERROR/, "heap allows $route");
	like($ours, $refusal, "$route is refused");
}

my $upsert = 'VALUES (1), (3) ON CONFLICT (id) DO UPDATE SET v';
my $long = q{(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 400) g)};
my %equal = (
	'new rows' => "INSERT INTO t VALUES (3); INSERT INTO t VALUES (4);
		SELECT xmin = $own, cmin, cmax, xmax FROM t WHERE id > 2",
	'RETURNING' => "UPDATE parts SET v = 'x' RETURNING xmin = $own, xmax",
	'a subtransaction' => "SAVEPOINT s; $update; RELEASE s; SELECT xmin = $own, age(xmin) FROM t WHERE id = 2",
	'NEW in a trigger' => trigger('AFTER UPDATE', "ASSERT ''||NEW.xmin = ${own}::text") . $update,
	'records beside xmin of a catalog' => trigger('AFTER UPDATE', 'NULL')
	  . function('g', '', "PERFORM c.xmin FROM pg_class c; UPDATE t SET v = 'x'; SELECT id INTO r FROM t; RETURN 1")
	  . function('h', '', 'SELECT * INTO r FROM t WHERE id = 1; RETURN r.id') . 'SELECT h(), g(), h()',
	'OLD of a new row' => 'INSERT INTO t VALUES (3);' . trigger('BEFORE UPDATE', "NEW.v := OLD.xmin = $own")
	  . q{UPDATE t SET v = 'x' WHERE id = 3 RETURNING v},
	'xmax of a lock' => "SELECT FROM t WHERE id = 1 FOR SHARE; SELECT xmax = $own FROM t WHERE id = 1",
	'xmax of a delete' => "DELETE FROM t WHERE id = 2 RETURNING xmax = $own",
	'xmax of an upsert' => "INSERT INTO t $upsert = 'x' RETURNING id, xmax = 0",
	'xmax of an upsert of a long value' => "INSERT INTO t $upsert = $long RETURNING id, xmax = 0",
	'xmax of an upsert of a new row' => "SAVEPOINT s; INSERT INTO t VALUES (3); SELECT FROM t FOR KEY SHARE; RELEASE s;
		INSERT INTO t $upsert = 'x' RETURNING id, xmax = 0",
	'xmax of upserts on full pages' => 'INSERT INTO t SELECT generate_series(3, 900);
		WITH u AS (INSERT INTO t SELECT generate_series(1, 999) ON CONFLICT (id) DO UPDATE SET v = t.id
			RETURNING xmax = 0 AS new) SELECT count(*) FILTER (WHERE new) FROM u',
	'an update of a referencing row' => 'UPDATE child SET n = 1 RETURNING *');

for my $state ('recent', 'frozen')
{
	for my $case (sort keys %equal)
	{
		my ($heap, $ours) = on_both($equal{$case});
		is($ours, $heap =~ s/ERROR/heap has failed/r, "$state rows: $case");
	}
	$p->do("VACUUM FREEZE $_.t, $_.child, $_.parts") for qw(heap quantadb);
}
like(outcome('SELECT xmin FROM quantadb.t'), $refusal, 'a frozen row is refused too');

$p->do('SET search_path = quantadb');
$p->do(function('first', '', 'SELECT * INTO r FROM quantadb.t; RETURN r.xmin'));
like(($t->{c}->sql_try(1, 'SELECT quantadb.first()'))[2], qr/cannot read system column "xmin"/,
	'a function is guarded before its session has opened such a table');
like(outcome('INSERT INTO t VALUES (3); INSERT INTO t VALUES (4), (4) ON CONFLICT (id) DO UPDATE SET v = 1'),
	qr/^21000 /, 'ON CONFLICT recognizes a row of its own command');
for my $action ('NOTHING', 'UPDATE SET v = 1')
{
	$p->do('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT');
	my $id = QuantaTable::value($other, 'INSERT INTO quantadb.t SELECT max(id) + 1 FROM quantadb.t RETURNING id');
	like(outcome("INSERT INTO t VALUES ($id) ON CONFLICT (id) DO $action"), qr/^40001 /,
		"DO $action recognizes a row that its snapshot does not see");
}

$p->do('PREPARE version AS SELECT xmin FROM heap.part; EXECUTE version');
$p->do('ALTER TABLE heap.part SET ACCESS METHOD quantadb');
like(outcome('EXECUTE version'), $refusal, 'a prepared statement notices a conversion');

$_->disconnect for $p, $other;
done_testing();
