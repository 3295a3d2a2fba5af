# The primary gives up a router that it cannot reach.  When the network returns, that router does not wait for good.
use strict;
use warnings;
use QuantaNet;
use QuantaAddress;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $net = QuantaNet->new(3);
my $c = QuantaCluster->new_cluster(net => $net, conf => 'quantadb.router_timeout = 10min');
$c->await_routers(1, 2);
my ($blocker, $session) = map { QuantaSession->new($c, $_) } 1, 2;
$blocker->sql('SELECT pg_advisory_lock(1)');
$session->put(query('SELECT 7 FROM pg_advisory_xact_lock(1)'));
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'advisory'}, 1, 'a statement is running');

# The router would retransmit a request that is not acknowledged, and get a reset in that way.
my @ss = qw(ss -Htn state established);
my @to_primary = ($net->enter(2), @ss, 'dst', $net->host(1), 'dport', $c->node(1)->{sql});
my @to_router = ($net->enter(1), @ss, 'dst', $net->host(2), 'sport', $c->node(1)->{sql});
$c->wait_for(sub { QuantaAddress::output_of(@to_primary) !~ /^\d+\s+[1-9]/m }, 30, 'the request is acknowledged');
like(QuantaAddress::output_of(@to_router), qr/\d/, 'the primary has a connection to the router');
$net->isolate(2);
$c->wait_for(sub { QuantaAddress::output_of(@to_router) eq '' }, 60, 'the primary gives it up');
$net->heal;
$blocker->sql('SELECT pg_advisory_unlock(1)');
is($session->answer, 'T D:7 C:SELECT 1 Z:I', 'the statement is sent again');
done_testing();
