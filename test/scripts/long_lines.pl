# long_lines.pl FILE...
#	Prints the lines of C source that are wider than 120 columns, with tabs of four.
#
# PostgreSQL's style leaves a message unbroken, so the longest string of a line does not count if it has
# several words.  test/scripts/long-lines has the digests of the lines that predate this check.  They
# are tolerated in any file until they are edited.  Never add to that list.
use strict;
use warnings;
use Digest::MD5 qw(md5_hex);
use List::Util qw(max);
use Text::Tabs qw(expand $tabstop);

my $limit = 120;
$tabstop = 4;

open(my $list, '<', 'test/scripts/long-lines') or die "could not open \"test/scripts/long-lines\": $!\n";
my %tolerated = map { $_ => 1 } map { split } <$list>;
close $list;

while (my $line = <<>>)
{
	chomp $line;
	my $width = length expand($line);
	next if $width <= $limit;
	my $message = max(0, map { length } grep { /^".* / } $line =~ /'(?:[^'\\]|\\.)'|"(?:[^"\\]|\\.)*"/g);
	my $digest = substr(md5_hex($line =~ s/^\s+//r), 0, 8);
	print "$ARGV:$.: line has $width columns, but the limit is $limit [$digest]\n"
	  if $width - $message > $limit && !$tolerated{$digest};
}
continue
{
	close ARGV if eof;			# restarts the line numbers
}
