# Tables that were shared under version 0.3.0 keep their versions and counters, and regions of both versions
# replicate with each other.  The old regions run release 0.3.0 itself if the runner has built it for this
# version of PostgreSQL, and otherwise this library with version 0.3.0 of the extension.
use strict;
use warnings;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new(regions => [qw(eu us)], members => { eu => 2 }, conf => "quantadb.compare_interval = 1s\n");
my $old = $ENV{QUANTADB_OLD_POSTGRES} || ($ENV{QUANTADB_RELEASES} // '') . '/0.3.0/bin/postgres';
undef $old if !-e $old || (QuantaCluster::run_ok($old, '--version') =~ /(\d+)/)[0] != QuantaCluster::server_version();
note('the old regions run ', $old // 'this library');
my $state = "SELECT (SELECT string_agg(k || v, ' ' ORDER BY k) FROM t), n FROM pages";
my $versions = 'SELECT md5(string_agg(concat(table_id, key, version), \'\' ORDER BY table_id, key)) FROM quantadb_mm.versions';

sub restart_with
{
	my ($region, $i, $postgres) = @_;
	my $c = $p->cluster($region);
	return if !$old;
	$c->stop($i);
	$c->node($i)->{postgres} = $postgres;
	$c->start($i);
	$c->wait_for(sub { $c->state($_) eq 'replica' }, 60, "n$_ of $region streams") for $c->all_but(1);
	return $c->wait_for(sub { $c->write_ok(1) }, 60, "$region accepts writes");
}

# Both regions write the same row and counter, without seeing each other.
sub write_apart
{
	my ($value) = @_;
	$p->cut('eu', 'us');
	$p->sql_all("UPDATE t SET v = '$value' || quantadb_local_region() WHERE k = 1; UPDATE pages SET n = n + 1");
	$p->heal;
	return $p->converge;
}

sub upgrade
{
	my ($region) = @_;
	my $before = $p->sql($region, $versions);
	my $update = 'ALTER EXTENSION quantadb_multimaster UPDATE';
	restart_with($region, 1, undef);
	for my $i ($old ? $p->cluster($region)->all_but(1) : ())
	{
		like(($p->sql_try($region, $update))[2], qr/a member runs an older version/, "$region is not updated while n$i runs 0.3.0");
		restart_with($region, $i, undef);
	}
	$p->sql($region, $update);
	return is($p->sql($region, $versions), $before, "$region keeps its versions");
}

restart_with(@$_, $old) for [ eu => 2 ], [ eu => 1 ], [ us => 1 ];
$p->sql_all("CREATE EXTENSION quantadb_multimaster VERSION '0.3.0'");
$p->add_peers;
$p->sql_all(<<'SQL');
CREATE TABLE t (k int PRIMARY KEY, v text);
CREATE TABLE pages (k text PRIMARY KEY, n bigint NOT NULL);
INSERT INTO t VALUES (1, 'a'), (2, 'a'), (3, 'a'), (4, 'a');
INSERT INTO pages VALUES (repeat('compressible', 500), 100);
SELECT quantadb_share('t', 'latest'), quantadb_share('pages', 'latest', counters => '{n}');
SQL
$p->converge;
$p->sql('eu', 'DELETE FROM t WHERE k = 2');
$p->sql('eu', 'SELECT quantadb_purge_deleted()');
write_apart('b');

upgrade('eu');
write_apart('c');
$p->all_are($state, '1cus 3a 4a|104', 'the two versions replicate');
$p->all_are("SELECT string_agg(lost_region || (lost_row ->> 'v'), ' ' ORDER BY lost_at) FROM quantadb_conflicts", 'eubeu euceu', 'and report conflicts alike');

for my $region ($p->regions)
{
	my ($other) = $p->others($region);
	$p->sql($region, "CREATE TABLE from_$region (k int PRIMARY KEY); INSERT INTO from_$region VALUES (1); SELECT quantadb_share('from_$region', 'latest')");
	$p->converge;
	$p->sql($other, "CREATE TABLE from_$region (k int PRIMARY KEY); INSERT INTO from_$region VALUES (2); SELECT quantadb_share('from_$region', 'latest')");
	$p->sql($other, "SELECT quantadb_wait_for_peers('2 min')", timeout => 180);
	$p->all_are("SELECT sum(k) FROM from_$region", '3', "a table can be shared in $region first");
}

# Another place stands for a restore.
$p->sql('eu', "UPDATE quantadb_mm.peers SET place = 'earlier'; SELECT quantadb_mm.reload()");
$p->sql('us', 'DELETE FROM t WHERE k = 3');
like(($p->sql_try('eu', 'DELETE FROM t'))[2], qr/55000/, 'a restored region refuses writes');
$p->cut('eu', 'us');
$p->sql('eu', 'ALTER SUBSCRIPTION ' . $p->sql('eu', 'SELECT subname FROM pg_subscription') . ' DISABLE');
$p->sql_becomes('eu', 'SELECT count(pid) FROM pg_stat_subscription', '0', 'its old subscription has stopped');
$p->heal;
$p->sql_becomes('us', 'SELECT count(*) FROM quantadb_mm.slots WHERE connected', '0', 'as the peer has noticed');
$p->sql('eu', "SELECT quantadb_resync_peer('us')");
$p->converge;
write_apart('d');
$p->all_are($state, '1dus 4a|106', 'until the copy of the old version has arrived');

upgrade('us');
write_apart('e');
$p->all_are($state, '1eus 4a|108', 'both regions have the new version');
$p->cluster($_)->wait_for(sub { $p->sql($_, 'SELECT compared_at IS NOT NULL FROM quantadb_peers') eq 't' }, 180, 'the tables have been compared') for $p->regions;
$p->sql_becomes($_, 'SELECT state, why_not, differing_rows FROM quantadb_peers', 'streaming||0', "$_ finds the copies equal") for $p->regions;
done_testing();
