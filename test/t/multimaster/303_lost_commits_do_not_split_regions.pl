# With durability "async", a failover loses commits that no peer has seen, so the regions stay equal.
# A forced switchover and quantadb_recover() can lose commits that a peer has seen, so replication stops
# until it is resynchronized, and so do the region's writes.
use strict;
use warnings;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(members => { eu => 3 });
my ($eu, $us) = map { $p->cluster($_) } qw(eu us);
my $keys = "SELECT string_agg(k::text, ' ' ORDER BY k) FROM t";
my $state = 'SELECT state, why_not FROM quantadb_peers';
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

# ---- a forced switchover to a replica that lags ----

$eu->start(1);
$eu->wait_complete;
my ($lagging) = grep { $_ != $primary } 2, 3;
$eu->wait_replayed($lagging, $primary);
$eu->sql($primary, 'SELECT quantadb_pause()');
$eu->stop($lagging);
$eu->sql($primary, 'INSERT INTO t VALUES (-1)');
$us->sql(1, 'INSERT INTO t VALUES (-2)');
$us->sql(1, $wait, timeout => 180);
$eu->kill_all($primary);
$eu->start($lagging);
$eu->wait_for(sub { $eu->sql($lagging, 'SELECT raft_leader IS NOT NULL FROM quantadb_status()') eq 't' }, 60, 'Raft has a leader');
$eu->sql($lagging, 'SELECT quantadb_promote(force => true)', timeout => 120);
$eu->sql($lagging, 'SELECT quantadb_resume()');
$eu->start($primary);
$primary = $lagging;
$eu->wait_complete;
like($eu->sql($primary, $state), qr/^needs resync\|this region can lack changes/, 'a forced switchover that discards commits is noticed');
like($us->sql(1, $state), qr/^needs resync\|the peer can lack changes/, 'also by the peer');
like(($eu->sql_try($primary, 'INSERT INTO t VALUES (-1)'))[2], qr/55000: .* caught up with peer "us"/, 'and shared tables refuse writes');
$eu->sql($primary, "SELECT quantadb_resync_peer('us')");
$us->sql(1, $wait, timeout => 180);
$p->all_are($keys, '-2 -1 1 3 4', 'a resynchronization brings them back');
$eu->sql($primary, 'DELETE FROM t WHERE k < 0');

# ---- quantadb_recover() on a replica that lags ----

$eu->wait_replayed(1, $primary);
$eu->stop(1);
$eu->sql($primary, 'INSERT INTO t VALUES (5)');
$us->sql(1, 'INSERT INTO t VALUES (6)');
$us->sql(1, $wait, timeout => 180);
$eu->kill_all($_) for 2, 3;
$eu->start(1);
$eu->wait_for(sub { ($eu->sql_try(1, "SELECT quantadb_recover('eu2')"))[0] == 0 }, 60, 'n1 sees that no majority is left');
$eu->wait_for(sub { $eu->write_ok(1) }, 60, 'n1 accepts writes');
like(($eu->sql_try(1, 'INSERT INTO t VALUES (7)'))[2], qr/55000: .* caught up with peer "us"/, 'the recovered region refuses writes to shared tables');
$us->sql(1, 'INSERT INTO t VALUES (8)');

like($eu->sql(1, $state), qr/^needs resync\|this region can lack changes/, 'the recovered region says that it needs a resynchronization');
like($us->sql(1, $state), qr/^needs resync\|the peer can lack changes/, 'so does its peer');
$_->becomes(sub { QuantaCluster::slurp($_->node(1)->{log}) }, qr/can lack changes after a restore, recovery/, 'an apply worker refuses to continue') for $eu, $us;
is($eu->sql(1, $keys), '1 3 4', 'nothing is applied after the gap');
$us->sql(1, "SELECT quantadb_resync_peer('eu')");
$us->sql(1, $wait, timeout => 180);
$eu->sql(1, 'INSERT INTO t VALUES (7)');
$us->sql(1, $wait, timeout => 180);
$p->all_are($keys, '1 3 4 5 6 7 8', 'one call brings back what the recovery lost, and the writes');
done_testing();
