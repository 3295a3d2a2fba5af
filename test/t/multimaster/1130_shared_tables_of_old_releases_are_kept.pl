# Regions of the releases 0.3.0 and 0.4.0, which the runner builds in QUANTADB_RELEASES, are stopped, upgraded and
# started.  Until the extension is updated, a region refuses to write shared tables, and an updated peer refuses that
# region.  Afterward, everything arrives that was stored, held or waiting in a slot.
use strict;
use warnings;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $outdated = qr/extension "quantadb_multimaster" is older than version 0[.]5[.]0/;
my $old_peer = qr/the region is older than version 0[.]5[.]0; install that release/;
my $rows = "SELECT string_agg(k || v, ' ' ORDER BY k) FROM t";

sub set_subscription
{
	my ($p, $region, $action) = @_;
	$p->sql($region, 'ALTER SUBSCRIPTION ' . $p->sql($region, 'SELECT subname FROM pg_subscription') . " $action");
	return;
}

sub logs
{
	my ($p, $region, $message, $name) = @_;
	my $c = $p->cluster($region);
	return $c->becomes(sub { $c->log_of(1) =~ $message ? 1 : 0 }, 1, $name);
}

# Returns the regions.  Neither has received the last writes of the other.
sub old_regions
{
	my ($release, $postgres) = @_;
	my $p = QuantaPeers->new_peers(postgres => $postgres, conf => "wal_retrieve_retry_interval = 1s\n");
	$p->sql_all(<<'SQL');
CREATE TABLE t (k int PRIMARY KEY, v text);
CREATE TABLE pages (k text PRIMARY KEY, n bigint NOT NULL);
CREATE TABLE notes (k int PRIMARY KEY);
CREATE TABLE offered (k text PRIMARY KEY);
CREATE TABLE requested (k text PRIMARY KEY);
INSERT INTO t SELECT generate_series(1, 3), 'a';
INSERT INTO pages VALUES (repeat('compressible', 500), 100);
INSERT INTO offered SELECT quantadb_local_region();
INSERT INTO requested SELECT quantadb_local_region();
SELECT quantadb_share('t', 'latest'), quantadb_share('pages', 'latest', counters => '{n}'),
	quantadb_share('notes', 'latest');
SQL
	$p->sql('eu', "SELECT quantadb_share('offered', 'latest')");
	$p->sql('us', "SELECT quantadb_share('requested', 'latest')");
	$p->sql_all("CREATE SCHEMA app; CREATE TABLE app.t (k int PRIMARY KEY, v text);
		SELECT quantadb_share_schema('app', home => 'eu', ddl => true)") if $release ne '0.3.0';
	$p->converge;
	$p->sql('eu', 'UPDATE pages SET n = n + 1');
	$p->converge;

	# The first release holds no changes.
	$p->sql('eu', 'ALTER TABLE notes ADD CONSTRAINT early CHECK (k < 1)') if $release ne '0.3.0';
	$p->sql('us', 'INSERT INTO notes VALUES (1)');
	$p->sql_becomes('eu', 'SELECT count(*) FROM ' . ($release ne '0.3.0' ? 'quantadb_mm.held' : 'notes'), 1,
		'a change has arrived');

	# The slot of eu gets an offer, and the answer to one.
	set_subscription($p, 'eu', 'DISABLE');
	$p->sql_becomes('eu', 'SELECT count(pid) FROM pg_stat_subscription', 0, 'eu receives no more');
	$p->sql('us', "SELECT quantadb_share('offered', 'latest')");
	$p->sql('eu', "SELECT quantadb_share('requested', 'latest'); DELETE FROM t WHERE k = 3");
	$p->sql_becomes('us', $rows, '1a 2a', 'us has answered');
	set_subscription($p, 'us', 'DISABLE');
	$p->sql_becomes('us', 'SELECT count(pid) FROM pg_stat_subscription', 0, 'us receives no more');
	$p->sql_all("UPDATE t SET v = quantadb_local_region() WHERE k = 1; UPDATE pages SET n = n + 1");
	return $p;
}

sub upgrade_from
{
	my ($release) = @_;
	my $postgres = QuantaPeers::released_server(($ENV{QUANTADB_RELEASES} // '') . "/$release")
	  or plan(skip_all => "release $release needs the history of this checkout, and a PostgreSQL that it supports");
	my $p = old_regions($release, $postgres);

	$p->upgrade_member('eu', 1);
	$p->refused('eu', $_, qr/55000: $outdated.*ALTER EXTENSION quantadb_multimaster UPDATE/s, "refused: $_")
	  for "INSERT INTO t VALUES (4, 'b')", "UPDATE t SET v = 'b'", 'DELETE FROM pages',
	  $release ne '0.3.0' ? ('ALTER TABLE app.t DROP v', 'CREATE TABLE app.u (k int PRIMARY KEY)',
		'EXPLAIN ANALYZE CREATE TABLE app.u AS SELECT 1 AS k') : ();
	is($p->sql('eu', 'CREATE TABLE own (k serial PRIMARY KEY); ALTER TABLE own ADD v text UNIQUE;
		INSERT INTO own DEFAULT VALUES; SELECT count(*) FROM own; DROP TABLE own'), 1, 'other tables are not affected');
	set_subscription($p, 'eu', 'ENABLE');
	logs($p, 'eu', $old_peer, 'the apply worker refuses the old peer');

	$p->upgrade_member('us', 1);
	$p->sql('eu', "ALTER EXTENSION $_ UPDATE", timeout => 300) for qw(quantadb quantadb_multimaster);
	$p->sql('eu', "INSERT INTO t VALUES (4, 'b'); ALTER TABLE notes DROP CONSTRAINT IF EXISTS early");
	like($p->sql('eu', 'SELECT why_not FROM quantadb_peers'), $old_peer, 'the updated region says why it waits');
	$p->refused('eu', "CREATE TABLE later (k int PRIMARY KEY); SELECT quantadb_share('later', 'latest')",
		qr/55000: peer "us": $old_peer/, 'and shares no table');
	$p->refused('eu', "SELECT quantadb_begin_migration('app')", $old_peer, 'or begins a migration')
	  if $release ne '0.3.0';
	set_subscription($p, 'us', 'ENABLE');
	logs($p, 'us', $outdated, 'the old extension applies nothing');
	is(join(', ', $p->sql_all($rows)), '1eu 2a 4b, 1us 2a', 'so each region has only its own writes');

	$p->sql('us', "ALTER EXTENSION $_ UPDATE", timeout => 300) for qw(quantadb quantadb_multimaster);
	$p->sql('us', 'UPDATE pages SET n = n + 1');
	$p->converge(300);
	if ($release ne '0.3.0')
	{
		$p->migrate('eu', 'app', 'ALTER TABLE app.t ADD w int');
		$p->converge;
		$p->all_are('SELECT count(v), count(w) FROM app.t', '0|0', 'DDL is replicated again');
	}
	$p->all_are($rows, '1us 2a 4b', 'after both updates, the waiting writes arrive');
	$p->all_are("SELECT lost_row ->> 'v' FROM quantadb_conflicts WHERE table_name = 'public.t'", 'eu',
		'and their conflict is reported');
	$p->all_are('SELECT n FROM pages', 104, 'a counter under a long key has all increments');
	$p->all_are('TABLE notes', 1, 'no change remains held');
	$p->all_are("SELECT string_agg(k, ' ' ORDER BY k) FROM $_", 'eu us', "the copies of table $_ are exchanged")
	  for qw(offered requested);
	$p->all_are('SELECT count(*) FROM quantadb_shared_tables, quantadb_compare(relation)', 0, 'all rows are equal');
	$p->cluster($_)->stop(1) for $p->regions;
	return;
}

subtest "from $_" => \&upgrade_from, $_ for qw(0.3.0 0.4.0);
done_testing();
