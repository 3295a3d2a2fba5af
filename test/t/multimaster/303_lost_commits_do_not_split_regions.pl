# With durability "async", a failover loses commits that no peer has seen, so the regions stay equal.
# quantadb_recover() can lose commits that a peer has seen, so replication stops until it is resynchronized.
use strict;
use warnings;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(members => { eu => 3 });
my ($eu, $us) = map { $p->cluster($_) } qw(eu us);
my $keys = "SELECT string_agg(k::text, ' ' ORDER BY k) FROM t";
my $wait = "SELECT quantadb_wait_for_peers('2 min')";
$p->sql_all("CREATE TABLE t (k int PRIMARY KEY); SELECT quantadb_share('t', 'latest')");
$p->sql('eu', 'INSERT INTO t VALUES (1)');
$p->sql('us', $wait, timeout => 180);

# ---- durability "async" ----

$p->sql('eu', "SELECT quantadb_set('max_lag_on_failover', '1GB'), quantadb_set('durability', 'async')");
$p->sql_becomes('eu', 'SELECT why_not FROM quantadb_peers', qr/^this region has durability "async"/, 'the region warns');
$p->sql_becomes('us', 'SELECT why_not FROM quantadb_peers', qr/^the peer has durability "async"/, 'so does its peer');
like(($p->sql_try('eu', "SELECT quantadb_add_peer('ap', 'host=127.0.0.1')"))[2], qr/55000: .* requires durability "quorum"/, 'no peer can be added');

$eu->signal_receivers('STOP', 1);
$eu->sql(1, 'INSERT INTO t VALUES (2)');
$us->sql(1, 'INSERT INTO t VALUES (3)');
$eu->sql_becomes(1, $keys, '1 2 3', 'the primary has two commits that its replicas lack');
my $primary = $eu->diverge(1);
$eu->sql($primary, 'INSERT INTO t VALUES (4)');
$us->sql(1, $wait, timeout => 180);
$p->all_are($keys, '1 3 4', 'the local commit is in no region, and the one of the peer is in both');
$eu->sql($primary, "SELECT quantadb_set('durability', 'quorum')");

# ---- quantadb_recover() on a replica that lags ----

$eu->start(1);
$eu->wait_complete;
$eu->wait_replayed(1, $primary);
$eu->stop(1);
$eu->sql($primary, 'INSERT INTO t VALUES (5)');
$us->sql(1, 'INSERT INTO t VALUES (6)');
$us->sql(1, $wait, timeout => 180);
$eu->kill_all($_) for 2, 3;
$eu->start(1);
$eu->wait_for(sub { ($eu->sql_try(1, "SELECT quantadb_recover('eu2')"))[0] == 0 }, 60, 'n1 sees that no majority is left');
$eu->wait_for(sub { $eu->write_ok(1) }, 60, 'n1 accepts writes');
$eu->sql(1, 'INSERT INTO t VALUES (7)');
$us->sql(1, 'INSERT INTO t VALUES (8)');

my $state = 'SELECT state, why_not FROM quantadb_peers';
like($eu->sql(1, $state), qr/^needs resync\|this region was restored or recovered/, 'the recovered region says that it needs a resynchronization');
like($us->sql(1, $state), qr/^needs resync\|the peer was restored or recovered/, 'so does its peer');
$_->becomes(sub { QuantaCluster::slurp($_->node(1)->{log}) }, qr/restored or recovered and can lack changes/, 'an apply worker refuses to continue') for $eu, $us;
is($eu->sql(1, $keys), '1 3 4 7', 'nothing is applied after the gap');
$us->sql(1, "SELECT quantadb_resync_peer('eu')");
$us->sql(1, $wait, timeout => 180);
$p->all_are($keys, '1 3 4 5 6 7 8', 'one call brings back what the recovery lost');
done_testing();
