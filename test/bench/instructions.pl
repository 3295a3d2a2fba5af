# Counts the instructions that one backend executes for quantadb tables and for heap tables, with
# callgrind.  Unlike times, the counts do not depend on the machine's load.
use strict;
use warnings;
use File::Path qw(remove_tree);
use IPC::Run;
use QuantaCluster;
use Test::More;

plan skip_all => 'valgrind is not installed' unless -x '/usr/bin/valgrind';

sub often { my ($sql) = @_; return (3000, "DO 'BEGIN FOR i IN 1..3000 LOOP $sql; COMMIT; END LOOP; END'") }
my $c = QuantaCluster->new(n => 1, conf => "shared_buffers = 128MB\nwork_mem = 64MB\njit = off\nfsync = off
autovacuum = off\nmax_prepared_transactions = 1\n");
my @cases = (
	[ 'COPY, a row', 40000, "COPY plain FROM '$c->{dir}/rows'" ],
	[ 'insertion of one row', often('INSERT INTO history VALUES (i, i, i, now())') ],
	[ 'update by key', often('UPDATE keyed SET balance = balance + 1 WHERE id = i * 7919 % 40000 + 1') ],
	[ 'update of one of ten rows', often('UPDATE few SET balance = balance + 1 WHERE id = i % 10 + 1') ],

	# A prepared transaction stands in for the long reader, because this server has only one session.
	[ 'update of a narrow row in a subtransaction, old snapshot', 3000,
		"BEGIN; SELECT pg_current_xact_id(); PREPARE TRANSACTION 'old'\n" . (often('BEGIN UPDATE narrow ' .
		'SET balance = balance + 1 WHERE id = i * 7919 % 4000 + 1; EXCEPTION WHEN OTHERS THEN RAISE; END'))[1] ],
	[ 'index lookup', often('PERFORM balance FROM keyed WHERE id = i * 7919 % 40000 + 1') ],
	[ 'aggregate, a row', 40000, 'SELECT branch, sum(balance), max(id), count(filler) FROM plain GROUP BY 1' ],
	[ 'count(*), a row', 40000, 'SELECT count(*) FROM plain' ],
	[ 'sort, a row', 40000, 'SELECT * FROM plain ORDER BY balance, id DESC OFFSET 40000' ],
	[ 'update of every second row of full pages, a row', 20000, 'UPDATE plain SET balance = 1 WHERE id % 2 = 0' ],
	[ 'first scan after that, with its prune, a row', 40000, 'SELECT sum(balance) FROM updated' ],
	[ 'VACUUM instead, a row', 40000, 'VACUUM updated' ]);

$c->create_first(1, no_checksums => 1);
$c->sql(1, "CREATE EXTENSION quantadb; CREATE SCHEMA heap; CREATE SCHEMA quantadb");
$c->sql(1, "SET search_path = $_; SET default_table_access_method = $_;
	CREATE TABLE plain AS SELECT id, 1 branch, 0 balance, ''::char(84) filler FROM generate_series(1, 40000) id;
	CREATE TABLE keyed AS TABLE plain; ALTER TABLE keyed ADD PRIMARY KEY (id);
	CREATE TABLE updated AS TABLE plain; CREATE TABLE few AS SELECT id, balance FROM plain WHERE id <= 10;
	CREATE TABLE narrow AS SELECT id, balance FROM plain WHERE id <= 4000; ALTER TABLE narrow ADD PRIMARY KEY (id);
	CREATE TABLE history (a int, b int, c int, at timestamp); COPY plain TO '$c->{dir}/rows';
	VACUUM ANALYZE plain, keyed, updated, few, narrow;
	UPDATE updated SET balance = 1 WHERE id % 2 = 0") for qw(heap quantadb);
$c->stop(1);

sub instructions
{
	my ($schema, $sql) = @_;
	my $copy = "$c->{dir}/copy";
	QuantaCluster::run_ok('cp', '-a', $c->node(1)->{data}, $copy);
	IPC::Run::run([ qw(valgrind --tool=callgrind --toggle-collect=PortalRun), "--callgrind-out-file=$copy/out",
		"$ENV{PG_BINDIR}/postgres", '--single', '-D', $copy, '-c', "search_path=$schema", 'postgres' ], '<', \"$sql\n", '>&', \my $said);
	remove_tree($copy);
	unlike($said, qr/ERROR|FATAL/, "it runs on $schema");
	return ($said =~ /Collected : ([1-9]\d*)/)[0] // die "nothing was counted: $said";
}

for my $case (@cases)
{
	my ($name, $n, $sql) = @$case;
	my ($heap, $ours) = map { instructions($_, $sql) / $n } qw(heap quantadb);
	printf "%s: heap %d, quantadb %d, ratio %.2f\n", $name, $heap, $ours, $ours / $heap;
}
done_testing();
