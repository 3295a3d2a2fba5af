# chained_calls.pl FILE...
#	Prints the statements of the form "PERFORM a(), b()".
#
# SQL does not define the order in which the expressions of a select list are evaluated, so each call with a side
# effect needs its own statement.
use strict;
use warnings;

local $/ = undef;
while (my $text = <<>>)
{
	# Comments and strings are reduced to their line breaks.
	$text =~ s{(--.*|'[^']*'|"[^"]*")}{$1 =~ tr/\n//cdr}ge;
	while ($text =~ /\bPERFORM\b([^;]*)/gi)
	{
		my ($list, $line) = ($1, 1 + substr($text, 0, $-[0]) =~ tr/\n//);
		1 while $list =~ s/[(\[][^()\[\]]*[)\]]/ /;
		$list =~ s/(?<!DISTINCT )\bFROM\b.*//si;
		print "$ARGV:$line: PERFORM has several expressions; use one statement for each\n" if $list =~ /,/;
	}
}
