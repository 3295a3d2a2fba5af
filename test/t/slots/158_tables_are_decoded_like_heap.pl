# Logical decoding returns the same changes for tables USING quantadb as for heap tables: rows, replica
# identities, TOASTed values, TRUNCATE, COPY, subtransactions, streamed transactions and prepared transactions.
# Such tables can be published, and a subscriber receives their rows.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $outside = 2;
my $c = QuantaCluster->new(n => 2, conf => "wal_level = logical\nlogical_decoding_work_mem = 64kB\nmax_prepared_transactions = 5\n");
$c->{n} = 1;
$c->create_first(1);
$c->init(1);
$c->create_first($outside);
$c->sql($_, 'CREATE SCHEMA h; CREATE SCHEMA q') for 1, $outside;
$c->sql(1, q{SELECT pg_create_logical_replication_slot('s', 'test_decoding', false, true)});

# The tables to create in one schema per access method.
my $tables = q{
	CREATE TABLE keyed (id int PRIMARY KEY, a int, v text, big text); ALTER TABLE keyed ALTER big SET STORAGE EXTERNAL;
	CREATE TABLE whole (id int, v text, big text); ALTER TABLE whole ALTER big SET STORAGE EXTERNAL; ALTER TABLE whole REPLICA IDENTITY FULL;
	CREATE TABLE none (id int PRIMARY KEY, v text); ALTER TABLE none REPLICA IDENTITY NOTHING;
	CREATE TABLE other (a int NOT NULL, b text NOT NULL, v text); CREATE UNIQUE INDEX other_b ON other (b);
	ALTER TABLE other REPLICA IDENTITY USING INDEX other_b;
	CREATE TABLE parts (id int PRIMARY KEY, v text) PARTITION BY RANGE (id);
	CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (100);
	CREATE TABLE high PARTITION OF parts FOR VALUES FROM (100) TO (200);
	CREATE TABLE wide (id bigint PRIMARY KEY, n numeric, d date, f float8, b bool, c char(5), j jsonb, arr int[], gone int, late int);
	ALTER TABLE wide DROP COLUMN gone};
my @work = (
	[ 'inserts', q{INSERT INTO keyed SELECT g, g % 3, repeat('v', g), CASE WHEN g % 10 = 0 THEN repeat(md5(g::text), 200) END FROM generate_series(1, 30) g;
		INSERT INTO wide VALUES (1, 1.50, '2026-01-02', 0.1, true, 'ab', '{"k": [1, null]}', '{1,2}', NULL); INSERT INTO wide (id) VALUES (2)} ],
	[ 'columns added since', q{ALTER TABLE wide ADD COLUMN more text DEFAULT 'x'; UPDATE wide SET late = 5 WHERE id = 1; INSERT INTO wide (id) VALUES (3)} ],
	[ 'updates', q{UPDATE keyed SET v = 'new' WHERE id < 5; UPDATE keyed SET id = id + 1000 WHERE id IN (6, 10);
		UPDATE keyed SET v = 'same big' WHERE id = 20; UPDATE keyed SET big = repeat('z', 5000) WHERE id = 30; UPDATE keyed SET big = NULL WHERE id = 30} ],
	[ 'deletes', q{DELETE FROM keyed WHERE id IN (7, 20, 1006)} ],
	[ 'REPLICA IDENTITY FULL', q{INSERT INTO whole VALUES (1, 'a', repeat(md5('x'), 200)), (2, NULL, NULL); UPDATE whole SET v = 'b' WHERE id = 1; DELETE FROM whole} ],
	[ 'REPLICA IDENTITY NOTHING', q{INSERT INTO none VALUES (1, 'a'); UPDATE none SET id = 2; DELETE FROM none} ],
	[ 'REPLICA IDENTITY USING INDEX', q{INSERT INTO other VALUES (1, 'k', 'v'); UPDATE other SET v = 'w'; UPDATE other SET b = 'l'; DELETE FROM other} ],
	[ 'subtransactions', q{BEGIN; INSERT INTO keyed VALUES (2001); SAVEPOINT a; INSERT INTO keyed VALUES (2002); ROLLBACK TO a; SAVEPOINT b;
		INSERT INTO keyed VALUES (2003); UPDATE keyed SET a = 1 WHERE id = 2001; RELEASE b; DELETE FROM keyed WHERE id = 2003; COMMIT;
		BEGIN; INSERT INTO keyed VALUES (2004); ROLLBACK} ],
	[ 'ON CONFLICT', q{INSERT INTO keyed VALUES (1, 7), (3001, 7) ON CONFLICT (id) DO UPDATE SET a = excluded.a; INSERT INTO keyed VALUES (1) ON CONFLICT DO NOTHING} ],
	[ 'COPY', "COPY keyed (id, v, big) FROM STDIN;\n" . join('', map { "$_\tcopied\t" . ($_ % 50 ? '\\N' : 'y' x 9000) . "\n" } 4001 .. 4200) . "\\.\n" ],
	[ 'partitions', q{INSERT INTO parts VALUES (1, 'a'), (150, 'b'); UPDATE parts SET id = 101 WHERE id = 1} ],
	[ 'rewrites', q{VACUUM FULL keyed; CLUSTER keyed USING keyed_pkey; ALTER TABLE wide ALTER COLUMN late TYPE bigint; UPDATE wide SET late = 6 WHERE id = 1} ],
	[ 'TRUNCATE', q{TRUNCATE whole, none} ],
	[ 'a large transaction', q{INSERT INTO keyed SELECT g, 0, repeat('large', 20) FROM generate_series(10000, 13000) g; DELETE FROM keyed WHERE id >= 10000} ],
	[ 'a prepared transaction', q{BEGIN; INSERT INTO keyed VALUES (5001); UPDATE keyed SET a = 9 WHERE id = 1; PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'} ]);

# Mask the expected differences: schema, transaction IDs, and the size of streamed blocks.
sub decode
{
	my ($options) = @_;
	my $text = $c->sql(1, "SELECT data FROM pg_logical_slot_peek_changes('s', NULL, NULL$options)");
	$text =~ s/\b[hq]\./s./g;
	return $text;
}
sub changes
{
	my ($schema, $work) = @_;
	$c->sql(1, "SET search_path = $schema;\n$work");
	my $plain = decode(", 'include-xids', '0', 'skip-empty-xacts', '1'");
	my $streamed = join("\n", grep { !/^(?:opening|closing) a streamed block/ } split /\n/,
		decode(", 'include-xids', '0', 'skip-empty-xacts', '1', 'stream-changes', '1'"));
	$c->sql(1, q{SELECT pg_replication_slot_advance('s', pg_current_wal_lsn())});
	return ($plain, $streamed);
}

my %method = (h => 'heap', q => 'quantadb');
$c->sql(1, "SET search_path = $_; SET default_table_access_method = $method{$_}; $tables") for qw(h q);
$c->sql($outside, "SET search_path = $_; $tables") for qw(h q);
is($c->sql(1, q{SELECT amname FROM pg_class c JOIN pg_am a ON a.oid = c.relam WHERE c.oid = 'q.keyed'::regclass}), 'quantadb', 'the twins differ');
$c->sql(1, q{SELECT pg_replication_slot_advance('s', pg_current_wal_lsn())});
for (@work)
{
	my ($name, $work) = @$_;
	my ($heap, $heap_streamed) = changes('h', $work);
	my ($own, $own_streamed) = changes('q', $work);
	like($heap, qr/table s\./, "$name: heap gives out changes");
	is($own, $heap, "$name: the same");
	is($own_streamed, $heap_streamed, "$name: the same with streaming");
}

# A subscriber: first the initial copy, then the changes.
$c->sql(1, q{TRUNCATE h.parts, q.parts, h.none, q.none});
$c->sql(1, 'CREATE PUBLICATION p FOR TABLE q.keyed, q.whole, q.other');
$c->sql($outside, "CREATE SUBSCRIPTION sub CONNECTION '" . $c->conninfo(1, 2) . "' PUBLICATION p WITH (streaming = on)");
my $sum = q{SELECT count(*), md5(string_agg(k::text, ',' ORDER BY id)) FROM q.keyed k};
$c->sql_becomes($outside, $sum, $c->sql(1, $sum), 'a subscriber gets a copy of the table');
$c->sql(1, q{SET search_path = q; INSERT INTO keyed SELECT g, 1, repeat('x', 100) FROM generate_series(20000, 22000) g; UPDATE keyed SET id = -id WHERE id < 30;
	UPDATE keyed SET v = 'unchanged big' WHERE big IS NOT NULL; DELETE FROM keyed WHERE id % 7 = 0});
$c->sql_becomes($outside, $sum, $c->sql(1, $sum), 'and all changes');
done_testing();
