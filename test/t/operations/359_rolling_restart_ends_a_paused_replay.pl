# A primary that crashes after a limit was raised starts with the new value, and may be elected again.  The replay on
# the other data node then pauses.  The rolling restart that was due anyway must still work, and end the pause.
use strict;
use warnings;
use QuantaProgram qw(quantadb);
use QuantaWitness;
use Test::More;

my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1);

is((quantadb($c, 1, qw(config set max_connections=80)))[0], 0, 'the limit is raised');
$c->sql(1, 'SELECT quantadb_pause()');
$c->kill_all(1);
$c->start(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 accepts writes again');
$c->sql(1, $_) for 'SELECT quantadb_resume()', 'CREATE TABLE t AS SELECT 1 AS x';
$c->sql_becomes(2, 'SELECT pg_get_wal_replay_pause_state()', 'paused', 'the replay on n2 pauses');
$c->sql_becomes(1, q{SELECT state, why_not FROM quantadb_nodes WHERE name = 'n2'}, qr/^replica\|its max_connections/,
	'n2 streams, but cannot take over');
$c->sql_becomes(1, q{SELECT state FROM quantadb_nodes WHERE name = 'n3'}, 'replica', 'the witness streams');
is($c->sql(1, 'SELECT can_lose FROM quantadb_status()'), 0, 'no voter can be spared');

my ($status, $out, $err) = quantadb($c, 1, qw(restart --pending));
is($status, 0, 'the rolling restart completes') or diag("$out$err");
$c->sql_becomes(2, q{SELECT current_setting('max_connections'), x FROM t}, '80|1', 'n2 has the limit, and replays');
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', '1', 'and can take over again');
done_testing();
