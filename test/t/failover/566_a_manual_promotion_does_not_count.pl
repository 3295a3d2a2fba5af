# A standby that is promoted by hand takes the timeline number that the cluster has granted to another node.
# Its WAL must not be taken for that node's, in an election or afterward.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

# Node $i is down, and has not heard of timeline 2.  It is killed if it creates the file $last.
sub promote_by_hand
{
	my ($c, $i, $last) = @_;
	$c->arm_killer;
	$c->start_with_killer($i, 'rename', $last // 'nothing');
	my $postmaster = $c->postmaster($i);
	$c->pg_ctl($i, qw(promote --no-wait)) or die "could not promote n$i";
	return $c->wait_for(sub { $c->log_of($i) =~ /timeline ID: 2\b.*ready to accept connections/s }, 60, "n$i is promoted") if !$last;
	$c->await_killer($i, $postmaster);
	return $c->start($i);
}

for my $case ([ 0, '', 'at the same switch point' ], [ 1000, '', 'at an earlier one' ],
	[ 1000, 'history', 'and killed before its first record' ], [ 1000, 'segment', 'and killed before it had a history file' ])
{
	my ($rows, $killed, $what) = @$case;
	my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
	$c->stop_background_wal(1);
	$c->sql(1, 'CREATE TABLE t (x int)');
	$c->wait_replayed($_, 1) for 2, 3;
	my %file = (history => '00000002.history', segment => $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())') =~ s/^00000001/00000002/r);
	$c->kill_all(3);
	$c->sql(1, "INSERT INTO t SELECT generate_series(1, $rows)");
	$c->kill_all(1);
	$c->start(1);
	my $p = $c->await_primary;
	$c->sql($p, 'INSERT INTO t SELECT generate_series(1, 1000)');
	$c->freeze($_) for 1, 2;
	promote_by_hand($c, 3, $file{$killed});
	$c->thaw($_) for 1, 2;
	$c->sql_becomes(3, 'SELECT count(*) FROM t', $rows + 1000, "a standby returns if it was promoted $what");
	$c->wait_complete;
	$p = $c->await_primary;
	is($c->fingerprint(3), $c->fingerprint($p), 'it has the same tables');
	is(QuantaCluster::slurp($c->wal_folder(3) . '/00000002.history'), QuantaCluster::slurp($c->wal_folder($p) . '/00000002.history'),
		'and the same history');
	$c->teardown;
}

my $c = QuantaCluster->new_cluster(n => 5);
$c->sql(1, 'CREATE TABLE t (x int)');
$c->wait_replayed($_, 1) for 2 .. 5;
$c->signal_children('STOP', $_, 'walreceiver') for 3 .. 5;
$c->sql(1, q{SET synchronous_commit = local; SELECT pg_switch_wal(); INSERT INTO t VALUES (0)});
my $end = $c->sql(1, 'SELECT pg_current_wal_flush_lsn()');
$c->wait_for(sub { $c->sql(2, "SELECT pg_last_wal_receive_lsn() >= '$end'") eq 't' }, 60, 'n2 has WAL that no majority has');
$c->freeze($_) for 1, 2;
$c->kill_all($_) for 3, 4, 5, 1, 2;
$c->start($_) for 3 .. 5;
my $p = $c->await_primary;
$c->sql($p, 'INSERT INTO t VALUES (1)');
$c->freeze($_) for 3 .. 5;
promote_by_hand($c, 2);
$c->kill_all($p);
$c->thaw($_) for grep { $_ != $p } 3 .. 5;
is($c->sql($c->await_primary, 'TABLE t'), 1, 'a standby that was a segment ahead does not win the next election');

done_testing();
