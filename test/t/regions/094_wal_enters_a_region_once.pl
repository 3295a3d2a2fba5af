# The members of a standby region choose one of themselves to stream from the primary, and replace
# it when it fails or lags.  Voters and quantadb.upstream take precedence.
use strict;
use warnings;
use QuantaRegions;
use Test::More;

my $c = QuantaRegions->new_cluster(regions => [ eu => 3, us => 3 ]);
my $primary = 1;

# Waits until one of these nodes streams from the primary and the others from it, and returns it.
sub await_relay
{
	my ($name, @nodes) = @_;
	my $names = join(',', map { "'n$_'" } @nodes);
	my $relay;
	$c->wait_for(
		sub {
			my %upstream = map { /^n(\d)\|(?:n(\d))?$/ } split /\n/,
			  $c->sql($primary, "SELECT name, upstream FROM quantadb_nodes WHERE name IN ($names)");
			my @direct = grep { ($upstream{$_} // 0) == $primary } @nodes;
			$relay = $direct[0];
			return @direct == 1 && @nodes - 1 == grep { ($upstream{$_} // 0) == $relay } @nodes;
		}, 90, $name);
	$c->sql_becomes($primary, "SELECT node FROM quantadb_replication WHERE state = 'streaming' AND node IN ($names)", "n$relay", $name);
	return $relay;
}

sub others { my ($i, @nodes) = @_; return grep { $_ != $i } @nodes }

sub set_upstream
{
	my ($i, $name) = @_;
	$c->sql($i, "ALTER SYSTEM SET quantadb.upstream = '$name'");
	$c->sql($i, 'SELECT pg_reload_conf()');
	return;
}

my @us = $c->nodes_in('us');
$c->sql(1, 'CREATE TABLE w (x bigint PRIMARY KEY)');
$c->start_writers(1, 'w');
my $first = await_relay('the primary sends one stream to the standby region', @us);
is($c->sql(1, "SELECT string_agg(upstream, ',') FROM quantadb_nodes WHERE region = 'eu'"), 'n1,n1', 'and one to each of its own region');

# ---- the relay dies and returns ----
$c->kill_all($first);
await_relay('another node replaces a relay that has died', others($first, @us));
$c->start($first);
my $second = await_relay('the old relay returns', @us);
isnt($second, $first, 'and does not take over again');

# ---- the relay stays connected, but receives nothing ----
$c->signal_children('STOP', $second, 'walreceiver');
await_relay('another node replaces a relay that lags', others($second, @us));
ok(grep({ QuantaCluster::slurp($c->node($_)->{log}) =~ /instead of node "n$second": that node is lagging/ } @us), 'the log says why');
$c->signal_children('CONT', $second, 'walreceiver');
my $third = await_relay('the old relay follows the new one', @us);

# ---- quantadb.upstream ----
my ($manual, $named) = others($third, @us);
set_upstream($manual, "n$named");
$c->sql_becomes(1, "SELECT upstream FROM quantadb_nodes WHERE name = 'n$manual'", "n$named", 'quantadb.upstream can name a node that is not the relay');
is(await_relay('the region has one stream again', @us), $named, 'through that node');
set_upstream($manual, '');

# ---- a failover in the primary region ----
$c->kill_all(1);
$primary = $c->await_primary;
my $fourth = await_relay('a new primary sends one stream too', @us);
$c->start(1);
$c->wait_voters('eu');

# ---- the regions change roles ----
my ($voter) = others($fourth, @us);
$c->make_voter($voter);
is(await_relay('a voter streams from the primary', @us), $voter, 'and therefore becomes the relay');
$c->make_voter($_) for others($voter, @us);
$c->sql_becomes($primary, "SELECT streams FROM quantadb_regions WHERE region = 'us'", '3', 'every voter has its own stream');
$c->sql_becomes($voter, "SELECT eligible FROM quantadb_nodes WHERE name = 'n$voter'", 't', 'and can become the primary');
$c->promote($voter);
$primary = $voter;
$c->wait_for(sub { $c->state($_) eq 'replica' }, 90, "n$_ streams") for others($primary, $c->all);
$c->sql($primary, "SELECT quantadb_set_role('n$_', 'replica')") for $c->nodes_in('eu');
my $fifth = await_relay('the former primary region converges to one stream', $c->nodes_in('eu'));
$c->sql_becomes($primary, 'SELECT region, role, voters, active_nodes, streams, relay FROM quantadb_regions',
	"eu|standby|0|3|1|n$fifth\nus|primary|3|3|0|", 'as quantadb_regions shows');

$c->stop_writers;
cmp_ok(scalar($c->acknowledged), '>', 0, 'there were commits');
for my $i ($c->all)
{
	$c->wait_replayed($i, $primary) if $i != $primary;
	is(scalar($c->missing_numbers($i, 'w')), 0, "n$i has every acknowledged row");
}
is($c->sql($primary, "SELECT count(*) FROM quantadb_journal WHERE event = 'clone'"), '0', 'no node needed a clone');
done_testing();
