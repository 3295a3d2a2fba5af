# During an election, a replica cancels a transaction only if replay waits for it, not merely because replay
# is behind.  n3 is never promoted, and after a kill no primary accepts writes until n3 has replayed its WAL.
use strict;
use warnings;
use QuantaClient;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(sleep);

my $c = QuantaCluster->new_cluster(n => 3, conf => "max_standby_streaming_delay = -1\nautovacuum = off\nallow_in_place_tablespaces = on\n",
	conf_of => sub { $_[0] == 3 ? "quantadb.priority = 0\n" : '' });
$c->sql($c->primary, "SELECT quantadb_set('open_timeout', '1h')");

# A session on n3 that has run the SQL on a new table t.
sub reader
{
	my ($sql) = @_;
	$c->sql($c->primary, 'DROP TABLE IF EXISTS t; CREATE TABLE t USING heap AS SELECT generate_series(1, 10) x');
	# Removing an aborted row causes no snapshot conflict, but has to wait while its page is pinned.
	$c->sql($c->primary, 'BEGIN; INSERT INTO t VALUES (0); ROLLBACK; BEGIN; SELECT txid_current(); COMMIT');
	$c->wait_replayed(3, $c->primary);
	my $session = QuantaClient::connect_to(@{ $c->node(3) }{qw(host sql)}) or die 'n3 lets nobody in';
	QuantaClient::query($session, $sql) eq '' or die "$sql failed";
	return $session;
}

sub comes_back
{
	my ($old) = @_;
	$c->wait_for(sub { $c->pg_ctl($old, '-w', '-l', $c->node($old)->{log}, 'start') }, 60, "n$old starts");
	$c->wait_complete;
	return;
}

for my $move (qw(switchover failover))
{
	my $old = $c->primary;
	my $reader = reader('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t');
	my ($startup) = grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /startup/ } QuantaCluster::children_of($c->postmaster(3));
	kill 'STOP', $startup;
	$c->sql($old, 'INSERT INTO t VALUES (11)');
	my $end = $c->sql($old, 'SELECT pg_current_wal_flush_lsn()');
	$c->sql_becomes(3, "SELECT pg_last_wal_receive_lsn() >= '$end'", 't', 'n3 has WAL that it has not replayed');
	my $before = $c->sql(3, 'SELECT epoch FROM quantadb_status()');
	$move eq 'failover' ? $c->kill_all($old) : $c->sql(3 - $old, 'SELECT quantadb_promote()');
	$c->sql_becomes(3, "SELECT epoch > $before FROM quantadb_status()", 't', 'it learns of the next epoch');
	sleep 1;	# the time in which nothing is to happen
	kill 'CONT', $startup;
	$c->await_primary;
	$move eq 'failover' ? comes_back($old) : $c->wait_complete;
	is(QuantaClient::query($reader, 'SELECT count(*) FROM t; COMMIT'), '', "a transaction that is in nobody's way outlives a $move");
}

$c->sql($c->primary, "CREATE TABLESPACE spare LOCATION ''");
for (
	[ 'snapshot', 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t', 'UPDATE t SET x = -x; VACUUM (TRUNCATE off) t', "wait_event = 'RecoveryConflictSnapshot'" ],
	[ 'lock', 'BEGIN; SELECT count(*) FROM t', 'ALTER TABLE t ADD y int', "wait_event_type = 'Lock'" ],
	[ 'pin', 'BEGIN; DECLARE c CURSOR FOR TABLE t; FETCH c', 'VACUUM (TRUNCATE off) t', "wait_event_type LIKE 'Buffer%'" ],
	[ 'temporary file', "BEGIN; SET temp_tablespaces = spare; SET work_mem = 64; DECLARE c CURSOR FOR SELECT * FROM generate_series(1, 20000); FETCH c",
		'DROP TABLESPACE spare', "wait_event = 'RecoveryConflictTablespace'" ])
{
	my ($what, $read, $write, $waits) = @$_;
	my $old = $c->primary;
	my $reader = reader($read);
	$c->sql($old, $write);
	$c->sql_becomes(3, "SELECT $waits FROM pg_stat_activity WHERE backend_type = 'startup'", 't', "replay waits for a $what");
	my $logged = length $c->log_of(3);
	$c->kill_all($old);
	$c->sql($c->await_primary, 'INSERT INTO t VALUES (12)');
	$c->becomes(sub { scalar(substr($c->log_of(3), $logged) =~ /conflict with recovery/) }, 1, "a failover does not wait for that $what");
	comes_back($old);
}
done_testing();
