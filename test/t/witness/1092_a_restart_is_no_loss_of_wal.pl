# A node that starts reports the position of its replay, which can be before the WAL that the others keep.  Its own
# WAL ends later, so neither the primary nor the witness raises an alarm.
use strict;
use warnings;
use QuantaBacklog qw(slow_replay_env limit_replay);
use QuantaWitness;
use Test::More;

my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, env => \&slow_replay_env,
	conf => "quantadb.wal_retention_limit = 64MB\n");

$c->sql(1, 'CREATE TABLE t (n int)');
for (1 .. 7)
{
	$c->sql(1, q{SELECT pg_logical_emit_message(false, 'test', repeat('x', 100000)), pg_switch_wal()});
	$c->wait_replayed(2, 1);
}
$c->sql(1, 'INSERT INTO t VALUES (1)');
$c->wait_for(sub { $c->wal_mb(3) <= 64 }, 60, 'the witness removes WAL');
$c->kill_all(2);

# The witness remembers what n2 has stored, and the primary forgets it.
$c->stop(1);
$c->start(1);
$c->await_primary;
limit_replay($c, 20_000, 2);
$c->pg_ctl(2, '-W', '-l', $c->node(2)->{log}, 'start');
$c->sql_becomes(1, q{SELECT connected, wal_end > pg_current_wal_lsn() - 40e6 FROM quantadb_nodes WHERE name = 'n2'},
	't|t', 'n2 finds the end of its WAL');
limit_replay($c, 0, 2);
$c->wait_complete;
is($c->sql(1, q{SELECT reason FROM quantadb_journal WHERE event = 'wal_released'}), '', 'the journal has no alarm');
done_testing();
