# A region whose members all return to a snapshot of their disks counts as restored once a peer connects that has
# received one of its lost commits, even if it has written more WAL than it had lost.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(members => { eu => 3 }, unprivileged => 1);
my $keys = "SELECT string_agg(k::text, ' ' ORDER BY k) FROM t";
my $state = 'SELECT state, why_not FROM quantadb_peers';

# Stops all members with the method $stop, calls $action for each data directory, and starts them again.
sub while_down
{
	my ($region, $stop, $action) = @_;
	my $c = $p->cluster($region);
	$c->$stop($_) for reverse $c->all;
	$action->($c->node($_)->{data}) for $c->all;
	$c->start($_) for $c->all;
	$c->wait_complete if $c->{n} > 1;
	$c->wait_for(sub { $c->write_ok($p->primary($region)) }, 60, "$region accepts writes");
	return;
}

sub take_snapshot { my ($data) = @_; return QuantaCluster::run_ok('cp', '-a', $data, "$data.snapshot") }

# Like a snapshot of a disk, this keeps the inodes by which a member would know that it is a copy.
sub use_snapshot
{
	my ($data) = @_;
	remove_tree(grep { !m{/quantadb(/identity)?$} } glob("$data/* $data/quantadb/*"));
	unlink("$data.snapshot/quantadb/identity") or die "could not remove the copy of the identity: $!";
	return QuantaCluster::run_ok('cp', '-a', "$data.snapshot/.", $data);
}

sub switch_subscription
{
	my ($region, $action) = @_;
	my $name = $p->sql($region, 'SELECT subname FROM pg_subscription');
	return $p->sql($region, "ALTER SUBSCRIPTION $name $action");
}

$p->sql_all(<<'SQL');
CREATE TABLE t (k int PRIMARY KEY);
CREATE TABLE h (k int PRIMARY KEY);
SELECT quantadb_share('t', 'latest');
SQL
$p->sql_all("SELECT quantadb_share('h', 'home', home => 'eu')");
$p->converge;

my @expected;
for my $case ([ 'us', 'eu', 'stop', 10 ], [ 'eu', 'us', 'kill_all', 20 ])
{
	my ($region, $peer, $stop, $k) = @$case;
	while_down($region, $stop, \&take_snapshot);
	$p->sql($region, "INSERT INTO t VALUES ($k + 1)");
	$p->sql($peer, "INSERT INTO t VALUES ($k + 2)");
	$p->converge;
	$p->all_are($state, 'streaming|', "a restart of $region is no rollback");

	my $lost_wal = $p->sql($region, 'SELECT pg_current_wal_lsn()');
	switch_subscription($peer, 'DISABLE');
	while_down($region, $stop, \&use_snapshot);
	$p->sql($region, "INSERT INTO t VALUES ($k + 3)");
	$p->sql($region, "CREATE TABLE filler_$k (g int)");
	$p->sql($region, "INSERT INTO filler_$k SELECT generate_series(1, 10000)")
	  while $p->sql($region, "SELECT pg_current_wal_flush_lsn() <= '$lost_wal'") eq 't';
	switch_subscription($peer, 'ENABLE');

	$p->sql_becomes($region, $state, qr/^needs resync\|this region can lack changes/, "$region notices its rollback");
	$p->sql_becomes($peer, $state, qr/^needs resync/, 'and so does its peer');
	$p->refused($region, "INSERT INTO t VALUES ($k + 4)", qr/55000: .* caught up with peer/, 'it refuses writes');
	$p->resync($region, $peer);
	if ($region eq 'eu')
	{
		$p->refused('eu', 'INSERT INTO h VALUES (1)', qr/55000: .* can lack earlier writes/, 'a home has to be moved');
		$p->sql('us', "SELECT quantadb_move_home('h', force => true)");
	}
	$p->converge;
	$p->sql($region, "INSERT INTO t VALUES ($k + 4)");
	$p->converge;
	push @expected, map { $k + $_ } 1 .. 4;
	$p->all_are($keys, "@expected", 'after a resynchronization, both regions have all writes');
}
done_testing();
