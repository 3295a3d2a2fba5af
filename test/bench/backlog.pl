# The write outage after kill -9 of the primary if standbys are behind in replay, on three nodes with
# default timeouts.  test/lib/c/slow_replay.c sets the rate of replay, which stays slow during the failover.
#
#	one		One standby is 60 s behind.  Rounds alternate with and without that, and the standbys take turns.
#	all		A load outruns the replay of both standbys, and quantadb.max_failover_time is 5 s.
#
#	QUANTADB_BENCH_WAYS		which of the two; both by default
#	QUANTADB_BENCH_RUNS		rounds of each (default 4)
#	QUANTADB_BENCH_BEHIND	seconds by which the one standby is behind (default 60)
#	QUANTADB_BENCH_SECONDS	length of the load before each kill (default 20)
use strict;
use warnings;
use POSIX ();
use QuantaBacklog qw(slow_replay_env limit_replay fall_behind);
use QuantaClient;
use QuantaCluster;
use QuantaRounds qw(setting alternate ratios median target);
use Test::More;
use Time::HiRes qw(sleep);

my $behind = setting(BEHIND => 60);
my $seconds = setting(SECONDS => 20);
my $limit_ms = 5000;
my $replay_rate = 2_000_000;

my $c = QuantaCluster->new_cluster(n => 3, quick => 1, env => \&slow_replay_env);

# Calls the function with the primary while clients write, kills that node, and returns the outage in ms.
sub outage_after
{
	my ($table, $prepare) = @_;
	my $old = $c->primary;
	$c->sql($old, "CREATE TABLE $table (x bigint PRIMARY KEY)");
	my @others = $prepare->($old);
	my @clients = QuantaClient::start($c, 4, $table);
	$c->wait_for(sub { scalar($c->acknowledged) >= 100 }, 60, '100 acknowledged rows');
	my $estimate = $c->sql($old, 'SELECT estimate_ms FROM quantadb_failover_estimate()');
	my $at = $c->kill_all($old);
	my $ms;
	$c->wait_for(sub { defined($ms = $c->outage_ms($at)) }, 60 + $behind, 'writes go on');
	QuantaClient::stop(@clients, @others);
	limit_replay($c, 0, $c->all);
	$c->start($old);
	$c->wait_complete(120);
	my $new = $c->primary;
	$c->wait_replayed($_, $new) for $c->all_but($new);
	is($c->missing_numbers($new, $table), 0, "$table: $ms ms, estimated $estimate ms, n$old to n$new, no row is lost");
	return $ms;
}

sub one_is_behind
{
	my $results = alternate(setting(RUNS => 4, 3),
		none => sub { outage_after("none_$_[0]", sub { }) },
		one => sub {
			my ($round) = @_;
			return outage_after("one_$round", sub { fall_behind($c, $_[0], ($c->all_but($_[0]))[ $round % 2 ], $behind) });
		});
	printf "no writes with one standby %d s behind: p50 %d ms; with none: p50 %d ms\n", $behind, map { median(@{ $results->{$_} }) } qw(one none);

	# Waiting for that standby would make the outage hundreds of times as long.
	return target('outage with one standby behind, over the outage with none',
		'<=', 4, ratios(@$results{qw(one none)}));
}

# One session commits large statements without waiting for the standbys, and returns its process.
sub outrun_replay
{
	my ($primary) = @_;
	limit_replay($c, $replay_rate, $c->all_but($primary));
	$c->sql($primary, 'DROP TABLE IF EXISTS bulk; CREATE TABLE bulk (x int, pad text)');
	my $pid = fork() // die "fork: $!";
	if ($pid == 0)
	{
		local $SIG{TERM} = 'DEFAULT';
		$c->sql_try($primary, q{SET synchronous_commit = off; DO 'BEGIN LOOP
			INSERT INTO bulk SELECT generate_series(1, 200000), repeat(''x'', 100); COMMIT; END LOOP; END'}, timeout => $seconds + 600);
		POSIX::_exit(0);
	}
	sleep $seconds;
	is($c->sql($primary, 'SELECT writers FROM quantadb_failover_estimate()'), 'slowed', 'the load outruns replay');
	return $pid;
}

sub all_are_behind
{
	$c->sql($c->primary, "SELECT quantadb_alter_system('quantadb.max_failover_time', '$limit_ms')");
	my @ms = map { outage_after("all_$_", \&outrun_replay) } 1 .. setting(RUNS => 4, 1);
	printf "no writes under a load that outruns replay, with a limit of %d ms: p50 %d ms (%s)\n", $limit_ms, median(@ms), "@ms";
	return target('that outage over the limit', '<=', 1.5, map { $_ / $limit_ms } @ms);
}

my $ways = $ENV{QUANTADB_BENCH_WAYS} || 'one all';
one_is_behind() if $ways =~ /\bone\b/;
all_are_behind() if $ways =~ /\ball\b/;
done_testing();
