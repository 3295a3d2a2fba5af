# Beside an old snapshot, and on their way from a load to being frozen, quantadb tables take no more pages, buffer
# accesses and WAL than heap tables.  test/bench/tableam.pl measures the same at larger sizes.
use strict;
use warnings;
use QuantaTable;
use Test::More;

my $t = QuantaTable->server(conf => "checkpoint_timeout = 1h\nenable_seqscan = off\nenable_bitmapscan = off\n");
my ($p, $reader) = map { $t->connect_to } 1 .. 2;
my @ams = qw(heap quantadb);
sub value { my ($sql) = @_; return QuantaTable::value($p, $sql) }
sub pages { my ($table) = @_; return value("SELECT pg_relation_size('$table') / 8192") }

sub create
{
	my ($table, $am, $rows) = @_;
	$p->do("CREATE TABLE $table (id int PRIMARY KEY, n int, filler char(88)) USING $am");
	$p->do("INSERT INTO $table SELECT generate_series(1, $rows), 0, ''");
	$p->do("VACUUM ANALYZE $table");
	return;
}

sub transactions
{
	my ($dbh, $from, $to, $sql) = @_;
	return $dbh->do("DO \$\$ BEGIN FOR i IN $from..$to LOOP $sql; END LOOP; END \$\$");
}

# ---- reading and freezing ----
$p->do('CREATE EXTENSION pg_visibility; CREATE EXTENSION pg_walinspect; CREATE TABLE tick () USING heap');
$p->do('CREATE TABLE events USING quantadb AS SELECT generate_series(1, 2000) id');

# The number of WAL records for the table's pages that a statement writes after a checkpoint.
sub records_of
{
	my ($sql) = @_;
	$p->do('CHECKPOINT');
	my $from = value('SELECT pg_current_wal_insert_lsn()');
	$p->do($_) for $sql, 'INSERT INTO tick DEFAULT VALUES';
	return value("SELECT count(*) FROM pg_get_wal_records_info('$from', pg_current_wal_flush_lsn())
		WHERE block_ref LIKE '%/' || pg_relation_filenode('events') || ' fork main %'");
}
is(records_of('SELECT sum(id) FROM events'), 0, 'the first read writes no WAL');
cmp_ok(records_of('VACUUM events'), '>', 0, 'VACUUM does');
is(value(q{SELECT all_frozen FROM pg_visibility_map_summary('events')}), pages('events'), 'and freezes every page');
is(records_of('VACUUM FREEZE events'), 0, 'which leaves nothing to a later one');

# ---- an old snapshot ----
for my $am (@ams) { create("${_}_$am", $am, 77 * 12) for qw(queue one other) }
create($_, 'quantadb', 77 * 12) for qw(referenced bulk);
$reader->do('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');

my %accesses;
for my $am (@ams)
{
	my $next = "SELECT id FROM queue_$am WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
	$p->do("CREATE INDEX ON queue_$am (id) WHERE n = 0");
	transactions($p, 1, 300, "UPDATE queue_$am SET n = 1 WHERE id = ($next); COMMIT");
	($accesses{$am}) = value("EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) $next") =~ /"Shared Hit Blocks": (\d+)/;
}
cmp_ok($accesses{quantadb}, '<=', 2 * $accesses{heap}, 'a queue does not pin a page for each job that is done');

transactions($p, 1, 300, 'PERFORM FROM referenced WHERE id = i * 101 % 924 + 1 FOR KEY SHARE; COMMIT');
is(pages('referenced'), 12, 'locks that have ended make way for new ones');

# Several sessions alternate between two tables.  Every seventh update is rolled back.
for my $session (0 .. 5)
{
	my $dbh = $t->connect_to;
	my $updates = join '', map { "UPDATE $_ SET n = n + i WHERE id = i * 101 % 924 + 1;" }
	  map { ("one_$_", "other_$_") } @ams;
	transactions($dbh, 100 * $session + 1, 100 * $session + 100,
		"$updates IF i % 7 = 0 THEN ROLLBACK; ELSE COMMIT; END IF");
	$dbh->disconnect;
}
cmp_ok(pages("${_}_quantadb"), '<=', pages("${_}_heap"), "$_: sessions share overflow pages") for qw(one other);

# Some pages outgrow their share of an overflow page, and move to another one.
transactions($p, 1, 924, "UPDATE one_$_ SET n = n + 1 WHERE id = i * 101 % 924 + 1; COMMIT") for @ams;
for my $case ([ $p, 'a new' ], [ $p, 'the next' ], [ $reader, 'the old' ])
{
	my ($dbh, $which) = @$case;
	for my $table (qw(one other))
	{
		is_deeply(map({ $dbh->selectall_arrayref("SELECT id, n FROM ${table}_$_ ORDER BY id") } reverse @ams),
			"$table: $which snapshot sees what it sees in heap");
	}
}
$p->do('UPDATE bulk SET n = 1 WHERE id % 7 = 0');
cmp_ok(pages('bulk'), '<=', 12 + 2 + 1, 'the entries of one command fill an overflow page densely');
$reader->do('COMMIT');

# ---- afterwards, an update finds space on a page that has overflow entries ----
my $page = q{SELECT (ctid::text::point)[0] FROM bulk WHERE id = 1};
$p->do('UPDATE bulk SET n = 2 WHERE id = 1');
is(value($page), 0, 'the new version stays on its page');
is(QuantaTable::problems($p, $_), '', "$_ is sound") for qw(queue_quantadb one_quantadb other_quantadb referenced bulk);

$_->disconnect for $p, $reader;
done_testing();
