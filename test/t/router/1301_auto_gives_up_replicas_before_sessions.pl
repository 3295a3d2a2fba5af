# If the router lacks the memory to hold the responses of replicas, the primary gets those requests.
use strict;
use warnings;
use List::Util qw(sum);
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_max_memory = 64MB\nmax_connections = 140\nhot_standby_feedback = on");
$c->await_routers(1);
my @sessions = map { QuantaAuto->new($c, 1) } 1 .. 60;
my @others = map { QuantaSession->new($c, 1) } 1 .. 48;
my $holder = QuantaSession->new($c, 1);
my $sleepers = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};
my $waiters = 'SELECT count(*) FROM pg_locks WHERE NOT granted';

# The router keeps this request for as long as it waits.
my $long_request = query('SELECT pg_advisory_xact_lock_shared(1) --' . 'x' x 900_000);

# With the same text, the router would send later queries straight to the primary.
my $name = 'a';

sub begin_responses
{
	my ($rows) = @_;
	my $rest = "FROM generate_series(1, $rows) UNION ALL SELECT pg_sleep(600)::text";
	$sessions[$_]->on_replica("m$rows-$_", query("SELECT --m$rows-$_")) for 0 .. $#sessions;
	$_->put(query("SELECT repeat('x', 1000) AS x" . $name++ . " $rest")) for @sessions;
	$c->wait_for(sub { sum(map { $c->sql($_, $sleepers) } $c->all) >= @sessions }, 60, 'all queries sleep');
	$holder->sql('SELECT pg_advisory_lock(1)');
	return;
}

sub all_survive
{
	my (@waiting) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$holder->sql('SELECT pg_advisory_unlock(1)');
	is_deeply([ map { $_->answer } @waiting ], [ ('T D: C:SELECT 1 Z:I') x @waiting ], 'the others get responses');

	# A cancel request has no effect if it overtakes a query that is on its way to the primary.
	$c->wait_for(sub { $_->cancel for @sessions; !grep { $c->sql($_, $sleepers) } $c->all }, 120, 'no query sleeps');
	my @answers = map { $_->answer =~ s/.* (?=FATAL|E:)//sr } @sessions;
	return is_deeply(\@answers, [ ('E:57014 Z:I') x @sessions ], 'all readers have kept their sessions');
}

# Short responses are held until the budget is exceeded.  All of the other sessions together would not fit at all.
begin_responses(110);
my $on_primary = $c->sql(1, $sleepers);
my @waiting;
for my $other (@others)
{
	push @waiting, $other->put($long_request);
	$c->wait_for(sub { $c->sql(1, $waiters) == @waiting }, 60, 'another request waits');
	last if $c->sql(1, $sleepers) > $on_primary;
}
cmp_ok($c->sql(1, $sleepers), '>', $on_primary, 'short responses give way when the memory is exhausted');
all_survive(@waiting);

# These requests fit only without the long responses that the router already holds.
begin_responses(900);
@waiting = map { $_->put($long_request) } @others[ 0 .. 35 ];
$c->sql_becomes(1, $waiters, scalar @waiting, 'other sessions get the memory of long responses');
all_survive(@waiting);
done_testing();
