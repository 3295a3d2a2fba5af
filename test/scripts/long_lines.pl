# long_lines.pl FILE...
#	Prints the lines of C, Perl, shell and SQL that are wider than 120 columns, with tabs of four.
#
# PostgreSQL's style leaves a message unbroken, so the longest string of a line of C does not count if
# it has several words.  In the other languages, a line may be wider if it has nothing but one string.
#
# test/scripts/long-lines has the digests of the lines that predate this check.  They are tolerated in any
# file until they are edited.  Never add to that list.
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

# A name such as "HINT =", and "format(", may precede the string.
my $string = qr/'(?:[^']|'')*'|"(?:[^"\\]|\\.)*"/;
my $only_a_string = qr/^\s*(?:\w+ =>? )?(?:format\()?E?(?:$string)[,;)]*$/;

while (my $line = <<>>)
{
	chomp $line;
	my $width = length expand($line);
	next if $width <= $limit;
	my $is_c = $ARGV =~ /[.][ch]$/;
	next if !$is_c && $line =~ $only_a_string;
	my $message = !$is_c ? 0 : max(0, map { length } grep { /^".* / } $line =~ /'(?:[^'\\]|\\.)'|"(?:[^"\\]|\\.)*"/g);
	my $digest = substr(md5_hex($line =~ s/^\s+//r), 0, 8);
	print "$ARGV:$.: line has $width columns, but the limit is $limit [$digest]\n"
	  if $width - $message > $limit && !$tolerated{$digest};
}
continue
{
	close ARGV if eof;			# restarts the line numbers
}
