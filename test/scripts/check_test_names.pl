#!/usr/bin/env perl
# check_test_names.pl
#	Checks that test/schedule and the documentation name only tests that exist.
#
#	`t/NAME`				must be a cluster test without its number, or a directory in test/t
#	make test ONLY=WORD		must select a test; so must the other targets that start the runner
#
# The changelog is left out, because it describes the past.  Prints TAP-like lines.  Part of "make layers".
use strict;
use warnings;
use File::Find qw(find);
use FindBin;
use lib "$FindBin::Bin/../runner";
use Schedule;

chdir("$FindBin::Bin/../..") or die "could not enter the checkout: $!\n";
my @tests = Schedule::all_tests(Schedule::read_file('test/schedule'));
my %known = map { ($_->{title} => 1, "$_->{subject}/$_->{title}" => 1, $_->{subject} => 1) }
  grep { $_->{file} && !$_->{on_18} } @tests;
my $target = qr/test(?:-(?:all|rest|timing|stress|versions|replay|citus))?|check-(?:long|assert|sanitize)/;
my $failed = 0;

sub unknown_names
{
	my ($page, $text) = @_;
	my @cited = $text =~ m{`t/((?:long/)?[a-z]\w*)`}g;
	my @selected = map { split ' ', tr/'//dr } $text =~ /\bmake (?:$target) (?:\w+=\w+ )*ONLY=('[^']*'|\w+)/g;
	return map { "$page: no test $_" } (grep { !$known{$_} } @cited),
	  grep { !/^[A-Z]+$/ && !eval { Schedule::named($_, @tests) } } @selected;
}

sub result
{
	my ($name, @complaints) = @_;
	print @complaints ? 'not ok' : 'ok', " - test names: $name\n", map { "#   $_\n" } @complaints;
	$failed = 1 if @complaints;
	return;
}

my @planted = unknown_names('page', q{`t/inert`, `t/iner`, `t/long/inert`, `make check-long ONLY='inert no_such'`});
result('unknown names are noticed', @planted == 3 ? () : ('expected 3 complaints', @planted));

my @pages = grep { $_ ne 'CHANGELOG.md' } glob '*.md';
find({ no_chdir => 1, wanted => sub { push @pages, $_ if m{[.]md$|/README$} } }, qw(docs sql src test));
result('every cited test exists', map { unknown_names($_, Schedule::read_file($_)) } sort @pages);
exit $failed;
