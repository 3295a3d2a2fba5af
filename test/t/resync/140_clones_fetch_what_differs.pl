# A node that has most of the data keeps its files and fetches the pages that differ.  It ends up with the
# cluster's data even if it is killed at any point, or if something modifies those files meanwhile.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\n");
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
# After this promotion, each clone stages a history file once it has compared the data files.
$c->sql(2, 'SELECT quantadb_promote()');
$c->wait_complete;
my $history = substr($c->sql(2, 'SELECT pg_walfile_name(pg_current_wal_lsn())'), 0, 8) . '.history';
my ($data, $log) = @{ $c->node(3) }{qw(data log)};
mkdir "$c->{dir}/space";
$c->sql(2, "CREATE EXTENSION amcheck; CREATE TABLESPACE space LOCATION '$c->{dir}/space'");
$c->sql(2, "CREATE TABLE $_ AS SELECT x, repeat('a', 1000) pad FROM generate_series(1, 3000) x")
  for 'still', 'grows', 'shrinks', 'goes', 'far TABLESPACE space', 'dense USING quantadb';
$c->sql(2, 'CREATE INDEX ON grows (x); VACUUM FREEZE; CHECKPOINT');
my %file = map { $_ => "$data/" . $c->sql(2, "SELECT pg_relation_filepath('$_')") } qw(still grows shrinks goes far dense);

sub inodes { return join(' ', map { (stat $file{$_})[1] } qw(still grows shrinks far dense)) }

# Modify a page without changing its LSN.
sub scribble
{
	open(my $f, '+<', $file{still}) or die "$file{still}: $!";
	sysseek($f, 5 * 8192 - 100, 0) and syswrite($f, 'b') and close($f) or die "$file{still}: $!";
	return;
}

sub stay_away
{
	my ($sql) = @_;
	$c->sql(2, 'CHECKPOINT');
	$c->wait_replayed(3, 2);
	$c->stop(3);
	truncate($log, 0);
	$c->sql(2, "UPDATE $_ SET pad = md5(pad) WHERE x = 7") for qw(grows far dense);
	$c->sql(2, $sql) if $sql;
	return $c->remove_old_wal(2, 1);
}

sub comes_back
{
	my ($how) = @_;
	$c->wait_for(sub { QuantaCluster::slurp($log) =~ /applying \d+ steps.*Stream connected/s }, 60, 'n3 is cloned');
	$c->wait_complete;
	$c->wait_replayed(3, 2);
	is($c->fingerprint(3), $c->fingerprint(2), "$how: n3 has the primary's tables");
	$c->wait_for(sub { !-e "$data/quantadb/stage" }, 30, 'the stage is cleared');
	return QuantaCluster::slurp($log);
}

sub stop_after_rename_of
{
	my ($name) = @_;
	stay_away();
	$c->arm_killer;
	$c->start_with_killer(3, 'rename', $name, stop => 1);
	return $c->wait_for(sub { grep { QuantaCluster::slurp("/proc/$_/stat") =~ /\) T/ } QuantaCluster::children_of($c->postmaster(3)) },
		60, 'the clone stands still');
}

stay_away(q{INSERT INTO grows SELECT * FROM grows LIMIT 70; DELETE FROM shrinks WHERE x > 2000; VACUUM shrinks;
	DROP TABLE goes; CREATE TABLE made AS TABLE still});
my $inodes = inodes();
scribble();
$c->start(3);
my ($megabytes, $pages) = comes_back('away for long') =~ /reuses (\d+) MB of existing files, in which (\d+) pages/;
cmp_ok($pages, '<', $megabytes * 128 / 10, "only $pages pages of $megabytes MB were fetched");
is(inodes(), $inodes, 'into the files that were there');
is(-s $file{shrinks}, $c->sql(2, q{SELECT pg_relation_size('shrinks')}), 'a file that has shrunk is cut');
ok(!-s $file{goes}, 'a dropped one is gone');
is($c->amcheck(3), '', 'amcheck has nothing to say');

stop_after_rename_of('journal');
$c->kill_all(3);
my @patches = glob("$data/quantadb/stage/patches/*");
# Each step has three stop points.  Each file has one step that checks it, and later one or two that patch it.
QuantaCluster::append_file("$data/node.conf", 'quantadb.debug_apply_stop = ' . 3 * int(1.5 * @patches) . "\n");
$c->pg_ctl(3, '-W', '-l', $log, 'start');
$c->wait_for(sub { QuantaCluster::slurp($log) =~ /applying/ && !$c->postmaster(3) }, 60, 'n3 dies among the patches');
like(QuantaCluster::slurp($log), qr/stopped before the clone could be applied/, 'a boot drops a plan whose files nobody has looked at');
$c->write_settings(3);
chmod 0, "$data/quantadb/stage/progress";
ok(!$c->starts(3), 'it does not start where it cannot read how far it came');
chmod 0600, "$data/quantadb/stage/progress";
$c->start(3);
comes_back('killed before and among the patches');
is(inodes(), $inodes, 'still in the same files');

stop_after_rename_of($history);
scribble();
$c->thaw(3);
like(comes_back('a write after the comparison'), qr/was modified during the clone, comparing a copy/, 'that file was compared again');

stop_after_rename_of('journal');
scribble();
$c->thaw(3);
like(comes_back('a write after the plan'), qr/discarding the staged clone.*\n.*was modified after/, 'that plan was not applied');
unlike(QuantaCluster::slurp($log), qr/discarding the staged clone.*Clone reuses/s, 'and the next one borrows nothing');

# A restored backup that has run as an independent server.
$c->stop(3);
$c->sql(2, q{SELECT quantadb_remove('n3')});
QuantaCluster::run_ok('mv', $data, "$data.old");
QuantaCluster::run_ok('cp', '-a', "$data.old", $data);
truncate($log, 0);
$c->start(3);
$c->sql(3, q{SELECT pg_promote(wait_seconds => 120); UPDATE still SET pad = 'its own' WHERE x % 500 = 0});
$c->join_fresh(3, 2);
like(comes_back('a restored backup'), qr/Clone reuses/, 'it has kept its files too');
$c->stop(3);
like(QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_checksums", '-D', $data), qr/Bad checksums: +0/, 'all checksums are right');
done_testing();
