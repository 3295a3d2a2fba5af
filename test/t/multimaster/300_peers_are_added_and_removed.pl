# One call in each region makes two regions peers.  A call that fails says why, shows no password and
# leaves no slot behind.  The peer's role needs no more than REPLICATION and quantadb_peer.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new(regions => [qw(eu us)]);
my $password = 'se cr\'et-42';
my $slots = q{SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ '^peer_'};
my $state = 'SELECT name, state, why_not FROM quantadb_peers';

sub conninfo { my ($from, $to) = @_; return $p->peer_conninfo($from, $to) . " password='" . $password =~ s/'/\\'/r . "'" }
sub add { my ($name, $conninfo) = @_; return "SELECT quantadb_add_peer('$name', \$\$$conninfo\$\$)" }

my $errors = '';

sub refused
{
	my ($query, $error, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my $said = ($p->sql_try('eu', $query))[2];
	$errors .= $said;
	return like($said, $error, $name);
}

for my $region ($p->regions)
{
	my ($other) = $p->others($region);
	my $hba = $p->cluster($region)->node(1)->{data} . '/pg_hba.conf';
	my $rules = QuantaCluster::slurp($hba);
	truncate($hba, 0) or die "$hba: $!";
	QuantaCluster::append_file($hba, "host all peer_$other 127.0.0.1/32 scram-sha-256\n$rules");
	$p->sql($region, "ALTER ROLE peer_$other NOSUPERUSER PASSWORD \$\$$password\$\$; SELECT pg_reload_conf();
		CREATE TABLE t (k int PRIMARY KEY, v text); CREATE ROLE watcher IN ROLE pg_monitor");
}

# ---- calls that fail ----

my $us = conninfo('eu', 'us');
$p->sql('eu', 'CREATE EXTENSION quantadb_multimaster');
refused(add('us', $us), qr/55000: peer "us" lacks the extension/, 'a peer without the extension');
$p->sql('us', 'CREATE EXTENSION quantadb_multimaster');
refused(add('us', $us), qr/42501.*membership in quantadb_peer/s, 'a role without privileges');
$p->sql('us', 'GRANT quantadb_peer TO peer_eu');
refused(add('us', $us), qr/42501.*REPLICATION/s, 'a role without REPLICATION');
$p->sql('us', 'ALTER ROLE peer_eu REPLICATION');
$p->sql('eu', 'ALTER ROLE peer_us REPLICATION; GRANT quantadb_peer TO peer_us');

my ($closed) = QuantaCluster::free_ports(1);
refused(add('eu', $us), qr/22023: "eu" is the name of this region/, 'its own name');
refused(add('asia', $us), qr/22023: the connection string leads to region "us", not to "asia"/, 'a wrong name');
refused(add('us', conninfo('us', 'eu')), qr/22023: .* a region named "eu", like this one/, 'its own address');
refused(add('us', "$us port=$closed"), qr/08001: peer "us": could not connect to a primary.*refused/s, 'a closed port');
refused(add('us', "$us password=wrong-42"), qr/08001.*password authentication failed/s, 'a wrong password');
refused(add('us', "host=127.0.0.1 password=se cret-42"), qr/42601: invalid connection string/, 'a malformed string');
refused(add('us', 'user=peer_eu'), qr/22023: connection string names no host/, 'no host');
refused("SELECT quantadb_add_peer($_)", qr/22004/, "quantadb_add_peer($_)") for "NULL, 'host=127.0.0.1'", "'us', NULL";
refused("SELECT quantadb_${_}_peer('us')", qr/42704: peer "us" does not exist/, "$_ of an unknown peer") for qw(remove resync);
refused("SET ROLE watcher; SELECT quantadb_remove_peer('us')", qr/42501/, 'a monitor cannot change peers');

$p->sql('us', 'ALTER TABLE t ADD extra int');
$p->sql_all("SELECT quantadb_share('t', 'latest')");
refused(add('us', $us), qr/42P16: shared table \S+ differs on peer "us"/, 'a table with other columns');
$p->sql('us', "SELECT quantadb_unshare('t'); ALTER TABLE t DROP extra; SELECT quantadb_share('t', 'latest')");

$p->sql('eu', 'BEGIN; ' . add('us', $us) . '; ROLLBACK');
is($p->sql('us', $slots), '0', 'a rollback removes the slot');
$p->sql('eu', 'BEGIN; SAVEPOINT s; ' . add('us', $us) . '; ROLLBACK TO s; COMMIT');
is($p->sql('us', $slots), '0', 'so does a rollback to a savepoint');

my $taken = $p->sql('eu', "SELECT 'quantadb_' || quantadb_mm.label('us')");
$p->sql('eu', "CREATE SUBSCRIPTION $taken CONNECTION 'host=127.0.0.1 port=$closed' PUBLICATION p WITH (connect = false, slot_name = NONE)");
refused(add('us', $us), qr/42710/, 'a failure of CREATE SUBSCRIPTION');
is($p->sql('us', $slots), '0', 'removes the slot too');
$p->sql('eu', "DROP SUBSCRIPTION $taken");

# An open transaction keeps the creation of a slot waiting.
sub start_psql
{
	my ($region, $query) = @_;
	my $said = '';
	return IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-d', $p->cluster($region)->conninfo(1), '-c', $query ], '>&', \$said);
}

sub hold_transaction
{
	my ($region) = @_;
	my $holder = start_psql($region, 'SELECT pg_current_xact_id(), pg_sleep(600)');
	my $pid = "SELECT pid FROM pg_stat_activity WHERE query ~ '^SELECT pg_current_xact_id' AND backend_xid IS NOT NULL";
	$p->cluster($region)->wait_for(sub { $p->sql($region, $pid) }, 30, 'a transaction is open');
	return sub { $p->sql($region, "SELECT pg_cancel_backend(($pid))"); $holder->finish };
}

my $release = hold_transaction('us');
my $call = start_psql('eu', add('us', $us));
$p->sql_becomes('us', $slots, '1', 'the slot is being created');
$p->sql('eu', "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query ~ '^SELECT quantadb_add_peer'");
ok(!$call->finish, 'the call can be canceled');
is($p->sql('us', $slots), '0', 'which removes the slot');
is($p->sql('eu', 'SELECT count(*) FROM pg_subscription'), '0', 'no failed call has left a subscription');

# ---- both regions at the same time ----

$p->sql('eu', "INSERT INTO t SELECT g, 'eu' FROM generate_series(1, 2000) g");
$p->sql('us', "INSERT INTO t SELECT g, 'us' FROM generate_series(2001, 3000) g");
my @releases = ($release, hold_transaction('eu'));
my @calls = (start_psql('eu', add('us', $us)), start_psql('us', add('eu', conninfo('us', 'eu'))));
$p->sql_becomes($_, $slots, '1', "the slot in $_ is being created") for $p->regions;
$_->() for @releases;
ok($_->finish, 'a call does not wait for the other one') for @calls;
$p->sql('eu', 'SELECT quantadb_wait_for_peers(\'2 min\')', timeout => 180);
$p->all_are('SELECT count(*) FROM t', '3000', 'one wait covers the initial copy in both directions');
is($p->sql('eu', "SET ROLE watcher; $state"), 'us|streaming|', 'a monitor sees the peer');
is($p->sql('us', 'SELECT count(*) FROM quantadb_compare(\'t\')'), '0', 'the role can compare');
$p->sql_all("CREATE TABLE later (k int PRIMARY KEY); SELECT quantadb_share('later', 'latest')");
$p->sql('us', "SELECT quantadb_resync_peer('eu')");
$p->sql_becomes('eu', $state, 'us|streaming|', 'share a table, and resynchronize');

my $slot = $p->sql('us', 'SELECT slot FROM quantadb_peers');
my $node = $p->cluster('us')->node(1);
my $uri = "postgresql://peer_eu:se%20cr%27et-42\@127.0.0.1:$closed,127.0.0.1:$node->{sql}/postgres";
like(($p->sql_try('eu', add('us', $uri)))[2], qr/already exists, replacing its connection string/, 'a second call takes a new address');
$p->sql('us', "INSERT INTO t VALUES (0, 'later')");
$p->sql_becomes('eu', 'SELECT v FROM t WHERE k = 0', 'later', 'changes arrive from the second host of a URI');
is($p->sql('us', 'SELECT slot FROM quantadb_peers'), $slot, 'through the same slot');

# ---- removal ----

$p->sql('eu', "SELECT quantadb_remove_peer('us')");
$p->all_are($slots, '0', 'a removal drops both slots');
is($p->sql('eu', $state), '', 'the peer is gone');
like($p->sql('us', $state), qr/^eu\|needs resync\|/, 'the other region notices');
$p->sql('eu', add('us', $us));
$p->cluster('eu')->stop(1);
like(($p->sql_try('us', "SELECT quantadb_remove_peer('eu')"))[2], qr/WARNING.*could not drop the replication slot/, 'a peer that is down is removed with a warning');
is($p->sql('us', "SELECT ($slots), (SELECT count(*) FROM pg_subscription), (SELECT count(*) FROM pg_replication_origin)"), '0|0|0', 'and nothing is left');

unlike($errors, qr/-42/, 'no error shows a password');
unlike(QuantaCluster::slurp($p->cluster($_)->node(1)->{log}), qr/et-42|wrong-42/, "nor does the log of $_") for $p->regions;
done_testing();
