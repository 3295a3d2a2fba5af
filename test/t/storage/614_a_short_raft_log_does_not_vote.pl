# A voter whose Raft log has lost an election does not help a voter that missed it (I31).  It gets the log back
# from the others, also if its whole Raft directory is gone, or its disk was reverted to an earlier boot.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaCluster;
use QuantaFiles;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my $log = $c->node(1)->{data} . '/quantadb/pgsql_tmp_raft/raft.log';
my $can_lose = 'SELECT can_lose FROM quantadb_status()';

sub abstains
{
	my ($i, $at, $name) = @_;
	return $c->sql_becomes($at, "SELECT why_not ~ 'Raft log is damaged' FROM quantadb_nodes WHERE name = 'n$i'", 't', $name);
}

sub repairs { my ($i) = @_; return "SELECT count(*) FROM quantadb_journal WHERE event = 'damage_repaired' AND node = 'n$i'" }

$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
$c->stop(3);
my $before = -s $log;
$c->promote(2);
$c->sql(2, 'INSERT INTO t VALUES (2)');
my $epoch = $c->sql(2, 'SELECT epoch FROM quantadb_status()');
$c->kill_all($_) for 1, 2;
overwrite($log, substr(contents($log), 0, $before) . "\0" x ((-s $log) - $before));
$c->start($_) for 1, 3;
abstains(1, 3, 'the other voter is told why the node abstains');
$c->kill_all(1);
$c->start(1);
abstains(1, 1, 'it still does after a restart');
like(($c->sql_try(1, q{SELECT quantadb_recover('new')}))[2], qr/Raft log of this node is damaged/,
	'no cluster is founded on the damaged log');
$c->start(2);
$c->wait_complete;
my $p = $c->primary;
$c->sql_becomes($p, $can_lose, 1, 'with the third voter, the cluster is whole again');
cmp_ok($c->sql($p, 'SELECT epoch FROM quantadb_status()'), '>', $epoch, 'in a new epoch');
$c->sql_becomes($_, 'SELECT sum(x) FROM t', 3, "n$_ has both commits") for $c->all;
$c->sql_becomes($p, repairs(1), 1, 'the journal has the repair');

# ---- no Raft directory ----
my ($other, $victim) = $c->all_but($p);
$c->stop($_) for $victim, $other;
remove_tree($c->node($victim)->{data} . '/quantadb/pgsql_tmp_raft');
$c->start($victim);
abstains($victim, $p, 'a node without Raft files abstains while a voter is down');
$c->start($other);
$c->sql_becomes($victim, repairs($victim), 1, 'and is restored when both others run');
$c->wait_complete;

# ---- a snapshot from two boots ago; hard links keep the inodes ----
$p = $c->primary;
($victim) = $c->all_but($p);
my $own = $c->node($victim)->{data} . '/quantadb';
my $snapshot = "$c->{dir}/snapshot";
$c->stop($victim);
QuantaCluster::run_ok('cp', '-a', $own, $snapshot);
QuantaCluster::run_ok('ln', '-f', "$own/identity", "$snapshot/identity");
for my $seconds (31, 32)
{
	$c->start($victim);
	$c->wait_complete;
	$c->sql($p, "SELECT quantadb_set('open_timeout', '${seconds}s')");
	$c->stop($victim);
}
remove_tree($own);
rename($snapshot, $own) or die "rename: $!";
$c->start($victim);
my $index = $c->sql($p, 'SELECT raft_last_index FROM quantadb_status()');
$c->sql_becomes($victim, "SELECT raft_last_index >= $index FROM quantadb_status()", 't', 'a reverted node catches up');
$c->sql_becomes($p, $can_lose, 1, 'and counts again');

# ---- a snapshot from before the last start repeats a boot number ----
sub take_snapshot
{
	my $data = $c->node($_[0])->{data};
	remove_tree("$data.snapshot");
	QuantaCluster::run_ok('cp', '-a', $data, "$data.snapshot");
	return QuantaCluster::run_ok('ln', '-f', "$data/quantadb/identity", "$data.snapshot/quantadb/identity");
}

sub revert
{
	my $data = $c->node($_[0])->{data};
	remove_tree($data, { keep_root => 1 });
	return QuantaCluster::run_ok('mv', glob("$data.snapshot/*"), $data);
}

sub crash_together
{
	$c->freeze($_) for $c->all;
	$c->kill_all($_) for $c->all;
	return;
}

crash_together();
take_snapshot($_) for $c->all;
$c->start($_) for $c->all;
$c->wait_complete;
$victim = $c->primary;
$c->sql($victim, 'INSERT INTO t VALUES (4)');
crash_together();
revert($victim);
$c->start($_) for $victim, $c->all_but($victim);
$c->sql_becomes($_, 'SELECT sum(x) FROM t', 7, "n$_ has the commit that the reverted primary forgot") for $c->all;
$c->wait_complete;

$p = $c->primary;
($victim, $other) = $c->all_but($p);
$c->stop($victim);
take_snapshot($victim);
$c->start($victim);
$c->wait_complete;
$c->stop($victim);
revert($victim);
$c->start($victim);
$c->wait_complete;
is(($c->sql_try($p, "SELECT quantadb_remove('n$other')"))[0], 0, 'the goodbye of a boot does not count for its repetition');

done_testing();
