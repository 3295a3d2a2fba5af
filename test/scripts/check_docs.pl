#!/usr/bin/env perl
# check_docs.pl
#	Check that links, file names and citations resolve, and that the reference is complete.
#
# The docs are README.md, CHANGELOG.md, docs/*.md and every README under src and test.  In the docs:
#	[text](target#part)		the file must exist and have a heading with that anchor
#	`wal/stream.c`			the file must exist relative to the top directory, src, test, docs or
#							the page; `t/020` is the test with that number
# In the code and the tests:
#	I7						must be a row in the table of invariants in docs/protocol.md
#	postgres.md 8			must be a numbered fact in docs/postgres.md
#	wal/stream.c			must be a file under src
#
# docs/reference.md must list every setting, SQL function, metric and journal event.  Each view and
# each function with OUT parameters must have a section there that lists exactly its columns, in
# order and with their types.
#
# Prints TAP-like lines.  Part of "make layers".
use strict;
use warnings;
use File::Basename qw(dirname);
use File::Find qw(find);

chdir(dirname($0) . '/../..') or die "cannot enter the checkout: $!";

my %text;							# files that were read
my $failed = 0;

sub slurp
{
	my ($path) = @_;
	return $text{$path} //= do {
		open(my $f, '<', $path) or die "$path: $!";
		local $/ = undef;
		my $all = <$f>;
		close $f;
		$all;
	};
}

sub result
{
	my ($name, @complaints) = @_;
	print @complaints ? 'not ok' : 'ok', " - docs: $name\n";
	print "#   $_\n" for @complaints;
	$failed = 1 if @complaints;
	return;
}

sub files_below
{
	my ($pattern, @folders) = @_;
	my @found;
	find({ no_chdir => 1, wanted => sub { push @found, $_ if -f && /$pattern/ } }, @folders);
	@found = sort @found;
	return @found;
}

# The anchor that GitHub and other viewers generate for a heading.
sub anchors
{
	my ($markdown) = @_;
	my %seen;
	$markdown =~ s/^```.*?^```//gms;
	for my $heading ($markdown =~ /^#+[ ]+(.*?)\s*$/gm)
	{
		my $anchor = lc $heading;
		$anchor =~ s/[^\w\s-]//g;
		$anchor =~ s/\s/-/g;
		$seen{$anchor} = 1;
	}
	return \%seen;
}

sub bad_links
{
	my ($page, $markdown) = @_;
	my @bad;
	while ($markdown =~ /\]\(([^()\s]+)\)/g)
	{
		my ($target, $part) = split /#/, $1, 2;
		next if $target =~ /^\w+:/;
		my $path = $target eq '' ? $page : dirname($page) . "/$target";
		if (!-e $path) { push @bad, "$page: no file $target" }
		elsif (defined $part && !anchors($target eq '' ? $markdown : slurp($path))->{$part})
		{
			push @bad, "$page: no heading #$part in $path";
		}
	}
	return @bad;
}

my $suffix = qr/[.](?:c|h|md|pl|pm|t|sh|pml|ya?ml|json|html|sql|diff)/;
my $folder = qr/(?:src|test|docs|sql|expected|t|unit|sim|fuzz|chaos|bench|scripts|lib)/;

sub bad_names
{
	my ($page, $markdown) = @_;
	my @bad;
	my @places = ('.', 'src', 'test', 'test/t', 'test/unit', 'docs', dirname($page));
	$markdown =~ s/^```.*?^```//gms;
	while ($markdown =~ /`([\w.*\/-]+)`/g)
	{
		my $name = $1;
		next if $name =~ /NNN|NAME/;
		$name =~ s{^t/(?=\d)}{t/*/};	# a test is cited without the directory of its subject
		next unless $name =~ /^[\w*][\w.*\/-]*$suffix$/ || $name =~ m{^$folder/[\w*]};
		push @bad, "$page: no file $name"
		  unless grep { my @found = glob("$_/$name $_/${name}_* $_/$name.*"); grep { -e } @found } @places;
	}
	return @bad;
}

my %invariant = map { $_ => 1 } slurp('docs/protocol.md') =~ /^\| (I\d+) \|/gm;
my %fact = map { $_ => 1 } slurp('docs/postgres.md') =~ /^\*\*(\d+)[.] /gm;
my $ours = join '|', map { s{^src/|/$}{}gr } glob('src/*/');

sub bad_citations
{
	my ($file, $code) = @_;
	my @bad;
	while ($code =~ /\b(I\d+)\b|\bpostgres[.]md\s+(\d+)|\b(hazards? \d+)|\b((?:$ours)(?:\/\w+)+[.][ch])\b|(?<![\w-])([a-z]\w*[.]md)\b/g)
	{
		my ($rule, $number, $old, $name, $page) = ($1, $2, $3, $4, $5);
		push @bad, "$file: $rule is no row of docs/protocol.md" if defined $rule && !$invariant{$rule};
		push @bad, "$file: docs/postgres.md has no fact $number" if defined $number && !$fact{$number};
		push @bad, "$file: \"$old\" is defined nowhere: cite docs/postgres.md" if defined $old;
		push @bad, "$file: no file src/$name" if defined $name && !-f "src/$name";
		push @bad, "$file: no page docs/$page" if defined $page && !-f "docs/$page" && !-f dirname($file) . "/$page";
	}
	return @bad;
}

# The names that the code defines but the reference omits.
sub missing
{
	my ($what, $least, @names) = @_;
	my $reference = slurp('docs/reference.md');
	my %names = map { $_ => 1 } @names;
	return "the check finds only " . keys(%names) . " ${what}s in the code" if keys %names < $least;
	return map { "no $what $_" } grep { $reference !~ /`\Q$_\E\b/ } sort keys %names;
}

sub all_of
{
	return join "\n", map { slurp($_) } glob "@_";
}

my %type_name = (int => 'integer', bool => 'boolean');

# Map the heading of each view and row-returning function to its columns, as "name type".
sub result_columns
{
	my ($sql) = @_;
	my %columns;
	while ($sql =~ /^CREATE (?:OR REPLACE )?FUNCTION (\w+)\((.*?)^AS /gms)
	{
		my ($function, $signature) = ($1, $2);
		my @out;
		push @out, "$1 " . ($type_name{$2} // $2) while $signature =~ /\bOUT "?(\w+)"? ([\w\[\]]+)/g;
		$columns{"$function()"} = \@out if @out;
	}

	# A view is documented instead of the function that it selects from.
	while ($sql =~ /^CREATE (?:OR REPLACE )?VIEW (\w+)([^;]*);/gm)
	{
		my ($view, $query) = ($1, $2);
		my ($list, $function) = $query =~ /^\s+AS SELECT (\*|[\w, ]+) FROM (\w+\(\))$/;
		die "cannot determine the columns of view $view" unless defined $function && $columns{$function};
		$columns{$view} = [ grep { $list eq '*' || (/^(\w+)/ && $list =~ /\b$1\b/) } @{ delete $columns{$function} } ];
	}
	return \%columns;
}

sub bad_columns
{
	my ($columns, $least, $reference) = @_;
	my %section = $reference =~ /^### (\S+)\n(.*?)(?=^#|\z)/gms;
	my @bad;
	return 'the check finds only ' . keys(%$columns) . ' views and row-returning functions' if keys %$columns < $least;
	for my $object (sort keys %$columns)
	{
		if (!defined $section{$object})
		{
			push @bad, "no section \"### $object\"";
			next;
		}
		my @defined = @{ $columns->{$object} };
		my @listed = map { s/` [|] `/ /r } $section{$object} =~ /^[|] `(\w+` [|] `[^`]+)` [|]/gm;
		my %defined = map { $_ => 1 } @defined;
		my %listed = map { $_ => 1 } @listed;
		my @wrong = (
			(map { "$object: column \"$_\" is not documented" } grep { !$listed{$_} } @defined),
			(map { "$object: documented column \"$_\" does not exist" } grep { !$defined{$_} } @listed));
		push @wrong, "$object: columns are not in the order of their definition" if !@wrong && "@listed" ne "@defined";
		push @bad, @wrong;
	}
	return @bad;
}

my @undocumented = (
	missing('setting', 25, all_of('src/base/*.c') =~ /"(quantadb[.]\w+)"\s*,/g),
	missing('function', 25, grep { !/_(?:get_\w+|handler|check_loaded)$/ } all_of('sql/*.sql') =~ /^CREATE (?:OR REPLACE )?(?:FUNCTION|VIEW) (\w+)/gm),
	missing('metric', 40, all_of('src/http/metrics.c') =~ /\bput_(?:one|family|states|histogram|stream)\(out,[^"()]*"(?!gauge|counter|histogram)(\w+)"/g),
	missing('event', 30, grep { defined }
		  all_of('src/*/*.c src/*/*/*.c') =~ /\bqdb_(?:note_event|add_journal)\([^"()]*"(\w+)"(?: : "(\w+)")?/g));

# Test the checks themselves: one that detects nothing would always pass.
my @planted = (
	bad_links('README.md', 'see [that](docs/nowhere.md) and [this](docs/protocol.md#nowhere)'),
	bad_names('README.md', 'see `core/nowhere.c`, `t/999` and `docs/nowhere.md`'),
	bad_citations('src/core/x.c', '/* I99, postgres.md 999, hazards 8, core/nowhere.c, nowhere.md */'));
result('what leads nowhere is noticed', @planted == 10 ? () : @planted);

# Column b is documented only in the wrong section, c has the wrong type, and h() has no section.
my $planted_sql = <<'SQL';
CREATE FUNCTION f(OUT a int, OUT "b" text[], OUT c bool) RETURNS SETOF record
AS 'f' LANGUAGE C;
CREATE VIEW v AS SELECT * FROM f();
CREATE FUNCTION g(x int, OUT a int, OUT b text[])
AS 'g' LANGUAGE C;
CREATE FUNCTION h(OUT a int)
AS 'h' LANGUAGE C;
SQL
my $planted_reference = <<'REFERENCE';
### v
| `a` | `integer` |
| `c` | `text` |
### g()
| `b` | `text[]` |
| `a` | `integer` |
REFERENCE
my @planted_columns = bad_columns(result_columns($planted_sql), 3, $planted_reference);
result('undocumented columns are detected', @planted_columns == 5 ? () : ('expected 5 complaints', @planted_columns));

my @pages = ('README.md', 'CHANGELOG.md', glob('docs/*.md'), files_below(qr{/README(?:[.]md)?$}, 'src', 'test'));
result('every link leads somewhere', map { bad_links($_, slurp($_)) } @pages);
result('every file that is named is there', map { bad_names($_, slurp($_)) } @pages);
result('every citation in the code leads somewhere',
	map { bad_citations($_, slurp($_)) } grep { !m{/check_docs[.]pl$} } files_below(qr{(?:[.](?:[ch]|pl|pm|sh|pml)|README(?:[.]md)?)$}, 'src', 'test', 'scripts', 'docs'));
result('the reference is complete', @undocumented);
result('the reference lists every result column', bad_columns(result_columns(all_of('sql/*.sql')), 16, slurp('docs/reference.md')));
exit $failed;
