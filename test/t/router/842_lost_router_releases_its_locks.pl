# The primary ends the idle transactions of a router whose machine has vanished, with default settings.
use strict;
use warnings;
use QuantaNet;
use QuantaAddress;
use Test::More;

my $net = QuantaNet->new(3);
my $c = QuantaAddress->new($net)->{cluster};
$c->sql(1, 'CREATE TABLE t (x int PRIMARY KEY)');
$c->await_routers(1);

my $session = QuantaAsyncSession->new($net->host(2), QuantaAddress::PORT, database => 'postgres');
$session->sql('BEGIN; INSERT INTO t VALUES (1)');

# TCP sends no keepalive while data is unacknowledged.
my @links = ($net->enter(1), 'ss', '-Htn', 'state', 'established', 'dst', $net->host(2), 'sport', $c->node(1)->{sql});
$c->wait_for(sub { QuantaAddress::output_of(@links) !~ /^\d+\s+[1-9]/m }, 30, 'the router acknowledges the response');
$net->unplug(2);
is(($c->sql_try(1, "SET lock_timeout = '60s'; INSERT INTO t VALUES (1)"))[2], '', 'another session can insert the row');
done_testing();
