# Copies that were taken in the middle of a rewind or of a large transaction, and a copy that is
# killed while it creates the new cluster.
use strict;
use warnings;
use Test::More;
use QuantaBootstrap;
use QuantaCopies;

# ---- in the middle of a rewind ----
my $c = QuantaCluster->new_cluster(n => 3);
my $old = $c->primary;
$c->sql($old, "CREATE TABLE t AS SELECT g i, 'a' v FROM generate_series(1, 5000) g");
my $new = $c->diverge($old, "UPDATE t SET v = 'lost'", 'CHECKPOINT');
$c->sql($new, "UPDATE t SET v = 'kept' WHERE i <= 10");
QuantaCluster::append_file($c->node($old)->{data} . '/node.conf', "quantadb.debug_apply_stop = 10\n");
$c->pg_ctl($old, '-w', '-l', $c->node($old)->{log}, 'start');
$c->wait_for(sub { !$c->postmaster($old) }, 60, 'the rewind is interrupted');
ok(-e $c->node($old)->{data} . '/quantadb/stage/journal', 'the rewind is incomplete');
save_copy($c, $old);
use_copy($c, $old);
$c->write_settings($old);

# A missing file must not be taken for one that has been moved to its place.
my $data = $c->node($old)->{data};
for my $staged (map { (glob "$data/quantadb/stage/$_")[0] } '*/pg_control', '*/*/*.done')
{
	my $name = substr($staged, length "$data/");
	rename $staged, "$staged.away" or die "$staged: $!";
	ok(!$c->pg_ctl($old, '-w', '-l', $c->node($old)->{log}, 'start'), "a copy without $name does not start");
	like(QuantaCluster::slurp($c->node($old)->{log}), qr/staged file "\Q$name\E" is missing/, 'and names the file');
	rename "$staged.away", $staged or die "$staged: $!";
}

# Before its last step, the rewind has moved all other files.
my $last_step = unpack('x12 V', QuantaCluster::slurp("$data/quantadb/stage/journal")) - 1;
QuantaCluster::append_file("$data/node.conf", 'quantadb.debug_apply_stop = ' . 3 * $last_step . "\n");
$c->pg_ctl($old, '-w', '-l', $c->node($old)->{log}, 'start');
$c->wait_for(sub { !$c->postmaster($old) }, 60, 'the rewind is interrupted again');
ok(-e "$data/quantadb/stage/rewind/pg_control" && !-e "$data/quantadb/stage/rewind/done", 'files have been moved');
$c->write_settings($old);
$c->start($old);
is($c->sql($old, "SELECT string_agg(DISTINCT v, ',') FROM t"), 'a,kept', 'the copy completes it');
like($c->sql($old, 'SELECT why_not FROM quantadb_status()'), qr/is a copy/, 'and is a copy');
$c->teardown;

# ---- killed during its promotion ----
$c = QuantaBootstrap->new(n => 1, voters => [1]);
$c->create_first(1);
$c->await_cluster(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 i');
$c->kill_all(1);
save_copy($c, 1);
use_copy($c, 1);
$c->start_with_killer(1, 'unlink', 'standby.signal');
my $pid = $c->postmaster(1);
$c->arm_killer;
$c->configure(1, 'quantadb.found = copy');
$c->await_killer(1, $pid);
$c->configure(1, '');
$c->start(1);
$c->await_reason(1, qr/has a copy of a member's data/, 'a copy that was killed during its promotion is still a copy');
$c->configure(1, 'quantadb.found = copy');
is($c->sql($c->await_cluster(1), 'SELECT i FROM t'), 1, 'and creates the cluster');

# ---- more subtransactions than a snapshot can list ----
my $open = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-d', $c->conninfo(1), '-c',
		'BEGIN;' . ('SAVEPOINT s; INSERT INTO t VALUES (2);' x 70) . 'SELECT pg_sleep(3600)' ], '<', \undef, '>&', '/dev/null');
$c->wait_for(sub { $c->sql(1, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") }, 30, 'the transaction is open');
$c->sql(1, 'CHECKPOINT');
$c->kill_all(1);
$open->finish;
save_copy($c, 1);
use_copy($c, 1);
$c->pg_ctl(1, '-W', '-l', $c->node(1)->{log}, 'start');
$c->await_reason(1, qr/cannot accept connections, and its WAL ends on timeline/, 'a copy that cannot open says so');
ok($c->pg_ctl(1, '-w', '-t', '180', 'promote'), 'it can be promoted by hand');
is($c->sql($c->await_cluster(1), 'SELECT i FROM t'), 1, 'and then creates the cluster');

done_testing();
