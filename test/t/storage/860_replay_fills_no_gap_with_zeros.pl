# Replay creates the files that it misses, with zeros before the pages that it restores.  A member answers no query
# from such a file if a tablespace is not mounted, or if it crashed before it had measured its relations.
use strict;
use warnings;
use File::Copy qw(cp);
use QuantaCluster;
use QuantaPages qw(page_cluster make_table settle await_lengths file_of count_logged);
use Test::More;

my $c = page_cluster();
my $space = "$c->{dir}/space";
my $data = $c->node(3)->{data};
QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, 'mkdir', $space);
$c->sql(1, "CREATE TABLESPACE space LOCATION '$space'");
make_table($c, 'far', 'TABLESPACE space');
make_table($c, $_) for qw(near gone cut);

sub launch { return $c->pg_ctl(3, '-W', '-l', $c->node(3)->{log}, 'start') || die 'could not start n3' }

sub first_answer
{
	my ($table) = @_;
	my $out;
	$c->wait_for(sub { (undef, $out) = $c->sql_try(3, "SELECT sum(v) FROM $table"); $out ne '' }, 60, 'n3 answers');
	return $out;
}

# Recovery will restore the last page of the table.
sub crash_after_insert
{
	my ($table, $key) = @_;
	$c->sql(1, "INSERT INTO $table VALUES ($key, 0)");
	$c->wait_replayed(3, 1);
	$c->kill_all(3);
	return;
}

sub measure { settle($c); return await_lengths($c, 3) }

# These undo a measurement, as if n3 had crashed before it.
sub save_lengths { return cp("$data/quantadb/lengths", "$c->{dir}/lengths") || die "copy: $!" }
sub restore_lengths { return cp("$c->{dir}/lengths", "$data/quantadb/lengths") || die "copy: $!" }

# ---- a tablespace that is not mounted ----

measure();
my ($link) = glob("$data/pg_tblspc/*");
my ($version) = glob(readlink($link) . '/PG_*');
crash_after_insert('far', -1);
rename($version, "$c->{dir}/unmounted") or die "rename: $!";
ok(!$c->pg_ctl(3, '-w', '-l', $c->node(3)->{log}, 'start'), 'a member does not start without a tablespace');
is(count_logged($c, 3, qr/FATAL: .*directory "pg_tblspc\S+" of tablespace \d+ does not exist/), 1, 'it says why');
ok(!-e $version, 'and writes nothing below the mount point');
rename("$c->{dir}/unmounted", $version) or die "rename: $!";
$c->start(3);
is(first_answer('far'), 2000, 'it has its rows when the tablespace is back');
$c->wait_complete;
is(count_logged($c, 3, qr/damage found/), 0, 'without a repair');

# ---- old lengths ----

my $file = file_of($c, 3, 'near');
my $size = -s $file;
measure();
save_lengths();
$c->sql(1, 'INSERT INTO near SELECT generate_series(2001, 4000), 1');
measure();
crash_after_insert('near', -1);
restore_lengths();
truncate($file, $size) or die "truncate: $!";
launch();
is(first_answer('near'), 4000, 'a member notices the loss of rows that are newer than its lengths');
$c->wait_complete;

# ---- a tablespace whose disk has been replaced ----

measure();
crash_after_insert('far', -2);
QuantaCluster::run_ok('rm', '-r', glob("$link/PG_*/*"));
launch();
is(first_answer('far'), 2000, 'an empty tablespace is filled again');
$c->wait_complete;

measure();
crash_after_insert('far', -3);
unlink $link or die "unlink: $!";
launch();
is(first_answer('far'), 2000, 'and so is one whose link is lost');
$c->wait_complete;

# ---- no false alarm, even if no other member can be asked ----

# The link outlasts a crash in the middle of DROP TABLESPACE.
measure();
save_lengths();
$c->sql(1, $_) for 'DROP TABLE far, gone', 'DELETE FROM cut WHERE k > 9', 'VACUUM cut',
  'BEGIN; CREATE TABLE undone AS TABLE near; ROLLBACK';
measure();
$c->sql(1, 'DROP TABLESPACE space');
crash_after_insert('near', -2);
$c->kill_all($_) for 1, 2;
restore_lengths();
symlink($space, $link) or die "symlink: $!";
$c->start(3);
is($c->sql(3, 'SELECT sum(v) FROM cut'), 9, 'WAL explains what was dropped or truncated');

done_testing();
