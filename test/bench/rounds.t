# Tests the statistics of the benchmarks.
use strict;
use warnings;
use QuantaRounds qw(setting alternate ratios median interval summary target);
use Test2::API qw(intercept);
use Test::More;

is(median(3, 1, 2), 2, 'the median of an odd number of values');
is(median(4, 1, 3, 2), 2.5, 'and of an even number');

# The ranks that the sign test's table gives for a two-sided level of 5%.
my %ranks = (1 => [ 1, 1 ], 5 => [ 1, 5 ], 6 => [ 1, 6 ], 9 => [ 2, 8 ], 15 => [ 4, 12 ], 21 => [ 6, 16 ], 100 => [ 40, 61 ]);
is_deeply([ interval(reverse 1 .. $_) ], $ranks{$_}, "the interval of $_ values") for sort { $a <=> $b } keys %ranks;

# A machine that gets 5% slower with each measurement makes neither of two equal sides look faster.
my $speed = 1000;
my $results = alternate(20, map { $_ => sub { return { rate => $speed *= 0.95 } } } qw(ours theirs));
is(summary(ratios(@$results{qw(ours theirs)}, 'rate')), '1.00 (0.95 to 1.05)', 'alternating rounds cancel a drift');

my $calls = 0;
my $places = alternate(6, map { $_ => sub { return $calls++ % 3 } } qw(a b c));
is(join('', sort @{ $places->{$_} }), '001122', "side $_ has each place equally often") for qw(a b c);

sub passes
{
	my (@arguments) = @_;
	my $events = intercept { target('a figure', @arguments) };
	return !grep { $_->causes_fail } @$events;
}
ok(passes('<=', 2, 1, 1, 9), 'one outlier keeps a limit');
ok(!passes('<=', 2, 1, 3, 3), 'a median beyond the limit fails');
ok(!passes('<=', 2, @$_), 'so does a figure that was not measured') for [], [undef];

for ([ full => undef, '21 4' ], [ short => undef, '7 4' ], [ short => 2, '2 2' ])
{
	local @ENV{qw(QUANTADB_BENCH_LENGTH QUANTADB_BENCH_RUNS)} = ($_->[0], $_->[1] // '');
	is(setting(RUNS => 21, 7) . ' ' . setting(RUNS => 4), $_->[2],
		"the $_->[0] form " . ($_->[1] ? 'obeys the variable' : 'has its defaults'));
}

local $ENV{QUANTADB_BENCH_RUNS} = '3 rounds';
like(eval { setting(RUNS => 5) } // $@, qr/QUANTADB_BENCH_RUNS must be a positive integer/, 'a bad setting is refused');
done_testing();
