# QuantaRounds.pm
#	How benchmarks compare two things on a machine whose speed drifts: in many short rounds that
#	alternate between them.  A result is the median of the rounds' ratios, with an interval.
package QuantaRounds;

use strict;
use warnings;
use Exporter qw(import);
use List::Util qw(pairkeys);
use Test::More;

our @EXPORT_OK = qw(by_length setting alternate column ratios median interval summary target);

# The full form of a benchmark gives the manual's figures.  The short form only detects regressions.
sub by_length
{
	my ($full, $short) = @_;
	return ($ENV{QUANTADB_BENCH_LENGTH} // '') eq 'short' ? $short // $full : $full;
}

# The value of QUANTADB_BENCH_$name, which must be a positive integer.  The short form may have its own default.
sub setting
{
	my ($name, $full, $short) = @_;
	my $value = $ENV{"QUANTADB_BENCH_$name"} || by_length($full, $short);
	die "QUANTADB_BENCH_$name must be a positive integer, not \"$value\"\n" if $value !~ /^[1-9][0-9]*\z/;
	return $value;
}

# Takes pairs of a name and a function, and calls each function once per round.  The order rotates,
# and is reversed after each full rotation, so that neither a steady drift nor the place in a round favors
# a side.  Returns the list of results by name.
sub alternate
{
	my ($rounds, @sides) = @_;
	my %measure = @sides;
	my @names = pairkeys @sides;
	my %results;
	for my $round (1 .. $rounds)
	{
		push @{ $results{$_} }, scalar $measure{$_}->($round) for @names;
		push @names, shift @names;
		@names = reverse @names if $round % @names == 0;
	}
	return \%results;
}

# One figure from each round of a side whose results are hashes.
sub column
{
	my ($results, $key) = @_;
	return map { $_->{$key} // 0 } @$results;
}

# One side over the other, round by round.  $key selects a figure if the results are hashes.
sub ratios
{
	my ($ours, $theirs, $key) = @_;
	my ($top, $bottom) = map { defined $key ? [ column($_, $key) ] : $_ } $ours, $theirs;
	return map { $top->[$_] / $bottom->[$_] } 0 .. $#$top;
}

sub median
{
	my (@values) = @_;
	my @sorted = sort { $a <=> $b } @values;
	return ($sorted[ $#sorted / 2 ] + $sorted[ @sorted / 2 ]) / 2;
}

# A 95% confidence interval of the median, which assumes no distribution: the number of values below
# the true median is binomial.  With fewer than six values it is their range, and less than 95%.
sub interval
{
	my (@values) = @_;
	my @sorted = sort { $a <=> $b } @values;
	my ($skipped, $chance, $tail) = (0, 0.5**@sorted, 0.5**@sorted);
	while ($skipped < $#sorted / 2)
	{
		$chance *= (@sorted - $skipped) / ($skipped + 1);
		last if ($tail += $chance) > 0.025;
		$skipped++;
	}
	return @sorted[ $skipped, $#sorted - $skipped ];
}

sub summary
{
	my (@values) = @_;
	return sprintf '%.2f (%.2f to %.2f)', median(@values), interval(@values);
}

# Fails the benchmark if the median is beyond the limit.  A healthy build must keep every limit; see "Limits" in
# docs/internals/benchmarks.md.
sub target
{
	my ($what, $operator, $limit, @values) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return fail("$what: nothing was measured") if !@values || grep { !defined } @values;
	my $figure = @values > 1 ? summary(@values) : sprintf('%.2f', @values);
	return cmp_ok(median(@values), $operator, $limit, "$what: $figure, limit $operator $limit");
}

1;
