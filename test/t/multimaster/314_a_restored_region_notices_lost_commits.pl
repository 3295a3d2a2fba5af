# A restored region is a new cluster.  Its shared tables refuse writes until it has been resynchronized, and again
# after a forced switchover, so the commits that such a switchover loses are noticed.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(members => { eu => 3 });
my $eu = $p->cluster('eu');
my $keys = "SELECT string_agg(k::text, ' ' ORDER BY k) FROM t";
my $resync = "SELECT quantadb_resync_peer('us')";
my $refusal = qr/55000: .* caught up with peer "us"/;

sub error_of { my ($query) = @_; return ($p->sql_try('eu', $query, timeout => 120))[2] }

$p->sql_all("CREATE TABLE t (k int PRIMARY KEY); SELECT quantadb_share('t', 'latest')");
$p->converge;
QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_basebackup", '-d', $eu->conninfo(1), '-D', "$eu->{dir}/backup", '-c', 'fast', '--no-sync');
$p->sql('eu', 'INSERT INTO t VALUES (1)');
$p->converge;

# ---- the restore ----

my $data = $eu->node(1)->{data};
$eu->kill_all($_) for 3, 2, 1;
remove_tree($eu->node($_)->{data}) for 1 .. 3;
rename("$eu->{dir}/backup", $data) or die "could not move the backup: $!";
QuantaCluster::append_file("$data/recovery.signal", '');
QuantaCluster::append_file("$data/postgresql.conf", "restore_command = 'false'\n");
$eu->start(1);
$eu->wait_for(sub { ($eu->sql_try(1, 'SELECT pg_is_in_recovery()'))[1] eq 'f' }, 60, 'the recovery has ended');
QuantaPeers::init_cluster($eu, 'eu');
$eu->join_copy($_, 1) for 2, 3;
$eu->wait_complete;
like(error_of('INSERT INTO t VALUES (2)'), $refusal, 'writes are refused');
$p->sql('eu', $resync);
$p->converge;
$p->sql('eu', 'INSERT INTO t VALUES (2)');
$p->converge;
$p->all_are($keys, '1 2', 'they succeed after the resynchronization');

# ---- a forced switchover to a replica that lags ----

my $primary = $eu->primary;
$eu->wait_replayed(3, $primary);
$eu->sql($primary, 'SELECT quantadb_pause()');
$eu->stop(3);
$eu->sql($primary, 'INSERT INTO t VALUES (3)');
$p->converge;
$eu->kill_all($primary);
$eu->start(3);
$eu->wait_for(sub { $eu->sql(3, 'SELECT raft_leader IS NOT NULL FROM quantadb_status()') eq 't' }, 60, 'Raft has a leader');
$eu->sql(3, 'SELECT quantadb_promote(force => true)', timeout => 120);
$eu->sql(3, 'SELECT quantadb_resume()');
$eu->start($primary);
$eu->wait_complete;
is($p->sql('eu', $keys), '1 2', 'the switchover loses a commit');
$p->all_are('SELECT state FROM quantadb_peers', 'needs resync', 'both regions notice it');
like(error_of('INSERT INTO t VALUES (3)'), $refusal, 'the table refuses writes');
$p->sql('eu', $resync);
$p->converge;
$p->all_are($keys, '1 2 3', 'a resynchronization brings the commit back');
done_testing();
