# Pool.pm
#	Runs tests side by side, and evaluates their TAP output.
package Pool;

use strict;
use warnings;
use List::Util qw(first sum0);
use POSIX ();
use Schedule;
use Time::HiRes qw(time);

my %running;					# by process ID

# Counts the checks in the output of a test.  A test that fails without saying so, or that
# checks nothing, counts as one failed check.
sub evaluate
{
	my ($output, $status) = @_;
	my %result = (passed => scalar(() = $output =~ /^ok\b/mg), failed => scalar(() = $output =~ /^not ok\b/mg));
	# A step that runs this runner elsewhere has summary lines, and one "ok" line for each test.
	my @totals = $output =~ /^(\d+) passed, \d+ failed/mg;
	$result{passed} += sum0(@totals) - (() = $output =~ /^ok {5}\S/mg) if @totals;
	if ($status == 0 && !$result{passed} && !$result{failed} && $output =~ /^1[.][.]0 # SKIP *(.*)/m)
	{
		$result{skipped} = $1 || 'no reason given';
	}
	elsif ($status != 0 || !$result{passed})
	{
		$result{failed} ||= 1;
	}
	return %result;
}

sub child_cpu_seconds
{
	my (undef, undef, $user, $system) = times;
	return $user + $system;
}

sub start
{
	my ($test, $slot, @command) = @_;
	my $pid = fork() // die "could not fork: $!\n";
	if ($pid == 0)
	{
		open(STDIN, '<', '/dev/null') && open(STDOUT, '>', $test->{log}) && open(STDERR, '>&', \*STDOUT) && exec @command;
		print STDERR "could not run \"@command\": $!\n";
		POSIX::_exit(127);
	}
	$running{$pid} = { test => $test, slot => $slot, began => time };
	return;
}

# Waits for the next test to end, and returns it with its result.
sub collect
{
	my $cpu = child_cpu_seconds();
	my $pid = wait;
	# As process 1 of a container, the runner also inherits orphans.
	$pid = wait while $pid > 0 && !$running{$pid};
	my $status = $?;
	my $job = delete $running{$pid} or die "could not wait for a test: $!\n";
	my $output = Schedule::read_file($job->{test}{log});
	$output .= "not ok - this test is required, but was skipped\n"
	  if $job->{test}{required} && $output =~ /^1[.][.]0 # SKIP/m;
	return { %{ $job->{test} }, evaluate($output, $status), output => $output, status => $status,
		took => time - $job->{began}, cpu => child_cpu_seconds() - $cpu };
}

# Runs the tests in their order, "jobs" at a time.  Those that start no servers mostly compute, and
# at most "computing" of them run at a time.  command_of is given a test and the number of its slot,
# and on_end each result.
sub run
{
	my (%args) = @_;
	my @waiting = @{ $args{tests} };
	my $free_slot = sub {
		my ($test) = @_;
		my %taken = map { $_->{slot} => 1 } values %running;
		my $computing = grep { !$_->{test}{server} } values %running;
		return !$test->{server} && $computing >= $args{computing} ? 0 : first { !$taken{$_} } 1 .. $args{jobs};
	};
	while (@waiting || %running)
	{
		my $next = first { $free_slot->($waiting[$_]) } 0 .. $#waiting;
		if (defined $next)
		{
			my ($test) = splice(@waiting, $next, 1);
			my $slot = $free_slot->($test);
			start($test, $slot, $args{command_of}->($test, $slot));
		}
		else
		{
			$args{on_end}->(collect());
		}
	}
	return;
}

# Ends the tests that are still running.
sub cancel
{
	kill 'TERM', keys %running;
	waitpid($_, 0) for keys %running;
	%running = ();
	return;
}

1;
