# The new version of a locked row inherits the lock, and so needs two transaction entries on its page.  The update must
# end however few entries the page of the last insertion has left.
use strict;
use warnings;
use QuantaTable;
use Test::More;

my $t = QuantaTable->server();
my ($writer, $locker, $report) = map { $t->connect_to(1) } 1 .. 3;

# The old snapshot keeps all entries in use.
$report->do('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
$writer->do(q{SET statement_timeout = '20s'});

# Page 0 is full.  Page 1 has one entry for each insertion and each lock, of at most 254.
sub upsert
{
	my ($table, $am, $entries_left) = @_;
	$writer->do("CREATE TABLE $table (id int PRIMARY KEY, n int) USING $am");
	$writer->do("INSERT INTO $table SELECT g, 0 FROM generate_series(1, 291) g");
	$writer->do("INSERT INTO $table VALUES ($_, 0)") for 1001 .. 1130;
	$locker->do("SELECT FROM $table WHERE id = $_ FOR UPDATE") for 1001 .. 1130;

	# The last locks have overflowed.  A lock of several rows frees all their entries but one.
	$locker->do("SELECT FROM $table WHERE id <= 1001 + $entries_left AND id >= 1001 FOR UPDATE");
	return eval {
		$writer->do("INSERT INTO $table AS c VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = c.n + 1");
		QuantaTable::value($writer, "SELECT string_agg(id || ':' || n, ' ' ORDER BY id) FROM $table");
	} // $@;
}

my $expected = upsert('plain', 'heap', 1);
for my $left (0 .. 3)
{
	is(upsert("left_$left", $QuantaTable::am, $left), $expected, "an upsert ends with $left free entries");
	is(QuantaTable::problems($writer, "left_$left"), '', 'the table is sound');
}

$_->disconnect for $writer, $locker, $report;
done_testing();
