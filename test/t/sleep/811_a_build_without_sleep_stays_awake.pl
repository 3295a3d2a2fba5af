# A data member that was built without sleep keeps the cluster awake, and such a router member warns of its settings.
use strict;
use warnings;
use QuantaNet;
use QuantaReduced qw(restart_with);
use QuantaSleep;
use Test::More;

my $c = QuantaSleep->new_cluster(n => 1);
restart_with($c, 1, 'reduced');
$c->await_primary;
$c->configure_sleep(sleep_after => '300ms');
$c->becomes(sub { $c->sleep_status('why_not') }, 'node n1: it was built without sleep', 'the member objects');
is($c->calls('sleep'), 0, 'and has not been stopped');

my $router = $c->{router};
restart_with($c, $router, 'reduced');
$c->becomes(sub { $c->log_of($router) }, qr/cannot stop or wake the cluster/, 'a router member warns');

done_testing();
