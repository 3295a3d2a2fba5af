# If the router lacks the memory to hold the responses of replicas, the primary gets those requests.
use strict;
use warnings;
use List::Util qw(sum);
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_max_memory = 64MB\nmax_connections = 100\nhot_standby_feedback = on");
$c->await_routers(1);
my @sessions = map { QuantaAuto->new($c, 1) } 1 .. 60;
my @others = map { QuantaSession->new($c, 1) } 1 .. 28;
$sessions[$_]->on_replica("m$_", query("SELECT --m$_")) for 0 .. $#sessions;

# With the same text, the router would send later queries straight to the primary.
my ($name, $sleep) = ('a', 'UNION ALL SELECT pg_sleep(10)::text');
$_->put(query("SELECT repeat('x', 1000) AS x" . $name++ . " FROM generate_series(1, 900) $sleep")) for @sessions;
my $sleepers = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};
$c->wait_for(sub { sum(map { $c->sql($_, $sleepers) } $c->all) >= @sessions }, 60, 'all queries sleep');

# The router keeps these requests, which fit only without the responses that it already holds.
$_->put(query('SELECT pg_sleep(3) --' . 'x' x 900_000)) for @others;
is_deeply([ map { $_->answer } @others ], [ ('T D: C:SELECT 1 Z:I') x @others ], 'other sessions can use that memory');
my @answers = map { $_->answer =~ s/.* (?=C:|FATAL|E:)//sr } @sessions;
is_deeply(\@answers, [ ('C:SELECT 901 Z:I') x @sessions ], 'all sessions get their responses');
done_testing();
