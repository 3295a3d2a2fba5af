# The snapshot of SELECT quantadb_promote() on a replica must not block replay when the primary removes
# rows that are visible to it.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => 'quantadb.switchover_grace = 5s');
$c->await_routers;
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
my $slow = QuantaSession->new($c, 1);
my ($writer, $asker) = map { local $c->node($_)->{router} = $c->node($_)->{sql}; QuantaSession->new($c, $_) } 1, 2;

$slow->sql('BEGIN; SELECT');
$asker->put(query('SELECT quantadb_promote()'));
$c->wait_for(sub { QuantaCluster::slurp($c->node(1)->{log}) =~ /starting switchover to/ }, 30, 'the switchover begins');
$writer->sql($_) for 'UPDATE t SET x = 2', 'VACUUM t';
$slow->sql('COMMIT');
like($asker->answer, qr/^T D:\d+ C:SELECT 1 Z:I$/, 'the caller gets its epoch');
is($asker->sql('SELECT x FROM t'), 2, 'and reads on');
done_testing();
