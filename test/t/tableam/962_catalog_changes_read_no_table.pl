# The check for swapped files reads a table only if the table has a new file and the database uses the access method.
# Other changes of pg_class must work as on any server, also if the table cannot be read.
use strict;
use warnings;
use QuantaTable;
use Test::More;

my $t = QuantaTable->server();
my ($admin, $app) = map { $t->connect_to(1) } 1 .. 2;
$_->do('SET default_table_access_method = heap') for $admin, $app;
$admin->do('CREATE ROLE app; CREATE ROLE heir; CREATE TABLE plain AS SELECT 1 AS x');
$app->do('SET ROLE app; CREATE TEMP TABLE scratch AS SELECT 1 AS x');

sub error_of
{
	my ($sql) = @_;
	my $error = eval { $admin->do("BEGIN; $sql; COMMIT"); '' } // $@;
	$admin->do('ROLLBACK') if $error;
	return $error;
}

# The buffer accesses to a table.  They are counted only after a query has opened it.
sub accesses
{
	my ($table, $sql) = @_;
	my @counts;
	for ('SELECT', $sql)
	{
		$admin->do("BEGIN; $_; SELECT FROM $table WHERE false; COMMIT");
		$admin->do('SELECT pg_stat_force_next_flush()');
		push @counts, QuantaTable::value($admin, "SELECT pg_stat_get_blocks_fetched('$table'::regclass)");
	}
	return $counts[1] - $counts[0];
}

sub swap
{
	my ($one, $two) = @_;
	return "UPDATE pg_class c SET relfilenode = o.relfilenode FROM pg_class o
		WHERE (c.relname, o.relname) IN (('$one', '$two'), ('$two', '$one'))";
}

$admin->do('CREATE TABLE twin AS SELECT 2 AS x');
is(error_of('REASSIGN OWNED BY app TO heir'), '', 'a temporary table of another session is reassigned');
is(accesses('plain', swap('plain', 'twin')), 0, 'without tables of the access method, not even a new file is read');

$admin->do("CREATE TABLE ours USING $QuantaTable::am AS SELECT 3 AS x");
is(error_of('REASSIGN OWNED BY heir TO app'), '', 'the temporary table is also reassigned beside such a table');
is(QuantaTable::value($app, 'TABLE scratch'), 1, 'and its session can read it');
is(accesses($_, "GRANT SELECT ON $_ TO app; ALTER TABLE $_ OWNER TO heir"), 0, "$_ is not read while it keeps its file")
  for qw(plain ours);

my $mismatch = qr/does not match the table's access method/;
like(error_of(swap('plain', 'ours') . '; DROP TABLE ours'), $mismatch, 'a swap with the last such table is refused');
like(error_of(q{UPDATE pg_class SET relam = 2 WHERE relname = 'ours'}), $mismatch, 'so is another method for a file');
like(error_of('GRANT SELECT ON plain, ours TO PUBLIC; ' . swap('plain', 'ours')),
	$mismatch, 'and a swap after another change');
my $caught = q{DO 'BEGIN EXECUTE ''SELECT''; EXCEPTION WHEN feature_not_supported THEN NULL; END'};
like(error_of(swap('plain', 'ours') . "; $caught; $caught"), $mismatch, 'and one whose errors have been caught');

$_->disconnect for $admin, $app;
done_testing();
