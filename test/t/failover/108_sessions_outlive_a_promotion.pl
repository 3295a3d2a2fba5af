# A session that started on a replica can write as soon as that node is the primary, even if all its earlier
# statements failed.  Settings that the session chose itself are kept.
use strict;
use warnings;
use QuantaCluster;
use QuantaClient;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my $p = $c->primary;
my ($r) = $c->all_but($p);
$c->sql($p, 'CREATE TABLE t (x int)');
$c->wait_replayed($r, $p);

my $node = $c->node($r);
my ($idle, $eager, $reader, $careful, $strict) = map { QuantaClient::connect_to($node->{host}, $node->{sql}) } 1 .. 5;
is(QuantaClient::query($eager, 'INSERT INTO t VALUES (1)'), '25006', 'a replica refuses a write');
is(QuantaClient::query($reader, 'SET default_transaction_read_only = on'), '', 'a session wants to read only');
is(QuantaClient::query($careful, 'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ'),
	'', 'one chooses its level, and not whether it writes');
is(QuantaClient::query($careful, 'BEGIN; SET LOCAL default_transaction_read_only = off; COMMIT'), '', 'or that for a moment');
is(QuantaClient::query($strict, "SET default_transaction_isolation = 'serializable'"), '', 'one wants to be serializable');

$c->sql($r, "SELECT quantadb_promote('n$r')", timeout => 60);
$c->wait_for(sub { $c->write_ok($r) }, 60, "n$r takes writes");
is(QuantaClient::query($eager, 'BEGIN READ ONLY; INSERT INTO t VALUES (2)'), '25006', 'a transaction that is to read writes nothing');
is(QuantaClient::query($eager, 'ROLLBACK'), '', 'it ends');
is(QuantaClient::query($eager, 'INSERT INTO t VALUES (3)'), '', 'the session that was refused writes');
is(QuantaClient::query($idle, 'BEGIN; INSERT INTO t VALUES (4); ROLLBACK'), '', 'the one that had done nothing, too');
is(QuantaClient::query($idle, 'INSERT INTO t VALUES (5)'), '', 'and again after it has taken that back');
is(QuantaClient::query($careful, 'INSERT INTO t VALUES (7)'), '', 'a level is no wish to read only');
is(QuantaClient::query($strict, 'INSERT INTO t VALUES (8)'),
	'40001', 'what PostgreSQL has taken for a reader is not serialized with others, so it is to be tried again');
is(QuantaClient::query($strict, 'INSERT INTO t VALUES (8)'), '', 'which works');
is(QuantaClient::query($reader, 'INSERT INTO t VALUES (6)'), '25006', 'what a session has set itself holds on');
is($c->sql($r, 'SELECT array_agg(x ORDER BY x) FROM t'), '{3,5,7,8}', 'all of it is there');
done_testing();
