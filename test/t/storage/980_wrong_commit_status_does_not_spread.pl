# A primary with wrong bits in pg_xact sets wrong hint bits, and prunes the wrong rows.  The standbys ignore the hints,
# and keep the pages.  Sound WAL raises no alarm.
use strict;
use warnings;
use QuantaResync;
use QuantaVerify qw(await_members verify findings);
use Test::More;

my $c = QuantaResync->with_tables(
	{ conf => "autovacuum = off\nquantadb.scrub_rate = 0\nwal_compression = on\nmax_prepared_transactions = 2\n" });
my @methods = qw(heap quantadb);

for my $method (@methods)
{
	my $t = "sound_$method";
	$c->sql(1, $_)
	  for "CREATE TABLE $t (x int PRIMARY KEY, y int) USING $method",
	  "INSERT INTO $t SELECT generate_series(1, 300), 0",
	  "BEGIN; UPDATE $t SET y = 1 WHERE x % 7 = 0; PREPARE TRANSACTION 'a'",
	  "BEGIN; DELETE FROM $t WHERE x % 7 = 1; PREPARE TRANSACTION 'b'",
	  "BEGIN; SELECT FROM $t WHERE x % 7 = 2 FOR SHARE; SAVEPOINT s; DELETE FROM $t WHERE x % 7 = 2;
		ROLLBACK TO s; COMMIT",
	  "BEGIN; SELECT FROM $t WHERE x % 7 = 3 FOR SHARE; SAVEPOINT s; UPDATE $t SET y = 2 WHERE x % 7 = 3; COMMIT",
	  "BEGIN; SAVEPOINT s; INSERT INTO $t VALUES (-1, 0); ROLLBACK TO s; INSERT INTO $t VALUES (-2, 0); COMMIT",
	  "BEGIN; SET LOCAL synchronous_commit = off; DELETE FROM $t WHERE x % 7 = 4; COMMIT",
	  "SELECT FROM $t WHERE x % 7 = 5 FOR UPDATE", "INSERT INTO $t VALUES (6, 0), (-3, 0) ON CONFLICT DO NOTHING",
	  'CHECKPOINT', "SELECT count(*) FROM $t", "VACUUM $t", q{COMMIT PREPARED 'a'}, q{ROLLBACK PREPARED 'b'},
	  "SELECT count(*) FROM $t", 'CHECKPOINT', "UPDATE $t SET y = y + 1 WHERE x % 2 = 0", "VACUUM FREEZE $t",
	  "DELETE FROM $t WHERE x % 5 = 0", "VACUUM FULL $t";
}

# Each table has ten rows, and one transaction whose status will be wrong.
my %changes = (
	inserted => [ 'INSERT INTO %s SELECT generate_series(11, 15)', 'COMMIT', 15 ],
	not_inserted => [ 'INSERT INTO %s SELECT generate_series(11, 15)', 'ROLLBACK', 10 ],
	deleted => [ 'DELETE FROM %s WHERE x > 5', 'COMMIT', 5 ],
	not_deleted => [ 'DELETE FROM %s WHERE x > 5', 'ROLLBACK', 10 ]);
my (%rows, @xids);
for my $name (sort keys %changes)
{
	my ($change, $end, $count) = @{ $changes{$name} };
	my @tables = map { ("read_${name}_$_", "vacuumed_${name}_$_") } @methods;
	push @tables, "pruned_${name}_heap" if $name =~ /^(inserted|not_deleted)$/;
	$c->sql(1, join '', map { "CREATE TABLE $_ USING " . s/.*_//r . ' AS SELECT generate_series(1, 10) x;' } @tables);

	# Only the first hint on a page is logged at once.
	$c->sql(1, 'VACUUM FREEZE ' . join ', ', @tables);
	my $changed = join '', map { sprintf "$change;", $_ } @tables;
	push @xids, $c->sql(1, "BEGIN; $changed SELECT pg_current_xact_id(); $end") =~ /^(\d+)$/m;
	$rows{$_} = $count for @tables;
}

# Each report of damage causes a NOTIFY, which commits asynchronously.  Until that commit is flushed, its group of 32
# transactions gets no commit hints.  So later transactions must not be in a group with those above.
$c->sql(1, 'SELECT pg_current_xact_id()') for 1 .. 32;

my @read = sort grep { /^read/ } keys %rows;
my @vacuumed = sort grep { /^vacuumed/ } keys %rows;

my @pruned = sort grep { /^pruned/ } keys %rows;

sub counts { my ($i) = @_; return $c->sql($i, 'SELECT ' . join ', ', map { "(SELECT count(x) FROM $_)" } @read) }

sub flip_on_n2
{
	$c->stop(2);
	$c->flip_commit(2, $_) for @xids;
	$c->start(2);
	return await_members($c);
}

$c->checkpoint(1);
unlike(join('', map { $c->log_of($_) } $c->all), qr/damage found/, 'sound WAL raises no alarm');
flip_on_n2();
$c->promote(2);
await_members($c);
$c->sql(2, join '', map { "SELECT count(*) FROM $_;" } @vacuumed, @pruned);

# The hints have logged images of these pages, so the records of VACUUM only name the rows.
$c->sql(2, 'VACUUM ' . join ', ', @pruned);
$c->checkpoint(2);

my $right = join '|', @rows{@read};
isnt(counts(2), $right, 'the primary returns wrong rows');
$c->sql(2, 'CREATE TABLE later ()');
$c->wait_replayed(3, 2);
is(counts(3), $right, 'the images of its hints change no row of a standby');
like($c->log_of(3), qr/damage found: the primary and this node disagree on whether transaction $_ /,
	"the standby reports transaction $_")
  for @xids;

$c->sql(2, $_) for 'CHECKPOINT', join '', map { "INSERT INTO $_ VALUES (NULL);" } @read;
$c->wait_replayed(3, 2);
is(counts(3), $right, 'nor do the images of insertions');
$c->kill_all(3);
$c->start(3);
await_members($c);
$c->wait_replayed(3, 2);
is(counts(3), $right, 'nor does replay after a crash');

# These pages have their hints already, so the records of VACUUM have images.  n3 has not cached the pages.
$c->sql(2, 'VACUUM FREEZE ' . join ', ', @vacuumed);
$c->sql(2, 'DROP TABLE later');
$c->wait_replayed(3, 2);
for my $table (@vacuumed, @pruned)
{
	my $file = $c->sql(3, "SELECT pg_relation_filenode('$table')");
	ok(scalar(() = glob $c->file(3, "quantadb/damaged/pruned-*-$file-main-0.*")), "the page of $table is kept");
}

$c->checkpoint(2);
flip_on_n2();
is_deeply([ findings(verify($c, 1)) =~ /public\.(read\w+)/g ], \@read, 'verify finds hints that contradict pg_xact');
done_testing();
