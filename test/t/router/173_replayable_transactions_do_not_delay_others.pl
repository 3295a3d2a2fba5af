# A switchover gives every open transaction the grace period.  Other clients keep running while it waits for
# one that was open before and can be replayed.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;
use Time::HiRes qw(sleep);

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.switchover_grace = 5s\nquantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min");
$c->await_routers;
my ($admin, $begun, $reader, $writer, $other) = map { QuantaSession->new($c, 3) } 1 .. 5;
my $node = q{SELECT current_setting('quantadb.node_name')};
$admin->sql('CREATE TABLE t (x int); INSERT INTO t VALUES (0)');

sub start_switchover
{
	my ($from, $to) = @_;
	my $log = $c->node($from)->{log};
	my $offset = length QuantaCluster::slurp($log);
	$admin->put(query("SELECT quantadb_promote('n$to')"));
	$c->wait_for(sub { substr(QuantaCluster::slurp($log), $offset) =~ /starting switchover to/ }, 30, 'the switchover begins');
}

$begun->sql('BEGIN');
$reader->sql('BEGIN; TABLE t');
start_switchover(1, 2);
is($other->sql($node), 'n1', 'other clients run while a replayable transaction is open');
like($admin->answer, qr/^T D:\d+ C:SELECT 1 Z:I$/, 'the switchover completes');
is($begun->ask("$node; COMMIT"), 'T D:n2 C:SELECT 1 C:COMMIT Z:I', 'a transaction that has only begun continues');
is($reader->ask("$node; COMMIT"), 'T D:n2 C:SELECT 1 C:COMMIT Z:I', 'so does one that has read');
$c->wait_complete;

# A transaction begins while the switchover waits for an older one.  The pauses are its client's.
$reader->sql('BEGIN; TABLE t');
start_switchover(2, 1);
sleep 0.2;
$writer->sql('BEGIN; TABLE t');
$reader->sql('COMMIT');
sleep 0.5;
is($writer->ask("$node; UPDATE t SET x = x + 1; COMMIT"), 'T D:n2 C:SELECT 1 C:UPDATE 1 C:COMMIT Z:I',
	'a later transaction gets the grace period too');
like($admin->answer, qr/^T D:\d+ C:SELECT 1 Z:I$/, 'and then the switchover completes');
$c->wait_complete;

$writer->sql('BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE t SET x = x + 100');
start_switchover(1, 2);
is($writer->ask('SELECT FROM pg_sleep(0.3)'), 'T D: C:SELECT 1 Z:T', 'a transaction that cannot be replayed gets the grace period');
$other->put(query("$node, x FROM t"));
is($writer->ask('COMMIT'), 'C:COMMIT Z:I', 'it commits');
is($other->answer, 'T D:n2|101 C:SELECT 1 Z:I', 'a new statement has waited for the next primary');
done_testing();
