# With quantadb.found = copy, the copies of all members form a new cluster that has every
# acknowledged commit.
use strict;
use warnings;
use Test::More;
use QuantaBootstrap;
use QuantaCopies;

my $conf = "wal_level = logical\nwal_keep_size = 256MB\n";
my $c = QuantaBootstrap->new(n => 3, voters => [ 1, 2, 3 ], conf => $conf);
$c->create_first($_) for $c->all;
my $primary = $c->await_cluster($c->all);
my $rows = 0;
$c->sql($primary, 'CREATE TABLE t (i int)');

sub insert
{
	$c->sql($primary, 'INSERT INTO t SELECT generate_series(1, 100)');
	$rows += 100;
	return;
}

sub start_copies
{
	my (@nodes) = @_;
	for my $i (@nodes)
	{
		save_copy($c, $i) unless -d $c->node($i)->{data} . '.copy';
		use_copy($c, $i);
		$c->start($i);
	}
	return;
}

# Waits for the new cluster, and returns the number of the node that created it.
sub check_cluster
{
	my ($name, @nodes) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$primary = $c->await_cluster(@nodes);
	insert();
	$c->wait_replayed($_, $primary) for grep { $_ != $primary } @nodes;
	is(join(' ', map { $c->sql($_, 'SELECT count(*) FROM t') } @nodes), join(' ', ($rows) x @nodes), "$name: every node has all rows");
	is($c->sql($primary, "SELECT count(*) FROM quantadb_journal WHERE event LIKE 'clone%' AND node IN ("
		  . join(',', map { "'n$_'" } @nodes) . ')'), 0, "$name: no copy was cloned");
	return $c->sql($primary, "SELECT substr(node, 2) FROM quantadb_journal WHERE event = 'init'");
}

# ---- stopped servers ----
insert();
my $old_id = $c->status($primary)->{cluster_id};
$c->stop($_) for $c->all_but($primary), $primary;
start_copies($c->all);
$c->await_reason($_, qr/copy of a member's data; set quantadb.found to "copy"/, "by default n$_ waits and names the setting") for $c->all;
is(($c->http(1, '/readiness'))[0], 503, 'and is not ready');
$c->configure($_, 'quantadb.found = copy') for $c->all;
check_cluster('stopped servers', $c->all);
isnt($c->status($primary)->{cluster_id}, $old_id, 'the cluster has a new ID');

# ---- killed servers ----
# The node that would win a tie lacks the last commit.  Its files also have settings that would stop
# replay early on a server that is not a member.
my ($first, $second, $third) = sort { $c->node($a)->{http} <=> $c->node($b)->{http} } $c->all;
$c->promote($third) if $primary != $third;
$c->wait_complete;
$primary = $third;
$c->sql($primary, "SELECT pg_create_logical_replication_slot('consumer', 'pgoutput'), pg_create_restore_point('long ago')");
$c->kill_all($first);
insert();
$c->kill_all($_) for $second, $third;
$c->configure($_, "quantadb.found = copy\nrecovery_target_name = 'long ago'") for $c->all;
start_copies($c->all);
isnt(check_cluster('killed servers', $c->all), $first, 'the copy without the last commit did not create the cluster');
$c->configure($_, 'quantadb.found = copy') for $c->all;

# ---- across a failover ----
# The old primary has the highest position, but on the old timeline and with a commit that no other
# node has.  The position of the slot changes after the standbys' last restartpoint.
$c->sql($primary, $_)
  for "SELECT pg_drop_replication_slot('consumer')",
  "SELECT pg_create_logical_replication_slot('consumer', 'pgoutput')";
my $old = $primary;
my @others = $c->all_but($old);
QuantaCluster::halt($c->sql($_, 'SELECT pid FROM pg_stat_wal_receiver')) for @others;
$c->sql($old, q{SET synchronous_commit = local; INSERT INTO t VALUES (-1);
	SELECT pg_logical_emit_message(false, 'test', repeat('x', 2000000)); INSERT INTO t VALUES (-1)});
$c->freeze($old);
$c->kill_all($_) for @others, $old;
$c->start($_) for @others;
$c->wait_for(sub { $primary = $c->primary; $primary && $c->write_ok($primary) }, 60, 'a failover');
insert();
my $confirmed = $c->sql($primary, "SELECT end_lsn FROM pg_replication_slot_advance('consumer', pg_current_wal_lsn())");
my $slot = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 'consumer'";
$c->wait_for(sub { $c->sql($_, $slot) eq $confirmed }, 30, "the slot advances on n$_") for @others;
$c->kill_all($_) for @others;
start_copies($c->all);
isnt(check_cluster('across a failover', $c->all), $old, 'the copy of the old primary did not create the cluster');
$c->sql_becomes($_, $slot, $confirmed, "n$_ has the logical slot at its last position") for $c->all;
is($c->sql($primary, "SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'consumer'"),
	'lost', 'but invalid, because its consumer may be ahead of the copies');

# ---- one copy among live members ----
my ($one) = $c->all_but($primary);
my $id = $c->status($primary)->{cluster_id};
$c->stop($one);
insert();
start_copies($one);
check_cluster('one copy', $c->all);
is($c->status($one)->{cluster_id}, $id, 'a single copy replaces its member in the running cluster');
$c->teardown;

# ---- a witness ----
$c = QuantaBootstrap->new(n => 3, voters => [ 1, 2, '3/witness' ], conf => "${conf}quantadb.found = copy");
$c->create_first($_) for $c->all;
$primary = $c->await_cluster(1, 2);
$rows = 0;
$c->sql($primary, 'CREATE TABLE t (i int)');
$old = $primary;
$c->kill_all(3 - $old);
insert();
$c->kill_all($_) for $old, 3;
start_copies($c->all);
is(check_cluster('with a witness', 1, 2), $old, 'the only data node with the last commit created the cluster');
$c->sql_becomes($primary, "SELECT role FROM quantadb_nodes WHERE name = 'n3'", 'witness', 'the copied witness has joined again');

done_testing();
