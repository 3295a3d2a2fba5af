# Time from a request that wakes three voters to its commit, and from the start of a stock server to its
# first commit.  Both servers are started with pg_ctl, in alternating rounds, with the default timeouts.
#
# QUANTADB_BENCH_ROUNDS  default 11
use strict;
use warnings;
use QuantaRounds qw(setting ratios median summary target);
use QuantaSleep;
use Test::More;
use Time::HiRes qw(time sleep);

my $c = QuantaSleep->new_cluster(n => 3, quick => 1);
my $stock = QuantaCluster->new(n => 1);
$stock->create_first(1, no_preload => 1);
my $session = $c->session;
my $insert = 'INSERT INTO t VALUES (1)';
$_->sql(1, 'CREATE TABLE t (x int)') for $stock, $c;
$c->configure_sleep(sleep_after => '2s');

# "pg_ctl -w" looks only every 100 ms, so a client that keeps trying is served sooner.
sub start_stock
{
	my ($wait) = @_;
	$stock->stop(1);
	my $start = time;
	$stock->pg_ctl(1, $wait, '-l', $stock->node(1)->{log}, 'start') or die 'the stock server did not start';
	sleep 0.002 until (QuantaQuery::query(@{ $stock->node(1) }{qw(host sql)}, $insert))[0] == 0;
	return time - $start;
}

my (@wakes, @waited, @polled);
for (1 .. setting(ROUNDS => 11))
{
	$c->await_sleep;
	push @waited, start_stock('-w');
	push @polled, start_stock('-W');
	my $start = time;
	$session->sql($insert);
	push @wakes, time - $start;
}
printf "wake to first commit: median %.0f ms (%s)\n", 1000 * median(@wakes), join ' ', map { sprintf '%.0f', 1000 * $_ } @wakes;
printf "stock server, %s: median %.0f ms; ratio %s\n", $_->[0], 1000 * median(@{ $_->[1] }), summary(ratios(\@wakes, $_->[1]))
  for [ 'pg_ctl -w and then a commit', \@waited ], [ 'a client that tries every 2 ms', \@polled ];
target('a wake over the start of a stock server', '<=', 10, ratios(\@wakes, \@polled));
done_testing();
