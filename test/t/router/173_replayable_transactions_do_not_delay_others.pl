# A switchover blocks other clients only for a transaction that cannot be replayed.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.switchover_grace = 5s\nquantadb.router_timeout = 2min");
$c->await_routers;
my ($admin, $begun, $writer, $waiter, $other) = map { QuantaSession->new($c, 3) } 1 .. 5;
$admin->sql('CREATE TABLE t (x int); INSERT INTO t VALUES (0)');

sub start_switchover
{
	my ($from, $to) = @_;
	$admin->put(query("SELECT quantadb_promote('n$to')"));
	$c->wait_for(sub { QuantaCluster::slurp($c->node($from)->{log}) =~ /starting switchover to/ }, 30, 'the switchover begins');
}

$begun->sql('BEGIN');
$writer->sql('BEGIN; UPDATE t SET x = x + 1');
$waiter->put(query('UPDATE t SET x = x + 10'));
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, 'a statement waits for the row');
start_switchover(1, 2);
is($other->sql(q{SELECT current_setting('quantadb.node_name')}), 'n1', 'other clients run while a replayable transaction is open');
like($admin->answer, qr/^T D:\d+ C:SELECT 1 Z:I$/, 'the switchover completes');
is($begun->ask('SELECT 1; COMMIT'), 'T D:1 C:SELECT 1 C:COMMIT Z:I', 'a transaction that has only begun continues');
is($writer->ask('COMMIT'), 'C:COMMIT Z:I', 'so does one that has written');
is($waiter->answer, 'C:UPDATE 1 Z:I', 'and the statement that waited for it');
is($other->sql('SELECT x FROM t'), 11, 'each update is applied once');
$c->wait_complete;

$writer->sql('BEGIN; SELECT pg_advisory_xact_lock(1); UPDATE t SET x = x + 100');
start_switchover(2, 1);
is($writer->ask('SELECT FROM pg_sleep(0.3)'), 'T D: C:SELECT 1 Z:T', 'a transaction that cannot be replayed gets the grace period');
$other->put(query(q{SELECT current_setting('quantadb.node_name'), x FROM t}));
is($writer->ask('COMMIT'), 'C:COMMIT Z:I', 'it commits');
is($other->answer, 'T D:n1|111 C:SELECT 1 Z:I', 'a new statement has waited for the next primary');
done_testing();
