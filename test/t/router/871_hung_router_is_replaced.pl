# A router that hangs is replaced, which ends the transactions of its clients.  One that is only idle stays.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => 'quantadb.router_timeout = 20s');
$c->await_routers;
$c->sql(1, 'CREATE TABLE t (x int PRIMARY KEY)');
my $session = QuantaSession->new($c, 2);
$session->sql('BEGIN; INSERT INTO t VALUES (1)');

my ($hung, $idle) = map { $c->sql($_, 'SELECT pid FROM quantadb_router') } 2, 3;
QuantaCluster::halt($hung);
is(($c->sql_try(1, "SET lock_timeout = '80s'; INSERT INTO t VALUES (1)"))[2], '', 'another session can insert the row');
kill 'CONT', $hung;
$c->await_routers(2);
isnt($c->sql(2, 'SELECT pid FROM quantadb_router'), $hung, 'the node has a new router');
is($c->sql(3, 'SELECT pid FROM quantadb_router'), $idle, 'an idle router stays');
done_testing();
