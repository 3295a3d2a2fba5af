# A member whose disk is full keeps running and can still rejoin: it waits, frees what it retains only for
# itself, and continues as soon as space is available.  Mounting a small file system needs root.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaCluster->new(n => 3, conf => "max_wal_size = 64MB\nmin_wal_size = 32MB\nquantadb.min_free_space = 0\n");
my $disk = $c->node(1)->{data};
END
{
	my $code = $?;
	if ($c) { $c->teardown; system('umount', '-l', $disk) }
	$? = $code;
}
mkdir $disk;
QuantaNet::run('mount', '-t', 'tmpfs', '-o', 'size=320m,mode=0700', 'tmpfs', $disk);
QuantaNet::run('chown', 'postgres:', $disk);

$c->create_first;
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$c->sql(1, 'CREATE TABLE t (x text)');

# An unused slot retains all WAL until the load fills the disk, too quickly for an orderly switchover.
$c->sql(1, "SELECT pg_create_physical_replication_slot('forgotten', true)");
my $postmaster = $c->postmaster(1);
my @load = ("INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 15000); TRUNCATE t",
	"SELECT pg_logical_emit_message(false, 'x', repeat('x', 4000000))");
sub free_mb { return (QuantaCluster::run_ok('df', '-B', '1M', '--output=avail', $disk) =~ /(\d+)\s*$/)[0] }
$c->wait_for(sub { $c->sql(1, $load[0], timeout => 60); free_mb() < 64 }, 60, 'the disk of n1 is nearly full');

# No other node has the last of this WAL, so n1 must be rewound.  It has no disk space for the rewind, nor for
# the truncated rows that replay writes again.
sub leave_mb
{
	my ($left) = @_;
	my $free = free_mb();
	QuantaCluster::run_ok('fallocate', '-l', ($free - $left) . 'M', "$disk/ballast." . time) if $free > $left;
	return;
}
$c->signal_receivers('STOP', 1);
$c->sql(1, 'CHECKPOINT');
$c->sql(1, "SET synchronous_commit = local; INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 8000); TRUNCATE t");
leave_mb(3);
$c->wait_for(sub {
	$c->sql_try(1, $load[1], timeout => 60);
	$c->log_of(1) =~ /pausing WAL replay until disk space is available/;
}, 60, 'n1 has died of its full disk');
$c->signal_receivers('TERM', 1);
$c->signal_receivers('CONT', 1);
$c->wait_for(sub { $c->state(1) =~ /^(replica|primary)$/ && $c->write_ok($c->primary || 1) }, 120, 'n1 is back, and the cluster takes writes');
is($c->postmaster(1), $postmaster, 'in the same postmaster, without a hand');
$c->wait_complete(90);

# A replica that has no disk space for new WAL, or for the data that it replays.
$c->becomes(sub { $c->sql(2, "SELECT quantadb_promote('n2') > 0") }, 't', 'n2 is primary') if $c->primary != 2;
$c->wait_complete(60);
my $full = qr/walreceiver (?:FATAL|PANIC): .*No space left on device|pausing WAL replay until disk space is available/;
my $before = length $c->log_of(1);
$c->wait_for(sub {
	leave_mb(3);
	$c->sql_try(2, $load[1], timeout => 20);
	substr($c->log_of(1), $before) =~ $full;
}, 60, 'n1 has no room');
unlink glob "$disk/ballast.*";
$c->wait_complete(60);
$c->wait_replayed(1, 2);
pass('it streams again as soon as there is some');
done_testing();
