# quantadb_regions, the HTTP status and the metrics across a line with a round trip of 80 ms, also
# while that line is cut.  A new member copies its data from its own region.
use strict;
use warnings;
use QuantaNet;
use QuantaRegions;
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaRegions->new_cluster(regions => [ eu => 1, us => 2, eu => 1, us => 1 ], running => 3, networks => 1,
	conf => "quantadb.http_tls = off\n");
$c->slow_line(80);
$c->sql(1, 'CREATE TABLE t (x int)');

sub of_us { return "SELECT $_[0] FROM quantadb_regions WHERE region = 'us'" }

sub metric
{
	my ($i, $sample) = @_;
	my ($value) = ($c->http($i, '/metrics'))[1] =~ /^quantadb_\Q$sample\E (\S+)$/m;
	return $value;
}

my $summary = 'SELECT region, role, nodes, voters, active_nodes, streams, lag_bytes, lag_ms FROM quantadb_regions';
my $healthy = "eu|primary|1|1|1|0|0|0\nus|standby|2|0|2|1|0|0";
$c->sql_becomes($_, $summary, $healthy, "n$_ shows both regions") for $c->all;
is($c->sql(2, "SELECT string_agg(name || '=' || region, ' ' ORDER BY name) FROM quantadb_nodes"), 'n1=eu n2=us n3=us', 'and the region of each node');
$c->sql_becomes(1, of_us("relay = (SELECT min(node) FROM quantadb_replication WHERE state = 'streaming')"), 't', 'the relay streams from the primary');
$c->becomes(sub { join(' ', map { "@$_{qw(region role nodes streams lag_ms)}" } @{ $c->status(3)->{regions} }) },
	'eu primary 1 0 0 us standby 2 1 0', '/cluster/status has the regions');
is(metric(1, 'member_region{node="n3",region="us"}'), 1, 'a metric maps members to regions');
is(join(' ', map { metric(2, "region_primary{region=\"$_\"}") } qw(eu us)), '1 0', 'another names the primary region');

# ---- the line is cut ----
$c->cut_line('us');
my $before = time;
$c->sql(1, 'INSERT INTO t SELECT generate_series(1, 10000)');
$c->sql_becomes(1, of_us('lag_bytes > 300000, lag_ms > 3000, active_nodes, streams, relay, last_seen < now() - interval \'3s\''),
	't|t|0|0||t', 'commits continue, and the lag of the unreachable region grows');
my $lag = metric(1, 'region_lag_seconds{region="us"}');
cmp_ok($lag, '>', 3, 'in the metric too');
# The background writer may have written a record shortly before the cut.
cmp_ok($lag, '<', time - $before + 10, 'by no more than the time that has passed');
is(metric(1, 'region_active_nodes{region="us"}'), 0, 'no node of the region is active');
$c->sql_becomes(2, of_us('role, lag_bytes, lag_ms'), 'standby||', 'the region itself does not know its lag');
is(metric(2, 'region_lag_seconds{region="us"}'), undef, 'and has no metric for it');
$c->heal_line;
$c->sql_becomes($_, $summary, $healthy, "after the line has healed, n$_ shows one stream and no lag") for $c->all;
$c->sql_becomes($_, 'SELECT count(*) FROM t', '10000', "n$_ has the rows") for 2, 3;

# ---- clones ----
sub clone_source
{
	my ($i) = @_;
	$c->{n} = $i;
	$c->join_fresh($i, 1, token => $c->sql(1, "SELECT quantadb_join_token('replica')"));
	return "SELECT string_agg(reason, ',') FROM quantadb_journal WHERE event = 'clone' AND node = 'n$i'";
}
$c->sql_becomes(1, clone_source(4), 'copying data from n1', 'a new member prefers the primary to a replica in another region');
$c->sql_becomes(1, clone_source(5), qr/^copying data from n[23]$/, 'and a replica in its own region to any other');

# ---- a node changes its region ----
$c->sql(5, q{ALTER SYSTEM SET quantadb.region = 'a\<b> é'});
$c->sql(5, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, 'SELECT count(*), sum(streams) FROM quantadb_regions', '3|2', 'a third region gets its own stream');
$c->becomes(sub { metric(1, 'region_streams{region="a\\\\<b> é"}') }, 1, 'its name is escaped in metrics');
$c->sql(5, "ALTER SYSTEM SET quantadb.region = ''");
$c->sql(5, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, "SELECT (SELECT count(*) FROM quantadb_regions), region, upstream FROM quantadb_nodes WHERE name = 'n5'",
	'2||n1', 'a node without a region is in none, and streams from the primary');
done_testing();
