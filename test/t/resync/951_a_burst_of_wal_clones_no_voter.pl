# quantadb.wal_retention_limit takes no WAL from the quorum.  Writers wait instead, but not for the slower voter.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.wal_retention_limit = 64MB\nwal_keep_size = 0\nautovacuum = off\n");
my $p = $c->primary;
my ($fast, $slow) = $c->all_but($p);
my $writer = QuantaAsyncSession->new(@{ $c->node($p) }{qw(host sql)});
my $pid = $writer->sql('SELECT pg_backend_pid()');
my $activity = "SELECT wait_event_type FROM pg_stat_activity WHERE pid = $pid AND state = 'active'";
my $rows = q{SELECT repeat('x', 2000) FROM generate_series(1, 40000)};
$c->sql($p, 'CREATE TABLE t (v text COLLATE "C"); ALTER TABLE t ALTER v SET STORAGE PLAIN; CREATE TABLE small (x int)');

sub stop_receivers
{
	my (@nodes) = @_;
	$c->wait_replayed($_, $p) for $c->all_but($p);
	return map { $c->stop_idle_process($_, 'walreceiver') } @nodes;
}

# The slot follows the end of WAL once a second, so a few of its turns have to pass.
sub slot_after_some_turns
{
	my $until = $c->sql($p, q{SELECT clock_timestamp() + '3 s'});
	$c->wait_for(sub { $c->sql($p, "SELECT clock_timestamp() > '$until'") eq 't' }, 30, 'some turns have passed');
	return $c->sql($p, "SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = 'quantadb_members'");
}

# Neither standby receives anything.  The one that stops last is the quorum, and its last answer can arrive late.
my @receivers = stop_receivers($slow);
$c->sql($p, 'INSERT INTO small VALUES (0); DELETE FROM small');
push @receivers, $c->stop_idle_process($fast, 'walreceiver');
$c->sql($p, q{SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()}) for 1 .. 7;
is($c->sql($p, "SELECT '" . slot_after_some_turns() . "'::pg_lsn <= max(flush_lsn) FROM quantadb_replication"), 't',
	'WAL that no majority has is kept');
$c->sql($p, 'CHECKPOINT');

$writer->sql('SET synchronous_commit = off');
$writer->put(query('INSERT INTO small VALUES (1)'));
$c->sql_becomes($p, $activity, 'Extension', 'a small writer waits, even if its commit would not');
$c->sql_becomes($p, "SELECT count(*) FROM quantadb_problems WHERE name = 'writers_slowed'", 1, 'which is listed');
like($c->log_of($p), qr/slowing writers because a voter lacks/, 'and logged');
is($c->sql($p, 'SELECT count(*) FROM small'), 0, 'a reader does not wait');
kill 'CONT', @receivers;
is($writer->answer, 'C:INSERT 0 1 Z:I', 'the writer goes on when the standbys do');
$writer->sql('RESET synchronous_commit');

# Each of these writes more than the limit.
for my $sql ("INSERT INTO t $rows", 'CREATE INDEX ON t (v) WITH (deduplicate_items = off)')
{
	my ($name) = $sql =~ /^(\w+)/;
	@receivers = stop_receivers($fast, $slow);
	$writer->put(query($sql));
	$c->sql_becomes($p, $activity, 'Extension', "$name waits before its commit");
	kill 'CONT', @receivers;
	like($writer->answer, qr/^C:$name.* Z:I$/, 'and completes');
}
$c->wait_replayed($_, $p) for $fast, $slow;
is($c->sql($_, 'SELECT count(*) FROM t'), 40000, "n$_ has all rows") for $fast, $slow;
is($c->sql($p, "SELECT event FROM quantadb_journal WHERE event ~ 'clone|wal_released'"), '', 'no standby was cloned');

# One standby receives nothing.
$c->sql($p, 'TRUNCATE t');
@receivers = stop_receivers($slow);
my $needed = $c->sql($p, 'SELECT pg_current_wal_flush_lsn()');
$writer->put(query("INSERT INTO t $rows"));
is($writer->answer, 'C:INSERT 0 40000 Z:I', 'a load completes without the slower voter');
$c->sql_becomes($p, "SELECT restart_lsn > '$needed' FROM pg_replication_slots WHERE slot_name = 'quantadb_members'",
	't', 'and the limit applies to a voter that has stopped');
kill 'CONT', @receivers;
done_testing();
