# An incomplete mesh, a peer that lags and a slot that was given up all show in
# quantadb_peers, and never pass quantadb_wait_for_peers().  quantadb_compare() finds the rows, and
# one call of quantadb_resync_peer() repairs both directions.
use strict;
use warnings;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new(regions => [qw(eu us ap)], conf => "wal_keep_size = 1MB\n");
$p->sql_all('CREATE EXTENSION quantadb_multimaster');
$p->sql_all("CREATE TABLE t (k int PRIMARY KEY, v text); CREATE TABLE private (k int); SELECT quantadb_share('t', 'latest')");
$p->sql('eu', "INSERT INTO t SELECT g, 'first' FROM generate_series(1, 5000) g");

sub peer_is
{
	my ($region, $peer, $want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $p->sql_becomes($region, "SELECT state, why_not FROM quantadb_peers WHERE name = '$peer'", $want, $name);
}

sub wait_error { my ($region, $timeout) = @_; return ($p->sql_try($region, "SELECT quantadb_wait_for_peers('$timeout')"))[2] }
sub wait_once { return $p->sql('eu', "SELECT quantadb_wait_for_peers('2 min')", timeout => 180) }

# ---- the mesh ----

$p->add_peer('eu', 'us');
peer_is('eu', 'us', qr/^incomplete\|the peer does not subscribe/, 'one call is not enough');
peer_is('us', 'eu', qr/^incomplete\|this region does not subscribe/, 'as the other side says too');
like(wait_error('eu', '1 min'), qr/55000: region "us" does not receive the changes of region "eu"/, 'waiting fails at once');
$p->add_peer('us', 'eu');
$p->add_peers('us', 'ap');
peer_is('eu', 'us', qr/^incomplete\|.*"ap", which is not a peer/, 'a region sees that it lacks a peer');
peer_is('us', 'eu', qr/^incomplete\|the peer has not added region "ap"/, 'and that a peer lacks one');
like(wait_error($_, '1 min'), qr/55000/, "waiting fails in $_") for $p->regions;
$p->add_peers('eu', 'ap');
wait_once();
$p->all_are('SELECT count(*) FROM t', '5000', 'with a full mesh, one wait covers the copies');
peer_is('eu', $_, 'streaming|', "$_ is streaming") for qw(us ap);
like(wait_error('eu', '0'), qr/22023/, 'a timeout must be positive');

# ---- a peer that lags ----

my $subscription = $p->sql('ap', "SELECT subscription FROM quantadb_peers WHERE name = 'us'");
$p->sql('ap', "ALTER SUBSCRIPTION $subscription DISABLE");
peer_is('ap', 'us', qr/^disabled/, 'a disabled subscription');
peer_is('us', 'ap', qr/^disconnected\|the peer is not receiving/, 'is seen from both sides');
$p->sql('us', "SET synchronous_commit = off; UPDATE t SET v = 'second' WHERE k = 1; DELETE FROM t WHERE k = 2; INSERT INTO t VALUES (0, NULL)");
like(wait_error('eu', '10 s'), qr/55P03.*Region "ap" has not applied all changes of region "us"/s, 'a third region learns who lags');
is($p->sql('us', "SELECT send_lag_bytes > 0 AND wal_kept_bytes >= send_lag_bytes FROM quantadb_peers WHERE name = 'ap'"), 't', 'the sender shows the lag');
is($p->sql('ap', "SELECT receive_lag_bytes > 0 FROM quantadb_peers WHERE name = 'us'"), 't', 'so does the receiver');
like(($p->cluster('us')->http(1, '/metrics'))[1], qr/^quantadb_slot_active\{slot="peer_ap_\w+"\} 0$/m, 'and a metric');
is($p->sql('us', q{SET work_mem = '64kB'; SELECT peer, substring(key::text, '\d+'), local_row IS NULL, local_row ->> 'v', peer_row IS NULL, peer_row ->> 'v'
	FROM quantadb_compare('t') WHERE peer = 'ap' ORDER BY 2}), "ap|0|f||t|\nap|1|f|second|f|first\nap|2|t||f|first",
	'a comparison finds an insert, an update and a delete');
like(($p->sql_try('us', "SELECT quantadb_compare('private')"))[2], qr/55000: table public.private is not shared/, 'only shared tables can be compared');
$p->sql('ap', "ALTER SUBSCRIPTION $subscription ENABLE");
wait_once();
$p->all_are("SELECT count(*) FROM quantadb_compare('t')", '0', 'it finds nothing after the peer has caught up');

# ---- both slots between two regions are given up ----

$p->sql('ap', "SELECT quantadb_remove_peer('$_')") for qw(eu us);
$p->sql($_, "SELECT quantadb_remove_peer('ap')") for qw(eu us);
$p->cut('eu', 'us');
peer_is('eu', 'us', qr/^unreachable\|.*not permitted to log in/, 'an unreachable peer, with the reason');
like(wait_error('eu', '2 s'), qr/55P03.*Could not reach peer "us"/s, 'waiting for it times out');
$p->sql('eu', "UPDATE t SET v = 'eu' WHERE k = 10; DELETE FROM t WHERE k = 11");
$p->sql('us', "UPDATE t SET v = 'us' WHERE k = 20; DELETE FROM t WHERE k = 21");
for my $region (qw(eu us))
{
	$p->sql($region, $_) for "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'", 'SELECT pg_reload_conf()';
	$p->cluster($region)->wait_for(sub {
		$p->sql($region, $_) for 'INSERT INTO private VALUES (1)', 'SELECT pg_switch_wal()', 'CHECKPOINT';
		$p->sql($region, "SELECT wal_status FROM pg_replication_slots WHERE slot_name ~ '^peer_'") eq 'lost' }, 60, "$region gives the slot up");
	$p->sql($region, $_) for 'ALTER SYSTEM RESET max_slot_wal_keep_size', 'SELECT pg_reload_conf()';
}
is($p->sql('eu', 'SELECT state, wal_kept_bytes FROM quantadb_peers'), 'needs resync|0', 'a peer that stays away retains no WAL');
$p->heal;
$p->cluster('us')->becomes(sub { $p->cluster('us')->log_of(1) }, qr/has given up replication slot "peer_us_\w+"; call quantadb_resync_peer/, 'its apply worker says what to do');
like(wait_error('us', '1 min'), qr/55000.*quantadb_resync_peer/s, 'so does waiting');
is($p->sql('eu', "SELECT count(*) FROM quantadb_compare('t')"), '4', 'the regions differ');
like(($p->sql_try('eu', "BEGIN; INSERT INTO private VALUES (2); SELECT quantadb_resync_peer('us')"))[2], qr/25001/, 'a repair that would wait for itself is refused');
$p->sql('eu', "SELECT quantadb_resync_peer('us')");
wait_once();
is($p->sql($_, "SELECT string_agg(k || v, ' ' ORDER BY k) FROM t WHERE k IN (10, 11, 20, 21)"), '10eu 20us', "one call repairs $_") for qw(eu us);
is($p->sql($_, "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ '^peer_'"), '1', "and leaves one slot in $_") for qw(eu us);
done_testing();
