# The witness keeps WAL from the last checkpoint on, which can be more than half of its limit.  A primary that restarts
# while the other data node is away still knows that this node lacks little (I39).
use strict;
use warnings;
use QuantaWitness;
use Test::More;

my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, conf => "quantadb.wal_retention_limit = 256MB\n");
$c->sql(1, 'CREATE TABLE t (n int)');
$c->sql(1, 'INSERT INTO t VALUES (0); SELECT pg_switch_wal()') for 1 .. 10;
$c->sql(1, 'INSERT INTO t VALUES (1)');
my $end = $c->sql(1, 'SELECT pg_current_wal_flush_lsn()');
$c->sql_becomes(1, "SELECT wal_end >= '$end' FROM quantadb_nodes WHERE name = 'n2'", 't', 'n2 has all WAL');
$c->kill_all($_) for 2, 1;
$c->start(1);
is($c->await_primary, 1, 'the primary is elected again');
is(($c->sql_try(1, 'INSERT INTO t VALUES (2)', timeout => 60))[0], 0, 'and commits beside the witness');
done_testing();
