#!/usr/bin/env perl
# check_released.pl
#	Checks that the SQL scripts of releases have the checksums in sql/released.sha256, and that
#	META.json names a file that exists.
#
# Prints TAP-like lines.  Part of "make layers".
use strict;
use warnings;
use Digest::SHA qw(sha256_hex);
use File::Basename qw(dirname);

chdir(dirname($0) . '/../..') or die "could not enter the checkout: $!\n";
my $failed = 0;

sub slurp
{
	my ($path) = @_;
	open(my $file, '<', $path) or die "could not open \"$path\": $!\n";
	my $text = do { local $/ = undef; <$file> };
	close $file;
	return $text;
}

sub result
{
	my ($name, @complaints) = @_;
	print @complaints ? 'not ok' : 'ok', " - released: $name\n", map { "#   $_\n" } @complaints;
	$failed = 1 if @complaints;
	return;
}

my %recorded = reverse split ' ', slurp('sql/released.sha256');
my %actual = map { $_ => sha256_hex(slurp($_)) } glob 'sql/*/released/*';
result('every script has a checksum', grep { !$recorded{$_} } sort keys %actual);
result('no script was changed or removed', grep { ($actual{$_} // '') ne $recorded{$_} } sort keys %recorded);
result('the files in META.json exist', grep { !-f } slurp('META.json') =~ /"(?:doc)?file": "(.*?)"/g);
exit $failed;
