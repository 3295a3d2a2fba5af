# Voters receive WAL while the primary is still flushing it.  A primary that loses power at that point lacks
# WAL that the voters have.  No acknowledged commit is lost, and the node rejoins without a rewind.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use ChaosDisk;
use QuantaCluster;
use Test::More;

# The delayed syncs can follow each other, and the primary must not step down because of them.
my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.send_unflushed = on\nquantadb.stall_timeout = 0\n",
	env => sub { ChaosDisk::environment(@_, "$FindBin::Bin/../../chaos") });
my $old = $c->primary;
my @others = $c->all_but($old);
$c->sql($old, 'CREATE TABLE w (x bigint PRIMARY KEY)');
$c->sql($old, 'CREATE TABLE slow (x int)');
ChaosDisk::begin($c);

# The replicas receive the commit while the primary's sync is delayed.  An earlier sync may still be running.
ChaosDisk::order($c, $old, 'set', 'path=pg_wal', 'sync_delay_ms=8000');
my $client = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-d', $c->conninfo($old), '-c', 'INSERT INTO slow VALUES (1)' ],
	'<', \undef, '>', \my $out, '2>', \my $err);
for my $i (@others)
{
	$c->wait_for(sub { $c->sql($i, 'SELECT count(*) FROM slow') eq '1' }, 30, "n$i has the commit");
}
$client->pump_nb;
is($out, '', 'two of three disks have the commit, and the primary has not told the client');
$c->sql_becomes($old, 'SELECT bool_and(flush_lsn > pg_current_wal_flush_lsn()) FROM quantadb_replication', 't',
	'its own disk lacks it');
is($c->sql($old, 'SELECT count(*) FROM pg_stat_replication WHERE flush_lsn > pg_current_wal_flush_lsn()'), 0,
	'tools see nobody ahead of the primary');

# A restarted streamer must know how much WAL the replicas may already have.
$c->sql($old, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'quantadb streamer'");
$c->wait_for(sub { $c->sql($old, "SELECT count(*) FROM quantadb_replication WHERE state = 'streaming'") eq '2' }, 30, 'both stream again');
$client->finish;
like($out, qr/INSERT 0 1/, 'the client hears of it after the primary has flushed it');
unlike(QuantaCluster::slurp($c->node($old)->{log}), qr/is past the primary's/, 'and refuses nobody');

# Power failure under load, with a disk that takes 30 ms to sync.
ChaosDisk::order($c, $old, 'set', 'path=pg_wal', 'sync_delay_ms=30');
$c->start_writers(4, 'w');
$c->wait_for(sub { scalar($c->acknowledged) >= 60 }, 60, '60 acknowledged rows');

# The power fails during a sync.  On a busy machine, a short one could end before its WAL has been sent.
ChaosDisk::order($c, $old, 'set', 'path=pg_wal', 'sync_delay_ms=8000');
my $ahead = 'SELECT bool_and(flush_lsn > pg_current_wal_flush_lsn()) FROM quantadb_replication';
$c->wait_for(sub { $c->sql($old, $ahead) eq 't' }, 60, 'the replicas are ahead');
my $at = $c->kill_all($old);
note(ChaosDisk::order($c, $old, 'lose', 0));
$c->wait_for(sub { defined $c->outage_ms($at) }, 60, 'an acknowledged write after it');
$c->stop_writers;
my $new = $c->await_primary;
isnt($new, $old, 'another node is primary');
is(scalar($c->missing_numbers($new, 'w')), 0, 'it has every acknowledged row');

ChaosDisk::order($c, $old, 'set', 'sync_delay_ms=0');
$c->start($old);
$c->wait_for(sub { $c->state($old) eq 'replica' }, 60, "n$old follows");
$c->wait_replayed($old, $new);
is(scalar($c->missing_numbers($old, 'w')), 0, 'the old primary has all of them, too');
is($c->sql($new, "SELECT count(*) FROM quantadb_journal WHERE event LIKE 'rewind%' AND node = 'n$old'"), 0, 'without a rewind');

done_testing();
