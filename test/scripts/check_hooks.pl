#!/usr/bin/env perl
# check_hooks.pl
#	Check that each hook into the server is installed only by the owner that the manual names.
#
# A hook is a global variable in the server's headers whose type is a function pointer, or a struct that
# consists mostly of them.  A file installs it by assigning to it or to a part of it, or by taking its
# address.  Signal handlers and a few other callbacks are installed by the calls in %CALLS.
#
# The table under $HEADING has the names in its first column, and the owners in its second.
#
# Prints TAP-like lines.  Part of "make layers".
use strict;
use warnings;
use File::Basename qw(dirname);
use File::Find qw(find);

chdir(dirname($0) . '/../..') or die "cannot enter the checkout: $!";

my $PAGE = 'docs/internals/postgres.md';
my $HEADING = '### Owners of hooks';

# A background worker that installs one of the server's standard handlers replaces nothing.
my %CALLS = (
	'sigaction()' => qr/\b(?:sigaction|qdb_wrap_signal)\(/,
	(map { ("$_()" => qr/\b$_\(/) } qw(signal atexit pthread_atfork RegisterXactCallback)),
	'pqsignal()' => qr/\bpqsignal\(\w+, (?!die\)|SignalHandlerFor)/,
	'qdb_check_hook()' => qr/\bqdb_check_hook\([^;=]*\)\s*=(?!=)/);

my $failed = 0;

sub slurp
{
	my ($path) = @_;
	open(my $f, '<', $path) or die "$path: $!";
	local $/ = undef;
	my $all = <$f>;
	close $f;
	return $all;
}

sub result
{
	my ($name, @complaints) = @_;
	print @complaints ? 'not ok' : 'ok', " - hooks: $name\n";
	print "#   $_\n" for @complaints;
	$failed = 1 if @complaints;
	return;
}

sub output_of
{
	my (@command) = @_;
	open(my $pipe, '-|', @command) or die "cannot run $command[0]: $!";
	my $line = <$pipe>;
	close $pipe or die "$command[0] failed";
	chomp $line;
	return $line;
}

sub without_text
{
	my ($code) = @_;
	return $code =~ s{/[*].*?[*]/|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)+'}{ }gsr;
}

# Map the C files below a directory, by their relative names, to their code.
sub code_below
{
	my ($top) = @_;
	my %code;
	my $add = sub { $code{ substr($_, length "$top/") } = without_text(slurp($_)) if /[.][ch]$/ };
	find({ no_chdir => 1, wanted => $add }, "$top/");
	return \%code;
}

sub hooks_of_server
{
	my ($headers) = @_;
	my (%is_hook_type, @hooks);
	$is_hook_type{$_} = 1 for $headers =~ /^typedef [\w\s*]+\([*](\w+)\)\s*\(/gm;
	while ($headers =~ /^typedef struct\s*\w*\s*[{]([^{}]*)[}]\s*(\w+);/gm)
	{
		my ($body, $type) = ($1, $2);
		my @members = $body =~ /([^;]+);/g;
		my $functions = grep { /\([*]\w+\)/ || (/(\w+)/ && $is_hook_type{$1}) } @members;
		$is_hook_type{$type} = 1 if 2 * $functions > @members;
	}
	while ($headers =~ /^extern (?:(?:PGDLLIMPORT|const) )*(\w+)[\s*]+(\([*])?(\w+)(?:\)\s*\(|[\[;])/gm)
	{
		push @hooks, $3 if defined $2 || $is_hook_type{$1};
	}
	return @hooks;
}

# Map each hook or call to the set of files that install it.
sub installers
{
	my ($code, @hooks) = @_;
	my $hook = join '|', @hooks;
	my $part = qr/\[[^;=]*?\]|(?:[.]|->)\w+/;
	my %files;
	for my $file (keys %$code)
	{
		my $text = $code->{$file};
		$files{$_}{$file} = 1 for $text =~ /(?<![\w.>])($hook)(?:$part)*\s*=(?!=)/g;
		$files{$_}{$file} = 1 for $text =~ /(?<!&)&($hook)\b/g;
		$files{$_}{$file} = 1 for grep { $text =~ $CALLS{$_} } keys %CALLS;
	}
	return \%files;
}

sub listed_owners
{
	my ($table) = slurp($PAGE) =~ /^\Q$HEADING\E\n(.*?)^#/ms or die "$PAGE has no section \"$HEADING\"";
	my %owners;
	while ($table =~ /^[|]([^|]*)[|]([^|]*)[|]/gm)
	{
		my ($names, $files) = ($1, $2);
		for my $name ($names =~ /`([^`]+)`/g)
		{
			$owners{$name}{$_} = 1 for $files =~ /`([^`]+)`/g;
		}
	}
	return \%owners;
}

sub differences
{
	my ($found, $listed) = @_;
	my @bad;
	for my $name (keys %$found)
	{
		my $why = $listed->{$name} ? 'but is not its owner' : "which is not in $PAGE";
		my $owners = $listed->{$name} // {};
		push @bad, map { "src/$_ installs $name, $why" } grep { !$owners->{$_} } keys %{ $found->{$name} };
	}
	for my $name (keys %$listed)
	{
		my @owners = keys %{ $listed->{$name} };
		push @bad, "$PAGE: $name has more than one owner" if @owners > 1 && !$CALLS{$name};
		push @bad, map { "$PAGE: src/$_ does not install $name" } grep { !($found->{$name} // {})->{$_} } @owners;
	}
	@bad = sort @bad;
	return @bad;
}

my $pg_config = $ENV{PG_CONFIG} || output_of('scripts/pg_config.sh');
my @hooks = hooks_of_server(join "\n", values %{ code_below(output_of($pg_config, '--includedir-server')) });
die 'found only ' . @hooks . " hooks in the server's headers" if @hooks < 25;

# PostgreSQL 19 has replaced the first with the second, and the source names both.
push @hooks, qw(get_relation_info_hook build_simple_rel_hook);

# The programs in src/bin and src/operator do not run in the server.
my $library = code_below('src');
delete @$library{ grep { m{^(?:bin|operator)/} } keys %$library };

result("$PAGE names the owner of every hook, and no other file installs one",
	differences(installers($library, @hooks), listed_owners()));

# Each case is the code of a.c, the table, and the expected complaint.
my %owned = (planner_hook => { 'a.c' => 1 });
my @planted = (
	[ 'ExplainOneQuery_hook = f;', {}, qr/not in/ ],
	[ 'RmgrTable[ids[0]].rm_redo = f;', {}, qr/not in/ ],
	[ 'WalReceiverFunctions->walrcv_send = f;', {}, qr/not in/ ],
	[ 'wrap(&PqCommMethods);', {}, qr/not in/ ],
	[ 'sigaction(SIGINT, &action, NULL);', { 'sigaction()' => { 'b.c' => 1 } }, qr/not its owner/ ],
	[ 'pqsignal(SIGINT, f);', {}, qr/not in/ ],
	[ 'planner_hook = f;', { planner_hook => { 'b.c' => 1 } }, qr/not its owner/ ],
	[ 'planner_hook = f;', { planner_hook => { 'a.c' => 1, 'b.c' => 1 } }, qr/more than one/ ],
	[ 'next = planner_hook == f; /* planner_hook = f; */', \%owned, qr/does not install/ ]);
my @missed = grep {
	my ($code, $table, $expected) = @$_;
	join("\n", differences(installers({ 'a.c' => without_text($code) }, @hooks), $table)) !~ $expected;
} @planted;
result('the check finds planted violations', map { "missed: $_->[0]" } @missed);

exit $failed;
