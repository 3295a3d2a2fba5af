# Two data nodes and a witness, which stores WAL but no tables.  Any one of the three can die at any moment
# without the loss of an acknowledged commit.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaCluster->new(n => 3, conf => "max_wal_size = '64MB'\nmin_wal_size = '32MB'\nquantadb.wal_retention_limit = '64MB'\n");
my ($a, $b, $w) = (1, 2, 3);
$c->create_first($a);
$c->init($a);
$c->join_copy($b);
$c->join_witness($w);

# ---- properties of a witness ----
$c->sql_becomes($a, "SELECT string_agg(role, ' ' ORDER BY name) FROM quantadb_nodes", 'voter voter witness', 'the witness votes');
$c->sql_becomes($a, 'SELECT can_lose FROM quantadb_status()', '1', 'one loss is survived');
$c->sql_becomes($a, "SELECT eligible || ' ' || why_not FROM quantadb_nodes WHERE name = 'n$w'",
	'false it is a witness: it has the WAL and no tables', 'it says why it is never primary');
is(($c->http($w, $_))[0], 503, "$_ is never 200 there") for qw(/primary /replica /read-only /sync);
is(($c->http($w, '/health'))[0], 200, 'though it is well');
$c->sql_becomes($a, "SELECT string_agg(name, ' ') FROM quantadb_nodes WHERE sql_port IS NULL", "n$w", 'no clients are sent there');
unlike(($c->http($a, '/cluster'))[1], qr/"n$w"/, 'nor by scripts for Patroni');
ok(!glob($c->wal_folder($w) . '/../base/*/*'), 'it has no tables of the cluster');
my ($code, undef, $err) = $c->sql_try($a, "SELECT quantadb_promote('n$w')");
like($err, qr/is a witness and has no tables/, 'it cannot be promoted');
($code, undef, $err) = $c->sql_try($a, "SELECT quantadb_promote('n$w', true)");
like($err, qr/is a witness and has no tables/, 'nor by force');
($code, undef, $err) = $c->sql_try($a, "SELECT quantadb_set_role('n$w', 'replica')");
like($err, qr/has no tables and cannot serve reads/, 'it cannot become a replica');
($code, undef, $err) = $c->sql_try($a, "SELECT quantadb_set_role('n$b', 'witness')");
like($err, qr/cannot be converted to a witness/, 'nor a data node a witness');
($code) = $c->sql_try($a, "SELECT quantadb_set_role('n$w', 'witness')");
is($code, 0, 'it is one already');

# ---- only the witness has the newest commits, more than a segment of them ----
$c->sql($a, 'CREATE TABLE k (x bigint PRIMARY KEY, y text)');
$c->wait_replayed($b, $a);
$c->sql($b, 'SELECT pg_wal_replay_pause()');
$c->sql_becomes($b, 'SELECT pg_get_wal_replay_pause_state()', 'paused', 'the replica pauses');
my $session = QuantaAsyncSession->new(@{ $c->node($a) }{qw(host sql)});
my $waiting = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'};
$session->put(query('SET synchronous_commit = remote_apply; CREATE TABLE applied ()'));
$c->sql_becomes($a, $waiting, 1, 'a commit with remote_apply waits');
$c->sql($a, 'CREATE TABLE later ()');
$c->sql_becomes($a, "SELECT count(*) FROM pg_stat_replication WHERE replay_lsn = pg_current_wal_flush_lsn()", 1,
	'the witness has passed it');
is($c->sql($a, $waiting), 1, 'which does not count');
$c->sql($b, 'SELECT pg_wal_replay_resume()');
$session->answer;
is($c->sql($b, 'SELECT count(*) FROM applied'), 0, 'it returns when the replica shows it');
$c->stop($b, 'immediate');
$c->sql($a, "INSERT INTO k SELECT i, repeat('x', 500) FROM generate_series(1, 20000) i; SELECT pg_switch_wal()");
$c->sql($a, "INSERT INTO k VALUES ($_, '')") for 100001 .. 100020;
$c->sql_becomes($a, 'SELECT can_lose FROM quantadb_status()', '0', 'no further loss is survived');
my $begin = time;
$c->kill_all($a);
$c->start($b);
$c->wait_for(sub { $c->state($b) eq 'primary' && $c->write_ok($b) }, 60, "n$b is primary");
note(sprintf('%.1f s from the kill to the first write', time - $begin));
is($c->sql($b, 'SELECT count(*) FROM k'), '20020', 'every acknowledged row is there');
is($c->sql($b, "SELECT reason FROM quantadb_journal WHERE event = 'donate' AND node = 'n$b' LIMIT 1"),
	"n$b fetches missing WAL from n$w, which cannot become the primary", 'the journal says how');
$c->wait_for(sub { $c->witness_state($w) eq 'replica' }, 60, "n$w streams from n$b");
$c->start($a);
$c->wait_for(sub { $c->state($a) eq 'replica' }, 60, "n$a streams from n$b");
$c->wait_replayed($a, $b);
is($c->sql($a, 'SELECT count(*) FROM k'), '20020', "n$a has them too");

# ---- stopped and restarted ----
$c->stop($w, 'fast');
$c->sql($b, "INSERT INTO k VALUES (200001, '')");
$c->start($w);
$c->wait_for(sub { $c->witness_state($w) eq 'replica' }, 60, "n$w is back");
$c->sql_becomes($b, 'SELECT can_lose FROM quantadb_status()', '1', 'and counts again');
$c->kill_all($a);
$c->sql($b, "INSERT INTO k VALUES (200002, '')");
$c->start($a);
$c->wait_for(sub { $c->state($a) eq 'replica' }, 60, "n$a streams");

# The primary has removed WAL that the witness lacks.  The witness starts over and counts toward the quorum again.
$c->stop($w, 'fast');
my ($last) = $c->sql($b, 'SELECT pg_walfile_name(pg_current_wal_flush_lsn())');
my $rows = 0;
$c->wait_for(
	sub {
		$c->sql($b, "INSERT INTO k VALUES (300000 + $rows, '')");
		$c->sql($b, 'SELECT pg_switch_wal()');
		$rows++;
		$c->wait_replayed($a, $b);
		$c->sql($_, 'CHECKPOINT') for $a, $b;
		return !-e $c->node($b)->{data} . "/pg_wal/$last";
	},
	60, 'the primary removes what the witness lacks');
$c->start($w);
$c->wait_for(sub { $c->witness_state($w) eq 'replica' }, 90, "n$w has begun anew");
$c->sql_becomes($b, 'SELECT can_lose FROM quantadb_status()', '1', 'it counts');
$c->stop($a, 'immediate');
$c->sql($b, "INSERT INTO k VALUES (400001, '')");
$c->kill_all($b);
$c->start($a);
$c->wait_for(sub { $c->write_ok($a) }, 60, "n$a is primary");
is($c->sql($a, 'SELECT count(*) FROM k WHERE x >= 300000'), $rows + 1, 'and had what the primary alone had otherwise');
$c->start($b);
$c->wait_for(sub { $c->state($b) eq 'replica' }, 60, "n$b streams");
($a, $b) = ($b, $a);

# ---- removal ----
$c->sql($b, "SELECT quantadb_remove('n$w')");
is($c->sql($b, 'SELECT count(*) FROM quantadb_nodes'), '2', 'it can be removed');
done_testing();
