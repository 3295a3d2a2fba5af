# Schedule.pm
#	Which tests exist, and which of them a run selects.
#
# A test is a hash:
#	name		a cluster test's file name without ".pl", or the name of a step
#	title		that name without its number, as test/schedule and the manual have it
#	file		of a cluster test, and its subject, the directory below test/t
#	command		of a step that runs in the checkout as the calling user
#	server		the command of a test that starts servers
#	tiers		{quick}, {rest}, {timing}, {versions}, {citus} and {long}
#	large		it is in test/t/long, or needs the packages of "deps.sh long"
#	on_18		it runs on PostgreSQL 18 instead of the server under test
#	seconds		how long it usually takes
#	may_skip	it needs Citus or a later PostgreSQL, so a skip is expected
#	required	it fails instead of being skipped; set by run.pl
#	root		it needs root
#	disk		its data must be on a real file system
#	tools		it needs the packages of "deps.sh test"
package Schedule;

use strict;
use warnings;

my $default_seconds = 10;

sub read_file
{
	my ($path) = @_;
	open(my $file, '<', $path) or die "could not open \"$path\": $!\n";
	my $text = do { local $/ = undef; <$file> };
	close $file;
	return $text;
}

sub steps
{
	return (
		{ name => 'unit', command => [qw(bash test/unit/run.sh)] },
		{ name => 'regress', server => [qw(bash test/runner/regress.sh)] },
		{ name => 'layers', command => [qw(bash test/scripts/check_layers.sh)] },
		{ name => 'sim', command => [qw(bash test/sim/run.sh quick)] },
		{ name => 'sim_rest', command => [qw(bash test/sim/run.sh rest)] },
		{ name => 'runner', command => [qw(perl -Itest/runner test/runner/runner.t)] },
		{ name => 'build', command => [qw(bash test/build/run.sh)] },
		{ name => 'repo', command => [qw(bash test/packages/signing.sh)], tools => 1 },
		{ name => 'fuzz_corpus', command => [qw(bash test/fuzz/run.sh replay)] },
		{ name => 'chaos_check', command => [qw(perl -Itest/chaos test/chaos/check.t)] },
		{ name => 'rounds', command => [qw(perl -Itest/lib test/bench/rounds.t)] },
		{ name => 'chaos_shim', command => [qw(perl test/chaos/shim.t)] },
		{ name => 'chaos_recorder', command => [qw(perl -Itest/lib -Itest/chaos test/chaos/recorder.t)] },
		{ name => 'lint', command => [qw(bash test/scripts/lint.sh)], tools => 1 },
		{ name => 'docs', command => [ qw(sh -c), 'bash scripts/docs.sh && echo "ok - the site builds"' ], tools => 1 },
		{ name => 'model', command => [qw(sh test/scripts/model.sh quick)], tools => 1 },
		{ name => 'chart', command => [qw(bash test/kubernetes/chart.sh)], tools => 1 },
		{ name => 'image', command => [qw(bash test/containers/run.sh)], root => 1 },
		{ name => 'image_upgrade', command => [qw(bash test/containers/run.sh upgrade)], root => 1 },
		(map { { name => "version_$_", command => [ qw(bash test/scripts/test_versions.sh), $_ ], root => 1 } } 15 .. 19),
		{ name => 'day_on_17', command => [qw(make -s test-day)], root => 1 },
		{ name => 'packages', command => [qw(bash test/packages/run.sh)], root => 1 },
		{ name => 'model_full', command => [qw(sh test/scripts/model.sh full)], tools => 1 },
		{ name => 'sim_full', command => [qw(bash test/sim/run.sh full)] },
		{ name => 'regress_am', command => [qw(env STANDBY=1 bash test/scripts/regress_am.sh)], large => 1 });
}

sub cluster_test
{
	my ($file) = @_;
	my ($subject, $name) = $file =~ m{([^/]+)/([^/]+)[.]pl$};
	my $source = read_file($file);
	my %tiers = ($subject eq 'long' ? 'long' : 'rest' => 1);
	$tiers{timing} = 1 if $source =~ /^use QuantaTiming\b/m;
	$tiers{citus} = 1 if $source =~ /^require_citus\b/m;
	return {
		name => $name,
		title => $name =~ s/^\d+_//r,
		file => $file,
		subject => $subject,
		server => [ qw(perl -Itest/lib), $file ],
		tiers => \%tiers,
		may_skip => $tiers{citus},
		large => $subject eq 'long',
		disk => $subject eq 'long',
		root => scalar($source =~ /^use QuantaNet\b/m),
		tools => scalar($source =~ /is not installed/) };
}

# All tests, with what the text of test/schedule says about them.
sub all_tests
{
	my ($schedule) = @_;
	my @tests = map { { tiers => { rest => 1 }, seconds => $default_seconds, %$_ } } steps(),
	  map { cluster_test($_) } glob 'test/t/*/*.pl';
	my %by_key;
	for my $test (@tests)
	{
		for my $key ($test->{name} =~ s/^\d+\K_.*//r, $test->{title} // ())
		{
			die "two tests are called \"$key\"\n" if $by_key{$key};
			$by_key{$key} = $test;
		}
	}
	for my $line (grep { /\S/ } map { s/#.*//r } split /\n/, $schedule)
	{
		my ($key, $seconds, $flags) = $line =~ /^(\w+)\s+(\d+)((?:\s+(?:quick|long|disk|18|versions|newer))*)\s*$/
		  or die "invalid line in test/schedule: $line\n";
		my $test = $by_key{$key} or die "test/schedule names \"$key\", which is not a test\n";
		$test->{seconds} = $seconds;
		$test->{disk} = 1 if $flags =~ /disk/;
		$test->{may_skip} = 1 if $flags =~ /newer/;
		if (my ($moved) = $flags =~ /(quick|long)/)
		{
			delete $test->{tiers}{rest};
			$test->{tiers}{$moved} = 1;
		}
		$test->{tiers}{versions} = 1 if $flags =~ /versions/ || ($flags =~ /quick|18/ && $flags !~ /long/);
		my $tier = $flags =~ /long/ ? 'long' : 'rest';
		my %on_18 = (name => "$test->{name}_on_18", subject => 'on_18', on_18 => 1, may_skip => 0);
		push @tests, { %$test, %on_18, tiers => { $tier => 1 } } if $flags =~ /18/;
	}
	return @tests;
}

# A word is the name of a step, a subject, the title or number of a cluster test, or a regular expression for
# the names of cluster tests.  It selects a large test only if it matches no other test.
sub named
{
	my ($word, @tests) = @_;
	my @found = grep { $_->{name} eq $word || ($_->{subject} // '') eq $word } @tests;
	@found = grep { !$_->{on_18} && ($_->{title} // '') eq $word } @tests if !@found;
	@found = grep { !$_->{on_18} && $_->{name} =~ /^\Q$word\E_/ } @tests if !@found && $word =~ /^\d+$/;
	return @found if @found;
	my $pattern = eval { qr/$word/ } or die "\"$word\" is not a valid regular expression\n";
	@found = grep { $_->{file} && !$_->{on_18} && $_->{name} =~ $pattern } @tests;
	die "no test is called \"$word\": see test/t and test/schedule\n" if !@found;
	my @short = grep { !$_->{large} } @found;
	return @short ? @short : @found;
}

# The tests of a tier ("all" is quick and rest), or those that the words of $only name, whatever
# their tier.  The longest come first, so that no long test runs alone at the end.
sub select_tests
{
	my ($tier, $only, @tests) = @_;
	my @tiers = $tier eq 'all' ? qw(quick rest) : $tier;
	my %seen;
	my @selected = $only =~ /\S/
	  ? grep { !$seen{$_}++ } map { named($_, @tests) } split ' ', $only
	  : grep { my $test = $_; grep { $test->{tiers}{$_} } @tiers } @tests;
	@selected = sort { $b->{seconds} <=> $a->{seconds} || $a->{name} cmp $b->{name} } @selected;
	return @selected;
}

1;
