#!/usr/bin/env perl
# check_docs.pl
#	Check that links, file names and citations resolve, and that the reference is complete.
#
# The docs are the Markdown files at the top and under docs, and every README under src and test.  In the docs:
#	[text](target#part)		the file must exist and have a heading with that anchor
#	`wal/stream.c`			the file must exist relative to the top directory, src, test, docs or
#							the page; `t/020` is the test with that number
# In the code and the tests:
#	I7						must be a row in the table of invariants in docs/internals/protocol.md
#	postgres.md 8			must be a numbered fact in docs/internals/postgres.md
#	router.md				must be a page in any directory of docs; with "docs/" in front, the whole path must be right
#	wal/stream.c			must be a file under src
#
# docs/reference must list every setting, SQL function, metric and journal event.  Each view and
# each function with OUT parameters must have a section there that lists exactly its columns, in
# order and with their types.  errors.md must have a section for exactly the SQLSTATEs that the code
# raises, and quote only messages that the code has.
#
# The runbook must list every problem and alert, and postgres.md every file that starts a thread.
# Every release in the changelog has the same headings.
#
# docs/README.md must list every page.  Only the pages on internals cite tests.
#
# Prints TAP-like lines.  Part of "make layers".
use strict;
use warnings;
use File::Basename qw(basename dirname);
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
	my @places = ('.', 'src', 'test', 'test/t', 'test/unit', 'test/model', 'docs', dirname($page));
	$markdown =~ s/^```.*?^```//gms;
	while ($markdown =~ /`([\w.*\/-]+)`/g)
	{
		my $name = $1;
		next if $name =~ /NNN|NAME/;
		next if $name =~ m{^t/(?:long/)?[a-z]\w*$};	# see check_test_names.pl
		$name =~ s{^t/(?=\d)}{t/*/};	# a test is cited without the directory of its subject
		next unless $name =~ /^[\w*][\w.*\/-]*$suffix$/ || $name =~ m{^$folder/[\w*]};
		push @bad, "$page: no file $name"
		  unless grep { my @found = glob("$_/$name $_/${name}_* $_/$name.*"); grep { -e } @found } @places;
	}
	return @bad;
}

my %invariant = map { $_ => 1 } slurp('docs/internals/protocol.md') =~ /^\| (I\d+) \|/gm;
my %fact = map { $_ => 1 } slurp('docs/internals/postgres.md') =~ /^\*\*(\d+)[.] /gm;
my @manual = files_below(qr/[.]md$/, 'docs');
my %page_name = map { basename($_) => 1 } @manual;
my $ours = join '|', map { s{^src/|/$}{}gr } glob('src/*/');

sub bad_citations
{
	my ($file, $code) = @_;
	my @bad;
	# The router's files are cited without their first directory.
	$code =~ s{(?<![\w/])(?=(?:proxy|backend)/\w)}{router/}g;
	while ($code =~ /\b(I\d+)\b|\bpostgres[.]md\s+(\d+)|\b(hazards? \d+)|\b((?:$ours)(?:\/\w+)+[.][ch])\b|(?<![\w-])([a-z]\w*[.]md)\b/g)
	{
		my ($rule, $number, $old, $name, $page) = ($1, $2, $3, $4, $5);
		push @bad, "$file: $rule is no row of protocol.md" if defined $rule && !$invariant{$rule};
		push @bad, "$file: postgres.md has no fact $number" if defined $number && !$fact{$number};
		push @bad, "$file: \"$old\" is defined nowhere: cite postgres.md" if defined $old;
		push @bad, "$file: no file src/$name" if defined $name && !-f "src/$name";
		push @bad, "$file: no page $page" if defined $page && !$page_name{$page} && !-f dirname($file) . "/$page";
	}
	return @bad, bad_paths($file, $code);
}

sub bad_paths
{
	my ($file, $code) = @_;
	return map { "$file: no file $_" } grep { !-e } $code =~ m{(?<![\w/\$-])(docs/[\w/-]+[.](?:md|pml))\b}g;
}

sub bad_style
{
	my ($page, $markdown) = @_;
	my @bad;
	return if $page =~ m{^docs/internals/};
	push @bad, "$page: cites the test \"$1\"" while $markdown =~ m{(\bt/\w[\w/]{2,}|ONLY='?\d{3}|\btests? \d{3}\b)}g;
	return @bad;
}

# The names that the code defines but the reference omits.
sub missing
{
	my ($what, $least, $reference, @names) = @_;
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
	my %section = $reference =~ /^###? (\S+)\n(.*?)(?=^#|\z)/gms;
	my @bad;
	return 'the check finds only ' . keys(%$columns) . ' views and row-returning functions' if keys %$columns < $least;
	for my $object (sort keys %$columns)
	{
		if (!defined $section{$object})
		{
			push @bad, "no section \"$object\"";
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

sub bad_problems
{
	my $runbook = slurp('docs/runbook.md');
	my %row = map { /"(\w+)", (\w+), "(\S+)"/ ? ($1 => "| [`$1`](#$3) | \L$2\E |") : () }
	  split /\n/, slurp('src/core/problems/kinds.h');
	my @alerted = map { split /[|]/ } slurp('packaging/monitoring/alerts.yml') =~ /\{name=~?"(.*?)"/g;
	return 'the check finds too few problems' if keys %row < 40 || @alerted < 20;
	return (map { "the runbook has no row $_" } grep { index($runbook, $_) < 0 } sort values %row),
	  map { "an alert names the unknown problem $_" } grep { !$row{$_} } @alerted;
}

# The complaints about the names that only the code or only the page has.
sub differences
{
	my ($what, $in_code, $in_page) = @_;
	my %in_code = map { $_ => 1 } @$in_code;
	my %in_page = map { $_ => 1 } @$in_page;
	return (map { "$what $_ is not documented" } grep { !$in_page{$_} } sort keys %in_code),
	  map { "documented $what $_ does not exist" } grep { !$in_code{$_} } sort keys %in_page;
}

sub bad_alerts
{
	my ($rules, $runbook) = @_;
	my %severity = $rules =~ /- alert: (\w+).*?\{severity: (\w+)\}/gs;
	return differences('alert', [ map { "[$_](#\L$_\E) | $severity{$_}" } keys %severity ],
		[ $runbook =~ /^[|] (\[Quantadb\w+\]\S+ [|] \w+) [|]/gm ]);
}

# The code omits the prefix of the names, but readers search for them with it.
sub bad_metrics
{
	my ($code, $reference) = @_;
	my @names =
	  $code =~ /put_(?:metric|one|family|states|histogram|stream)\(out,[^"()]*"(?!gauge"|counter"|histogram")(\w+)"/g;
	return differences('metric', [ map { "quantadb_$_" } @names ],
		[ map { /`(\w+)`/g } $reference =~ /^[|] (`[^|]*)/gm ]);
}

# Map PostgreSQL's macros and condition names to their SQLSTATEs.
sub sqlstate_names
{
	open(my $pipe, '-|', 'sh', '-c', '"$(scripts/pg_config.sh)" --sharedir') or die "cannot run pg_config: $!";
	chomp(my $sharedir = <$pipe> // '');
	close $pipe or die 'pg_config failed';
	my %sqlstate;
	for (split /\n/, slurp("$sharedir/errcodes.txt"))
	{
		my ($code, $kind, $macro, $condition) = /^(\w{5}) +([EWS]) +(ERRCODE_\w+) *(\w*)/ or next;
		$sqlstate{$macro} = $code;
		$sqlstate{$condition} //= $code if $kind eq 'E';
	}
	return \%sqlstate;
}

# The router writes its SQLSTATEs as strings.  Codes that are only compared are not raised.
sub raised_sqlstates
{
	my ($c, $sql, $sqlstate) = @_;
	$c =~ s/(?:[=!]=\s*|\bcase\s+)ERRCODE_\w+|\bERRCODE_TO_CATEGORY\b|"\w{5}"\)\s*[=!]=//g;
	$sql =~ s/--.*//g;
	my @names = ($c =~ /\b(ERRCODE_\w+)/g, $sql =~ /\bRAISE\s+([a-z_]+)\b/g, $sql =~ /\bERRCODE\s*:?=\s*'([a-z_]+)'/g);
	my @codes = ($c =~ /"((?:\d[0-9A-Z]|F0|HV|P0|XX|Q[A-Z])[0-9A-Z]{3})"/g,
		$sql =~ /\b(?:RAISE\s+SQLSTATE|ERRCODE\s*:?=)\s*'([0-9A-Z]{5})'/g);
	push @names, 'raise_exception' if grep { !/\bERRCODE\b/ } $sql =~ /\bRAISE\s+((?:EXCEPTION\b|USING\b|')[^;]*)/g;
	return @codes, map { $sqlstate->{$_} // $_ } @names;
}

# The lines of the code that have strings, with those strings as the user sees them.
sub string_lines
{
	my ($c, $sql) = @_;
	return join "\n", ($c =~ s/"\s*\n\s*"//gr =~ s/\\"/"/gr) =~ /(".*)/g, ($sql =~ s/''/'/gr) =~ /('.*)/g;
}

# A list item of the page begins with its messages, in which "..." stands for a value.
sub bad_messages
{
	my ($strings, $page) = @_;
	my @messages = map { /`([^`]+)`/g } $page =~ /^- ((?:`[^`]+`,?\s*)+):/gm;
	return map { "no message \"$_\" in the code" }
	  grep { my $pattern = join '.*', map { quotemeta } grep { length } split /[.]{3}/; $strings !~ /$pattern/ }
	  @messages;
}

sub bad_threads
{
	my ($page, @files) = @_;
	my ($section) = $page =~ /^### Threads\n(.*?)^#/ms;
	return differences('thread in', [ map { s{^src/}{}r } grep { slurp($_) =~ /\bpthread_create\(/ } @files ],
		[ ($section // '') =~ /^[|] `(\S+)` [|]/gm ]);
}

sub bad_releases
{
	my ($changelog) = @_;
	my $headings = 'Before you upgrade, Data loss, Wrong results, Security, Added, Changed, Fixed';
	my (undef, @releases) = split /^## /m, $changelog;
	my @bad = @releases ? () : 'there is no release';
	for my $release (@releases)
	{
		my @words = split ' ', $release;
		push @bad, "$words[0] must have the headings $headings" if join(', ', $release =~ /^###+ (.*)/gm) ne $headings;
	}
	return @bad;
}

my $c_code = join "\n", map { slurp($_) } files_below(qr/[.]c$/, 'src');
my $sql_code = all_of('sql/quantadb/[1-8]*.sql');
my $sql_reference = all_of('docs/reference/{functions,views}.md');
my @undocumented = (
	missing('setting', 25, slurp('docs/reference/settings.md'),
		grep { $_ ne 'quantadb.adopted' } $c_code =~ /"(quantadb[.]\w+)"\s*,/g),	# that one is internal
	missing('function', 25, $sql_reference,
		grep { !/_(?:get_\w+|handler|check_loaded)$/ } $sql_code =~ /^CREATE (?:OR REPLACE )?(?:FUNCTION|VIEW) (\w+)/gm),
	missing('event', 30, slurp('docs/reference/events.md'),
		grep { defined } $c_code =~ /\bqdb_(?:note_event|add_journal)\([^"()]*"(\w+)"(?: : "(\w+)")?/g));

# Test the checks themselves: one that detects nothing would always pass.
my @planted = (
	bad_links('README.md', 'see [that](docs/nowhere.md) and [this](docs/runbook.md#nowhere)'),
	bad_names('README.md', 'see `core/nowhere.c`, `t/999` and `docs/nowhere.md`'),
	bad_citations('src/core/x.c', '/* I99, postgres.md 999, hazards 8, core/nowhere.c, nowhere.md, docs/router.md */'),
	bad_style('docs/start/x.md', 'see `t/020`'));
result('what leads nowhere is noticed', @planted == 12 ? () : @planted);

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

# Each check of a list must fail on the real page if one entry is taken out of it.
sub check_list
{
	my ($name, $page, $check, @entries) = @_;
	my @bad = $check->(slurp($page));
	for my $entry (@bad ? () : @entries)
	{
		my @noticed = $check->(slurp($page) =~ s/$entry//r);
		push @bad, "the check does not notice that $entry is removed from $page" if !@noticed;
	}
	return result($name, @bad);
}

my $c_with_headers = join "\n", $c_code, map { slurp($_) } files_below(qr/[.]h$/, 'src');
my $current_sql = join "\n", map { slurp($_) } grep { !m{/released/} } files_below(qr/[.]sql$/, 'sql');
my @raised = raised_sqlstates($c_with_headers, $current_sql, sqlstate_names());
my $strings = string_lines($c_with_headers, $current_sql);

# These codes are raised by the engine, the router and PL/pgSQL.
check_list('the reference has every SQLSTATE', 'docs/reference/errors.md',
	sub { differences('SQLSTATE', \@raised, [ shift() =~ /^## (\w{5})$/gm ]) },
	map { qr/^## $_$/m } qw(40003 QD002 42P16));
check_list('the reference quotes real messages', 'docs/reference/errors.md',
	sub { bad_messages($strings, @_) }, qr/ too many(?= clients`)/);
check_list('the reference has every metric under its full name', 'docs/reference/metrics.md',
	sub { bad_metrics($c_code, @_) }, qr/quantadb_(?=can_lose_nodes)/);
check_list('the index of the runbook has every alert', 'docs/runbook.md',
	sub { bad_alerts(slurp('packaging/monitoring/alerts.yml'), @_) }, qr/^[|] \[QuantadbWakeFailed\].*\n/m);
check_list('every thread is documented', 'docs/internals/postgres.md',
	sub { bad_threads(@_, files_below(qr/[.]c$/, 'src')) }, qr/^[|] `\S*file_watch[.]c` .*\n/m);
check_list('every release has the same headings', 'CHANGELOG.md',
	sub { bad_releases(@_) }, qr/^### Before you upgrade\n/m);

my @pages = (qw(README.md CHANGELOG.md SECURITY.md), @manual, files_below(qr{/README(?:[.]md)?$}, 'src', 'test'));
result('every link leads somewhere', map { bad_links($_, slurp($_)) } @pages, 'CONTRIBUTING.md');
result('every file that is named is there', map { bad_names($_, slurp($_)) } @pages);
result('every citation in the code leads somewhere',
	map { bad_citations($_, slurp($_)) } grep { !m{/check_docs[.]pl$} } files_below(qr{(?:[.](?:[ch]|pl|pm|sh|pml)|README(?:[.]md)?)$}, 'src', 'test', 'scripts', 'docs'));
result('every page that the packaging names is there',
	map { bad_paths($_, slurp($_)) } files_below(qr/./, 'packaging'), files_below(qr/[.]1$/, 'src'));
result('the table of contents lists every page',
	grep { $_ ne 'README.md' && index(slurp('docs/README.md'), "]($_)") < 0 } map { s{^docs/}{}r } @manual);
result('pages cite no test', map { bad_style($_, slurp($_)) } 'README.md', @manual);
result('the runbook lists every problem, and the alerts name no other', bad_problems());
result('the reference is complete', @undocumented);
result('the reference lists every result column', bad_columns(result_columns($sql_code), 16, $sql_reference));
exit $failed;
