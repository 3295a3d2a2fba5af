# A member that is down when its cluster finishes forming accepts writes afterward, even if the list
# has by then an entry without a vote.
use strict;
use warnings;
use Test::More;
use QuantaBootstrap;

my $c = QuantaBootstrap->new(n => 5, voters => [ 1 .. 4 ]);

sub list_of { my @nodes = @_; return "quantadb.voters = '" . join(', ', map { $c->entry($_) } @nodes) . "'" }

# Node 4 promises, but cannot join.  Node 5 never runs.
$c->configure(4, "wal_level = minimal\nmax_wal_senders = 0");
$c->create_with_data(1);
$c->create_first($_) for 2 .. 4;
$c->await_reason($_, qr/waiting for \Q${\ $c->entry(4)}\E to get a vote/, "n$_ knows of three voters") for 1 .. 3;
$c->stop(4);
my $primary = $c->await_primary;
my ($absent, $other) = grep { $_ != $primary } 1 .. 3;

$c->configure($other, list_of(1 .. 3));
$c->await_reason($other, qr/waiting for the primary to confirm/, 'a shorter list on a standby does not end the wait');
like(($c->sql_try($primary, 'INSERT INTO own VALUES (0)'))[2], qr/57P03/, 'and the primary refuses writes');

sub health { my ($i) = @_; return join ' ', $c->status($i)->{health}, ($c->http($i, '/cluster/health'))[0] }
$c->becomes(sub { health($_) }, 'unavailable 503', "as the status on n$_ says") for $primary, $other;
like($c->status($other)->{problems}[0]{cause}, qr/refuses writes: waiting for .* to get a vote/, 'with the reason');

$c->wait_for(sub { $c->status($primary)->{can_lose} > 0 }, 60, 'one voter may stop');
$c->stop($absent);
$c->configure($primary, list_of(1 .. 3));
$c->wait_for(sub { ($c->http($_, '/readiness'))[0] == 200 }, 60, "n$_ is ready") for $primary, $other;
$c->becomes(sub { health($_) }, 'degraded 200', "n$_ knows that writes are accepted") for $primary, $other;

$c->configure($_, list_of(1, 2, 3, 5)) for 1 .. 3;
$c->start($absent);
$c->becomes(sub { ($c->http($absent, '/readiness'))[0] }, 200, 'the member that was down becomes ready');
$c->await_cluster(1 .. 3);
$c->promote($absent);
is($c->await_cluster(1 .. 3), $absent, 'and accepts writes as the primary');

done_testing();
