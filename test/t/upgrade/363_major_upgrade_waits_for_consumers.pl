# What a major upgrade cannot keep is refused before the pause.  A consumer that does not finish aborts the
# upgrade, and a slow one is waited for.  Slots need no step after the decision, so they survive any kill.
use strict;
use warnings;
use QuantaCluster;
use QuantaConsumer;
use QuantaUpgrade qw(old_bindir new_bindir new_version begin_upgrade await_output end_upgrade upgrade kill_upgrade start_node);
use Test::More;

my $new = new_bindir();
my $old = old_bindir();
my $c = QuantaCluster->new(n => 2, conf => "wal_level = logical\nwal_keep_size = 8MB\nautovacuum = off\nwal_sender_timeout = 0\n");
$c->create_first(1, initdb => [ '--wal-segsize=1', '-k' ]);
$c->init(1);
$c->join_copy(2);
$c->sql(1, 'CREATE TABLE t (x bigint)');

sub refused
{
	my ($i, $pattern, $name) = @_;
	like(join(' ', upgrade($c, $i)), qr/^2 .*$pattern/s, "refused: $name");
	return;
}

sub set_checksums
{
	my ($option) = @_;
	$c->stop(2);
	QuantaCluster::run_ok("$old/pg_checksums", $option, '-N', '-D', $c->node(2)->{data});
	$c->start(2);
	$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
	$c->sql_becomes($_, q{SELECT count(*) FROM quantadb_differences WHERE setting = 'data_checksums'}, $option eq '-d' ? 2 : 0,
		"n$_ has compared the data checksums") for 1, 2;
	return;
}

# ---- refusals ----
set_checksums('-d');
refused($_, qr/data checksums on some nodes, but not on node "n2".*pg_checksums/s, "differing data checksums, on n$_") for 1, 2;
set_checksums('-e');
$c->make_voter(2);
$c->wait_complete;

$c->sql(2, q{SELECT pg_create_physical_replication_slot('local')});
refused(2, qr/slot on this node only, named "local"/, 'a slot of a replica');
$c->sql(2, q{SELECT pg_drop_replication_slot('local')});

$c->sql(1, q{CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = false, slot_name = NONE);
	INSERT INTO pg_subscription_rel SELECT oid, 't'::regclass, 'd', NULL FROM pg_subscription});
refused(1, qr/unfinished initial copy of table "public.t"/, 'a table in its initial copy');
$c->sql(1, 'DROP SUBSCRIPTION s');

$c->sql(1, q{SELECT pg_create_physical_replication_slot('lost', true)});
$c->sql(1, $_) for 'ALTER SYSTEM SET max_slot_wal_keep_size = 0', 'SELECT pg_reload_conf()';
$c->wait_for(
	sub {
		$c->sql(1, $_) for q{SELECT pg_logical_emit_message(true, '', ''), pg_switch_wal()}, 'CHECKPOINT';
		$c->sql(1, q{SELECT restart_lsn IS NULL FROM pg_replication_slots WHERE slot_name = 'lost'}) eq 't';
	}, 60, 'the slot is invalidated');
refused(1, qr/invalidated replication slot "lost"/, 'an invalidated slot');
$c->sql(1, $_) for q{SELECT pg_drop_replication_slot('lost')}, 'ALTER SYSTEM RESET max_slot_wal_keep_size', 'SELECT pg_reload_conf()';

# Recent minor releases write this option, and earlier ones of the new version reject it.
SKIP:
{
	skip 'the new version knows pg_attver', 1 if index(QuantaCluster::slurp("$new/postgres"), 'pg_attver') >= 0;
	$c->sql(1, q{CREATE TABLE versioned (x int); UPDATE pg_attribute SET attoptions = '{pg_attver=1}' WHERE attrelid = 'versioned'::regclass AND attnum = 1});
	refused(1, qr/unrecognized parameter "pg_attver".*Install the latest minor release/s, 'a column option that the new version lacks');
	$c->sql(1, 'DROP TABLE versioned');
}

$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
my $behind = q{SELECT unconfirmed_lsn IS NOT NULL FROM quantadb_upgrade_slots(true)};
$c->sql(1, $_) for 'CHECKPOINT', 'SELECT pg_switch_wal()';
is((QuantaCluster::psql($c->conninfo(1) . ' dbname=template1', 'CREATE TABLE elsewhere ()'))[0], 0, 'a commit in another database');
is($c->sql(1, $behind), 'f', 'is no change for the slot');
$c->sql(1, $_) for q{SELECT pg_logical_emit_message(false, 'prefix', 'text')}, 'CHECKPOINT';
is($c->sql(1, $behind), 't', 'but a message outside of a transaction is one');
$c->sql(1, 'INSERT INTO t VALUES (1)');
refused(1, qr/slot "cdc" has unconfirmed changes and no consumer/, 'a slot that nothing reads');
like(($c->sql_try(1, q{SELECT quantadb_upgrade_keep_slots('x')}))[2], qr/can only be called by/, 'a member does not replace its list of slots');
is($c->sql(1, 'SELECT DISTINCT phase FROM quantadb_upgrade'), 'none', 'writes were never paused');

# ---- a consumer that stops ----
# It confirms changes only when it is asked to.
my $loop = QuantaConsumer::repeat($c, 'cdc', "$old/pg_recvlogical", '-d', $c->conninfo_rw(2), qw(-S cdc --start -n -F 3000 -s 3000 -f), "$c->{dir}/cdc");
$c->wait_for(sub { QuantaConsumer::numbers($c, 'cdc') }, 60, 'the consumer streams');
my ($consumer) = QuantaCluster::children_of($loop);
END { kill 'CONT', $consumer if $consumer }
kill 'STOP', $consumer;
$c->sql(1, 'INSERT INTO t VALUES (2)');
$c->sql($_, 'SELECT quantadb_upgrade_ready(1, ' . new_version() . ', 16000)') for 1, 2;
my $started = $c->sql(1, 'SELECT epoch FROM quantadb_status()');
$c->sql(1, 'SELECT quantadb_upgrade_start(1)');
$c->sql_becomes(2, 'SELECT DISTINCT phase, reason FROM quantadb_upgrade',
	'aborted|the consumer of replication slot "cdc" did not confirm all changes in time', 'the upgrade is aborted, with the reason');
$c->wait_for(sub { !($c->sql_try(1, 'INSERT INTO t VALUES (3)'))[0] }, 60, 'writes resume');
is($c->sql(1, 'SELECT epoch FROM quantadb_status()'), $started, 'on the same primary');
is($c->sql(1, q{SELECT active FROM pg_replication_slots WHERE slot_name = 'cdc'}), 't', 'which has not disconnected the consumer');

# ---- a consumer that is late, and kills after the decision ----
$c->sql($_, 'SELECT quantadb_upgrade_ready(2, ' . new_version() . ', 900000)') for 1, 2;
$c->sql(1, 'SELECT quantadb_upgrade_start(2)');
$c->wait_for(sub { ($c->sql_try(1, 'CREATE TEMP TABLE fenced ()'))[2] =~ /cannot write|terminating|read-only/ }, 60, 'the primary is fenced');
is($c->sql(1, 'SELECT DISTINCT phase FROM quantadb_upgrade'), 'draining', 'the primary waits for the consumer');
kill 'CONT', $consumer;
$c->sql_becomes(2, 'SELECT DISTINCT phase FROM quantadb_upgrade', 'frozen', 'and freezes when that has finished');
QuantaConsumer::stop();
$c->wait_for(sub { $c->state(1) eq 'follower' }, 60, 'the last primary has restarted');

my @runs = map { begin_upgrade($c, $_, [ '--stop-command', "'$old/pg_ctl' -D '" . $c->node($_)->{data} . "' stop", '--start-command', 'kill -KILL $PPID' ]) } 1, 2;
like(join(' ', end_upgrade($_)), qr/^137 .*Starting PostgreSQL/s, 'the command ends before the new server runs') for @runs;
my $slot = q{SELECT plugin, wal_status FROM pg_replication_slots WHERE slot_name = 'cdc'};
start_node($c, 1);
is($c->sql(1, $slot), 'test_decoding|reserved', 'the slot exists before there is a primary');
$c->kill_all(1);
start_node($c, $_) for 2, 1;
my $p = $c->await_primary;
$c->wait_for(sub { !($c->sql_try($p, 'INSERT INTO t VALUES (4)'))[0] }, 60, 'the first write');
$c->sql($p, $_) for 'ALTER TABLE t ADD y int', 'VACUUM pg_class, pg_attribute', 'INSERT INTO t VALUES (5)';
$c->wait_complete;
$c->promote(3 - $p);
$c->wait_for(sub { $c->state(3 - $p) eq 'primary' }, 60, 'a switchover');
my @numbers = (QuantaCluster::slurp("$c->{dir}/cdc") . $c->sql(3 - $p, q{SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL)})) =~
  /INSERT: x\[bigint\]:(\d+)/g;
is("@numbers", '1 2 3 4 5', 'the consumer gets each change once');
done_testing();
