# The copies of a segment that restarts of an idle cluster leave are removed, but not while a slot or a member needs them.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\nautovacuum = off");
$c->sql(1, $_) for 'CREATE TABLE t (x int)', q{SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()},
  q{SELECT pg_create_logical_replication_slot('s', 'test_decoding')};
my $segment = substr($c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())'), 8);

sub copies { my ($i) = @_; my @files = glob($c->wal_folder($i) . "/????????$segment"); return scalar @files }

sub checkpoint
{
	my ($primary, @others) = @_;
	$c->sql($primary, 'CHECKPOINT');
	$c->wait_replayed($_, $primary), $c->sql($_, 'CHECKPOINT') for @others;
	return;
}

# n3 misses five timelines.
$c->stop(3);
for my $x (1 .. 5)
{
	my ($old, $new) = $x % 2 ? (1, 2) : (2, 1);
	$c->wait_for(sub { $c->sql($new, "SELECT eligible FROM quantadb_nodes WHERE name = 'n$new'") eq 't' && $c->state($new) eq 'replica' }, 60, "n$new is eligible");
	$c->promote($new);
	$c->wait_for(sub { $c->state($old) eq 'replica' }, 60, "n$old streams");
	$c->sql($new, "INSERT INTO t VALUES ($x)");
	checkpoint($new, $old);
}
my $before = length $c->log_of(3);
$c->start(3);
$c->wait_complete;
$c->wait_replayed(3, 2);
unlike(substr($c->log_of(3), $before), qr/clon(e|ing)/, 'a member that missed five timelines catches up from WAL');
checkpoint(2, 1, 3);
cmp_ok(copies(2), '>=', 6, 'each timeline still has its segment');
is($c->sql(2, q{SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL) WHERE data LIKE 'table public.t: INSERT%'}), 5, 'the slot has all changes');
$c->sql(2, q{SELECT pg_drop_replication_slot('s')});

# The first timeline, the current one, and the two before it.
$c->becomes(sub { checkpoint(2, 1, 3); join ' ', map { copies($_) } $c->all }, '4 4 4', 'then the superseded copies are removed');

$c->kill_all(2);
$c->sql($c->await_primary, 'INSERT INTO t VALUES (6)');
$c->start(2);
$c->wait_complete;
$c->sql_becomes(2, 'SELECT sum(x) FROM t', 21, 'a primary that crashes afterward returns');
done_testing();
