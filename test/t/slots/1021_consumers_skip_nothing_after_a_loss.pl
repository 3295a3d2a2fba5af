# A consumer may be ahead of a cluster that has lost commits, and would skip new ones.  So a forced promotion that
# discards WAL invalidates the logical slots, and so does a recovery.  Other promotions do not, even if asynchronous.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\n");
my $slots = q{SELECT string_agg(slot_name || ':' || (wal_status = 'lost'), ' ' ORDER BY slot_name)
	FROM pg_replication_slots WHERE slot_name !~ '^quantadb'};

sub create
{
	my ($i, $name) = @_;
	return $c->sql($i, "SELECT pg_create_logical_replication_slot('$name', 'test_decoding')");
}

sub peek
{
	my ($i, $name) = @_;
	my ($code, $out, $err) =
	  $c->sql_try($i, "SELECT count(*) FROM pg_logical_slot_peek_changes('$name', NULL, NULL) WHERE data ~ 'INSERT'");
	return $code ? $err : $out;
}

$c->sql(1, $_) for 'CREATE TABLE t (x int)', q{SELECT pg_create_physical_replication_slot('physical', true)};
create(1, 'first');

# ---- a forced promotion of a replica that lags ----
$c->wait_replayed(3, 1);
$c->sql(1, 'SELECT quantadb_pause()');
$c->stop(3);
$c->sql(1, 'INSERT INTO t VALUES (1)');
is(peek(1, 'first'), 1, 'the consumer has received a commit');
$c->kill_all(1);
$c->start(3);
$c->sql_becomes(3, 'SELECT raft_leader IS NOT NULL FROM quantadb_status()', 't', 'Raft has a leader');
$c->sql(3, 'SELECT quantadb_promote(force => true)', timeout => 120);
like(peek(3, 'first'), qr/55000.*slot "first"/, 'it gets an error when that commit is lost');
$c->sql(3, 'SELECT quantadb_resume()');
$c->start(1);
$c->wait_complete;
create(3, 'second');
$c->sql_becomes($_, $slots, 'first:true physical:false second:false', "n$_ has the slot as lost") for $c->all;

# ---- a failover that loses only what no consumer has ----
$c->sql(3, 'INSERT INTO t VALUES (2)');
my $closes = q{SELECT count(*) FROM quantadb_journal WHERE event = 'membership_close'};
my $before = $c->sql(3, $closes);
$c->sql(3, q{SELECT quantadb_set('durability', 'async')});
$c->wait_for(sub { $c->sql(3, $closes) > $before }, 30, 'commits are asynchronous');
$c->signal_receivers('STOP', 3);
$c->sql(3, 'INSERT INTO t VALUES (3)');
like(($c->sql_try(3, q{SET statement_timeout = '300ms'; SELECT pg_logical_slot_peek_changes('second', NULL, NULL)}))[2],
	qr/57014/, 'a consumer waits for a quorum even if commits do not');
my $primary = $c->diverge(3);
is(peek($primary, 'second'), 1, 'so its slot survives a failover that loses them');

# ---- a recovery ----
$c->sql($primary, $_) for 'ALTER SYSTEM SET quantadb.keep_slots_after_loss = on', 'SELECT pg_reload_conf()';
$c->kill_all(3 - $primary);
$c->wait_for(sub { $c->state($primary) eq 'fenced' }, 60, 'the primary is alone');
$c->wait_for(sub { ($c->sql_try($primary, q{SELECT quantadb_recover('shop')}))[0] == 0 }, 60, 'the recovery');
$c->wait_for(sub { $c->state($primary) eq 'primary' && $c->write_ok($primary) }, 60, 'writes');
is(peek($primary, 'second'), 1, 'an operator can keep the slots through a recovery');
$c->sql($primary, $_) for 'ALTER SYSTEM RESET quantadb.keep_slots_after_loss', 'SELECT pg_reload_conf()';
$c->sql_becomes($primary, $slots, 'first:true physical:false second:true', 'by default they are lost');
like($c->log_of($primary), qr/invalidating .* "second" because its consumer may have received/, 'and the log says why');
done_testing();
