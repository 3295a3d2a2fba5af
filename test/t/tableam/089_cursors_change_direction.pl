# Scans read pages ahead.  A cursor that moves forward and backward at random returns the same rows as it does
# from a sort, over a whole table and over a range.  So do parallel scans and rescans.  VACUUM also reads
# ahead.
use strict;
use warnings;
use QuantaTable;
use Test::More;

my $p = QuantaTable->server()->connect_to(1);
$p->do("CREATE TABLE t USING $QuantaTable::am AS SELECT x, repeat('a', 1500) pad FROM generate_series(1, 600) x");
$p->do('DELETE FROM t WHERE x BETWEEN 100 AND 130; CREATE INDEX ON t (x); ANALYZE t');
my $range = q{ctid > '(10,2)' AND ctid < '(60,3)'};

sub column { my ($sql) = @_; return join(' ', @{ $p->selectcol_arrayref($sql) }) }

srand(1);
my @moves = map { (qw(FORWARD BACKWARD))[ rand 2 ] . ' ' . int(rand(rand(300))) } 1 .. 200;
for my $where ('true', $range)
{
	$p->begin_work;
	$p->do("DECLARE scanned SCROLL CURSOR FOR SELECT x FROM t WHERE $where");
	$p->do("DECLARE sorted SCROLL CURSOR FOR SELECT x FROM t WHERE $where ORDER BY ctid");
	is_deeply([ map { column("FETCH $_ FROM scanned") } @moves ], [ map { column("FETCH $_ FROM sorted") } @moves ], "to and fro where $where");
	$p->commit;
}

$p->do('SET enable_indexscan = off; SET enable_indexonlyscan = off');
for my $seqscan (qw(off on))
{
	$p->do("SET enable_seqscan = $seqscan; SET enable_bitmapscan = " . ($seqscan eq 'on' ? 'off' : 'on'));
	is(column('SELECT (SELECT x FROM t WHERE x > i OFFSET 20 LIMIT 1) FROM unnest(ARRAY[400, 0, 200]) i'), '421 21 221',
		"a scan that is left early begins again, enable_seqscan = $seqscan");
}

my $sum = column("SELECT sum(x) FROM t WHERE $range");
$p->do("SET $_ = 0") for qw(parallel_setup_cost parallel_tuple_cost min_parallel_table_scan_size);
is(column("SELECT sum(x) FROM t WHERE $range"), $sum, 'a range in parallel');
is(column('SELECT count(*) FROM t'), 569, 'all of it in parallel');

# More dead rows than VACUUM can remember at once.
my $memory = QuantaCluster::server_version() >= 17 ? '64kB' : '1MB';
$p->do("SET maintenance_work_mem = '$memory'; SET client_min_messages = notice; CREATE TABLE many (x int); CREATE INDEX ON many (x); CREATE INDEX ON many ((-x))");
for my $workers (0, 1)
{
	$p->do('TRUNCATE many; INSERT INTO many SELECT generate_series(1, 250000); DELETE FROM many WHERE x % 10 <> 0');
	my $said = '';
	local $p->{PrintWarn} = 1;
	local $SIG{__WARN__} = sub { $said .= shift };
	$p->do("VACUUM (VERBOSE, PARALLEL $workers) many");
	cmp_ok(($said =~ /index scans: (\d+)/)[0], '>', 1, "VACUUM with $workers workers takes several rounds");
	is(column(q{SELECT relpages - relallvisible FROM pg_class WHERE relname = 'many'}), 0, 'and leaves no page out');
}
$p->disconnect;
done_testing();
