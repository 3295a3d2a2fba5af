# Transfers across the shards of the real Citus, while primaries of the coordinator and the workers are killed, cut
# off and switched over, and the rebalancer moves shards.  QUANTADB_SEED and QUANTADB_FAULTS choose the faults.
use strict;
use warnings;
use QuantaNet;
use QuantaCitus qw(require_citus new_groups add_shard on_primary open_bank start_process stop_processes start_tellers audit);
use List::Util qw(max shuffle);
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time sleep);

require_citus();
my $seed = $ENV{QUANTADB_SEED} // 1;
my $faults = $ENV{QUANTADB_FAULTS} // 12;
BAIL_OUT('QUANTADB_SEED and QUANTADB_FAULTS must be numbers') if "$seed $faults" !~ /^\d+ \d+$/;
note("seed $seed, $faults faults");

my $net = QuantaNet->new(9);
my @groups = new_groups($net, qw(coordinator w1 w2));
my ($c, @workers) = @groups;
add_shard($c, $_) for @workers;
open_bank($c);
on_primary($_, q{SELECT quantadb_set('lease_duration', '2s'), quantadb_set('failover_timeout', '3s')}) for @groups;

# Drains a worker and fills it again, for ever.  A job with a failed move is replaced, since Citus would wait
# longer before each new attempt.
sub rebalance
{
	my ($goes_on) = @_;
	for (my $round = 0; $goes_on->(); sleep 0.5)
	{
		my $ask = sub { my ($code, $out) = $c->ask($c->primary || 1, $_[0], timeout => 60); return $code == 0 ? $out : undef };
		my $jobs = $ask->(q{SELECT count(*), count(*) FILTER (WHERE t.retry_count > 0) FROM pg_dist_background_job j
			JOIN pg_dist_background_task t USING (job_id) WHERE j.state IN ('scheduled', 'running')}) // next;
		$ask->('SELECT citus_rebalance_stop()') if $jobs !~ /\|0$/;
		next if $jobs ne '0|0';
		my $empty = (0, $workers[0]{port}, 0, $workers[1]{port})[ ++$round % 4 ];
		$ask->("SELECT citus_set_node_property('localhost', $_->{port}, 'shouldhaveshards', $_->{port} <> $empty)") for @workers;
		$ask->('SELECT citus_rebalance_start()');
	}
	return;
}

# Two more transfers of every teller: the first may have begun before now.
sub await_progress
{
	for my $file (map { glob "$_->{dir}/teller.*" } @groups)
	{
		my $size = -s $file;
		$c->wait_for(sub { (() = substr(QuantaCluster::slurp($file), $size) =~ /\tdone\t/g) >= 2 }, 90, "transfers succeed in $file");
	}
	return;
}

sub await_other_primary
{
	my ($group, $old) = @_;
	$group->wait_for(sub { grep { $group->state($_) eq 'primary' } $group->all_but($old) }, 60, "$group->{name} has a new primary");
	return;
}

# Seconds from now until no running primary has a transaction that was prepared before now.
sub time_doubt
{
	my ($group, $old) = @_;
	my $opened = time;
	for my $other (@groups)
	{
		my @nodes = $other == $group ? $group->all_but($old) : $other->all;
		my $older = "SELECT count(*) FROM pg_prepared_xacts WHERE prepared < to_timestamp($opened) HAVING NOT pg_is_in_recovery()";
		$c->wait_for(sub { grep { ($other->ask($_, $older))[1] eq '0' } @nodes }, 60, "$other->{name} has nothing in doubt");
	}
	return time - $opened;
}

# Each returns the function that repairs the fault.  A primary that is cut off from its own group only can still
# reach the other groups, and do harm there.
my %inflict = (
	kill => sub { my ($group, $p) = @_; $group->kill_all($p); sub { $group->start($p) } },
	switchover => sub { my ($group, $p, $choice) = @_; $group->promote(($group->all_but($p))[$choice]); sub { } },
	partition => sub { my ($group, $p) = @_; $net->cut($group->{first} + $p, $group->{first} + $_) for $group->all_but($p); sub { $net->heal } },
	isolation => sub { my ($group, $p) = @_; $net->isolate($group->{first} + $p); sub { $net->heal } });

my @processes = (start_tellers($c, $seed, 1 .. 4), start_tellers($workers[0], $seed, 5), start_process(\&rebalance));
$c->wait_for(sub { (() = map { glob "$_->{dir}/teller.*" } @groups) == 5 }, 60, 'all tellers work');
await_progress();

# Every twelve faults have each kind in each group.
srand($seed);
my @plan;
push @plan, shuffle(map { my $group = $_; map { [ $group, $_, int(rand(2)), rand(1) ] } sort keys %inflict } @groups) while @plan < $faults;
my @doubts;
for my $number (1 .. $faults)
{
	my ($group, $kind, $choice, $delay) = @{ $plan[ $number - 1 ] };
	sleep $delay;				# varies the step of the shard move that the fault meets
	my $p = $group->await_primary;
	my $began = time;
	my $repair = $inflict{$kind}->($group, $p, $choice);
	await_other_primary($group, $p);
	push @doubts, time_doubt($group, $p);
	$repair->();
	$group->wait_complete(120);
	await_progress();
	note(sprintf('fault %d at %.3f: %s of n%d in %s; in doubt for %.2f s; over after %.1f s',
			$number, $began, $kind, $p, $group->{name}, $doubts[-1], time - $began));
}
my $moves = q{SELECT count(*) FROM pg_dist_background_task WHERE status = 'done' AND command LIKE '%citus_move_shard_placement%'};
my $moved = on_primary($c, $moves);
$c->wait_for(sub { on_primary($c, $moves) > $moved }, 120, 'shards can still be moved');
stop_processes(@processes);
note("$moved shard moves completed during the faults");
note(sprintf('median time in doubt: %.2f s', (sort { $a <=> $b } @doubts)[ @doubts / 2 ])) if @doubts;
timing_ok(max(0, @doubts), '<', 2, 'seconds in doubt after a new primary');
audit(@groups);
is(on_primary($c, 'SELECT count(*) FROM quantadb_shards WHERE why_not IS NULL AND in_doubt = 0'), 3, 'all groups are fit');

done_testing();
