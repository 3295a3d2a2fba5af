# If the router lacks the memory to hold the responses of replicas, the primary gets those requests.
use strict;
use warnings;
use List::Util qw(sum);
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_max_memory = 64MB\nmax_connections = 120\nhot_standby_feedback = on");
$c->await_routers(1);
my @sessions = map { QuantaAuto->new($c, 1) } 1 .. 60;
my @others = map { QuantaSession->new($c, 1) } 1 .. 36;
$sessions[$_]->on_replica("m$_", query("SELECT --m$_")) for 0 .. $#sessions;

# With the same text, the router would send later queries straight to the primary.
my ($name, $sleep) = ('a', 'UNION ALL SELECT pg_sleep(600)::text');
$_->put(query("SELECT repeat('x', 1000) AS x" . $name++ . " FROM generate_series(1, 900) $sleep")) for @sessions;
my $sleepers = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};
$c->wait_for(sub { sum(map { $c->sql($_, $sleepers) } $c->all) >= @sessions }, 60, 'all queries sleep');

# The router keeps these requests, which fit only without the responses that it already holds.
my $holder = QuantaSession->new($c, 1);
$holder->sql('SELECT pg_advisory_lock(1)');
$_->put(query('SELECT pg_advisory_xact_lock_shared(1) --' . 'x' x 900_000)) for @others;
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', scalar @others, 'other sessions use that memory');
$holder->sql('SELECT pg_advisory_unlock(1)');
is_deeply([ map { $_->answer } @others ], [ ('T D: C:SELECT 1 Z:I') x @others ], 'and get their responses');

# A cancel request has no effect if it overtakes a query that is on its way to the primary.
$c->wait_for(sub { $_->cancel for @sessions; !grep { $c->sql($_, $sleepers) } $c->all }, 120, 'no query sleeps');
my @answers = map { $_->answer =~ s/.* (?=FATAL|E:)//sr } @sessions;
is_deeply(\@answers, [ ('E:57014 Z:I') x @sessions ], 'all readers have kept their sessions');
done_testing();
