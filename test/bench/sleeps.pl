# Three voters sleep and wake many times under 100 open sessions, which send requests at random moments.
#
# QUANTADB_BENCH_SLEEPS  default 500
use strict;
use warnings;
use List::Util qw(max sum0);
use QuantaRounds qw(setting target);
use QuantaSession qw(execute parse sync);
use QuantaSleep;
use Test::More;
use Time::HiRes qw(time sleep);

my $wanted = setting(SLEEPS => 500, 50);
my $c = QuantaSleep->new_cluster(n => 3, quick => 1, conf => 'max_connections = 130');
$c->sql($c->await_primary, 'CREATE TABLE t (n int, session text)');
my @sessions = map { $c->session } 0 .. 99;
for my $i (0 .. $#sessions)
{
	$sessions[$i]->sql("SET bench.session = '$i'");
	$sessions[$i]->put(parse('add', q{INSERT INTO t VALUES ($1, current_setting('bench.session'))}), sync())->answer;
}

sub wal_megabytes { return map { sum0(map { -f $_ ? -s _ : 0 } glob($c->wal_folder($_) . '/*')) / 1e6 } $c->all }

my @before = wal_megabytes();
my (@rows, @errors, %found);
my ($growth, $logins, $next_report, $start) = (0, 0, 50, time);
local $| = 1;
srand(1);
$c->configure_sleep(sleep_after => '100ms');
while ($c->calls('sleep') < $wanted && @errors < 10)
{
	# The pauses cover the time in which the cluster is awake, prepares, stops, and sleeps.
	sleep rand 0.7;
	$found{ $c->sleep_status('state') }++ if rand() < 0.25;
	my %chosen = map { int rand @sessions => 1 } 0 .. rand 3;
	for my $i (sort keys %chosen)
	{
		$sessions[$i]->put(execute('add', scalar @rows), sync());
		push @rows, scalar(@rows) . "|$i";
	}
	if (rand() < 0.1) { eval { $c->session->sql('SELECT 1'); ++$logins } or push @errors, $@ }
	for my $i (sort keys %chosen)
	{
		my $answer = $sessions[$i]->answer;
		push @errors, "$answer " . ($sessions[$i]{error} // '') if $answer ne '2 C:INSERT 0 1 Z:I';
	}
	my @now = wal_megabytes();
	$growth = max($growth, map { $now[$_] - $before[$_] } 0 .. $#now);
	next if $c->calls('sleep') < $next_report;
	printf "# %d sleeps after %d s: %d errors, pg_wal has grown by at most %.0f MB\n", $next_report, time - $start, scalar @errors, $growth;
	$next_report += 50;
}
$c->configure_sleep(sleep_after => 0);
is_deeply(\@errors, [], 'no request or login fails');
is(scalar(grep { $sessions[$_]->sql('SHOW bench.session') eq $_ } 0 .. $#sessions), 100, 'all sessions are open and have their settings');
$c->wait_complete;
my $primary = $c->await_primary;
for my $i ($c->all)
{
	$c->wait_replayed($i, $primary) if $i != $primary;
	is_deeply([ split /\n/, $c->sql($i, 'SELECT * FROM t ORDER BY n') ], \@rows, "n$i has each row once");
}

# A member that lags, as after a rewind, keeps the segments of a few more timelines for a while.
my @after = wal_megabytes();
my $left = max(map { $after[$_] - $before[$_] } 0 .. $#after);
printf "%d sleeps, %d commits, %d logins; pg_wal of one node is up to %.0f MB larger, and was at most %.0f MB\n",
  $c->calls('sleep'), scalar @rows, $logins, $left, $growth;
printf "# a sample of the requests found the cluster %s\n", join ', ', map { "$_: $found{$_}" } sort keys %found;

# If the segments were not removed, each sleep would add 16 MB.
target('MB by which pg_wal has grown', '<=', 250, $left);
done_testing();
