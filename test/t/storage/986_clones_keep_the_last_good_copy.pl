# A clone keeps what its source lacks or contradicts, and stops if that does not fit.  An ordinary clone keeps nothing.
use strict;
use warnings;
use File::Find qw(find);
use QuantaResync;
use Test::More;

my $c = QuantaResync->with_tables({
		initdb => [],
		conf => "autovacuum = off\nquantadb.scrub_rate = 0\n"
		  . "wal_keep_size = 16MB\nquantadb.wal_retention_limit = 64MB\n",
		env => sub { 'LD_PRELOAD=' . $_[0]->preload_library('full_stage') } }, qw(t dropped));

# Removes the kept files of n3, and returns their contents by name.
sub take_kept
{
	my %kept;
	for my $directory (glob $c->file(3, 'quantadb/damaged/clone-*'))
	{
		find(sub { $kept{ substr $File::Find::name, length($directory) + 1 } = QuantaCluster::slurp($_) if -f },
			$directory);
		QuantaCluster::run_ok(qw(rm -r), $directory);
	}
	return \%kept;
}

sub await_clone
{
	$c->await_log(3, qr/applying \d+ steps.*Stream connected/s);
	$c->wait_for(sub { !-e $c->file(3, 'quantadb/stage') }, 30, 'the stage is cleared');
	$c->wait_complete;
	return;
}

sub page_of { my ($i, $block) = @_; return substr QuantaCluster::slurp($c->file($i, 't')), $block * 8192, 8192 }

# The other members lose the same write and the same commit, while n3 is absent and ordinary work continues.
my $old = page_of(1, 0);
$c->sql(1, 'DELETE FROM t WHERE x = 1');
my $xid = $c->settled_commit(1);
$c->sql(1, 'CREATE TABLE hinted AS SELECT generate_series(1, 1000); CREATE INDEX ON hinted (generate_series)');
$c->sql(1, 'CREATE UNLOGGED TABLE unlogged AS SELECT 1');
$c->sql(1, 'SELECT count(*) FROM hinted');
$c->checkpoint(1);
my $good = page_of(3, 0);
$c->stop(3);
$c->sql(1, $_) for 'DROP TABLE dropped', 'DELETE FROM t WHERE x > 200', 'VACUUM t', 'VACUUM FULL pg_class';
$c->outrun(1, 3);
my $current = page_of(1, 0);
$c->overwrite($_, 't', 0, $old) for 1, 2;
$c->flip_commit($_, $xid) for 1, 2;
$c->forget_log(3);
$c->start(3);
await_clone();
my $kept = take_kept();
is(join(' ', sort keys %$kept), "$c->{path}{t}.from-0 pg_xact/0000", 'only what WAL does not explain is kept');
ok($kept->{"$c->{path}{t}.from-0"} eq $good, 'with the contents that n3 had');
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_journal WHERE reason LIKE '%kept in quantadb/damaged/clone-%'},
	1, 'the journal says where');

# Now only n3 has that write, and a file.
$c->flip_commit($_, $xid) for $c->all;
$c->checkpoint(1);
$c->overwrite(3, 't', 0, $current);
QuantaCluster::run_ok(qw(cp -p), $c->file(3, 't'), $c->file(3, 'base/5/999999'));
QuantaCluster::append_file($c->file(3, 'full_stage'), '');
$c->reclone(3);
like($c->clone_fails(3), qr/not enough disk space to keep.*discard_old_data.signal/,
	'a clone stops if that does not fit');
$c->wait_for(sub { !-e $c->file(3, 'quantadb/stage') }, 30, 'the stage is cleared');
$c->wait_complete;
ok(page_of(3, 0) eq $current, 'n3 still has its page');
QuantaCluster::append_file($c->file(3, 'discard_old_data.signal'), '');
$c->reclone(3);
await_clone();
is(join(' ', keys %{ take_kept() }), 'base/5/999999', 'with consent, it keeps only what needs no space');
ok(!-e $c->file(3, 'discard_old_data.signal'), 'the consent holds for one clone');

# The source lists these files, but they are short or gone when n3 asks for them.
my @tables = map { "brief_$_" } 1 .. 3;
$c->sql(1, "CREATE TABLE $_ AS TABLE hinted; INSERT INTO $_ SELECT generate_series(1, 9000)") for @tables;
$c->checkpoint(1);
$c->limit_clones(64, 1, 2);
$c->reclone(3);
$c->wait_for(sub { grep { -f && (stat _)[3] == 1 } glob $c->file(3, 'quantadb/stage/new/{global,base/*}/[0-9]*') },
	60, 'n3 has fetched a file');
$c->sql(1, $_) for 'DROP TABLE brief_1, hinted', 'TRUNCATE brief_2', 'DELETE FROM brief_3', 'VACUUM brief_3';
$c->wait_replayed(2, 1);
$c->limit_clones(0, 1, 2);
is($c->clone_fails(3), 'it did not', 'what is dropped during a requested clone does not stop it') or die 'no clone';
await_clone();
is(join(' ', sort keys %{ take_kept() }), '', 'and is not kept');
done_testing();
