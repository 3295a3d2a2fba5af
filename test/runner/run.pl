# run.pl quick|rest|all|timing|versions|citus|long
#	Builds the extension and runs the tests of a tier, or those that ONLY names.  Prints a line
#	for each test, the output of those that fail, the ten slowest, and "N passed, N failed".
#
# The servers run from a copy of the PostgreSQL installation (stage.sh).  With root, or with a
# sudo that asks for no password, each test that starts servers gets namespaces of its own
# (isolate.sh) and runs as user postgres.  That user may be unable to read the checkout, so the
# tests are copied too.  Everything is in one temporary directory, which is kept after a failure.
#
# With QUANTADB_CONDA=MAJOR the servers are conda-forge's (other_postgres.sh).
use strict;
use warnings;
use Cwd qw(abs_path);
use File::Temp qw(tempdir);
use List::Util qw(any max sum0 uniq);
use Pool;
use Schedule;

my $tier = shift // '';
my $tiers = 'quick|rest|all|timing|versions|citus|long';
die "usage: run.pl $tiers\n" if $tier !~ /^(?:$tiers)$/;
my $conda = delete $ENV{QUANTADB_CONDA};
my $only = delete $ENV{ONLY} || $ENV{QUANTADB_TESTS} || '';
my $long_timeout = 7200 + 60 * ($ENV{QUANTADB_MINUTES} || 0);
my $make = $ENV{MAKE} || 'make';
delete @ENV{ qw(MAKEFLAGS MFLAGS MAKELEVEL), grep { /^PG(?!_CONFIG)/ } keys %ENV };
STDOUT->autoflush(1);

my $cores = output_of('nproc');
my $jobs = $ENV{TEST_JOBS} || { timing => 1, long => 2 }->{$tier} || 3 * $cores;
die "TEST_JOBS must be a positive number\n" if $jobs !~ /^[1-9]\d*$/;
$jobs = 16 if $jobs > 16;		# each has a thousand ports
my @tests = Schedule::select_tests($tier, $only, Schedule::all_tests(Schedule::read_file('test/schedule')));
# Other tiers skip the tests of Citus without it, so a skip here would mean that they never run.
$_->{required} = $tier eq 'citus' || ($ENV{QUANTADB_NO_SKIP} && !$_->{may_skip}) for @tests;
my @as_root = $> == 0 ? () : qw(sudo -n);
my @unshare = qw(unshare --net --ipc --mount --pid --fork --kill-child --mount-proc);
my $isolated = system("@as_root @unshare true >/dev/null 2>&1") == 0;
my ($work, %server_env, @isolate_env, @results);

local @SIG{qw(INT TERM HUP)} = (sub { Pool::cancel(); die "interrupted\n" }) x 3;
my $completed = eval { build(); prepare(); run_tests(); 1 };
print STDERR $@ if !$completed;
exit finish($completed);

sub run_or_die
{
	my (@command) = @_;
	system(@command) == 0 or die "\"@command\" failed\n";
	return;
}

sub output_of
{
	my (@command) = @_;
	open(my $pipe, '-|', @command) or die "could not run \"@command\": $!\n";
	my $output = do { local $/ = undef; <$pipe> };
	close $pipe or die "\"@command\" failed\n";
	chomp $output;
	return $output;
}

sub build
{
	if (any { $_->{large} } @tests) { run_or_die(qw(test/scripts/deps.sh long)) }
	elsif (any { $_->{tools} } @tests) { run_or_die(qw(test/scripts/deps.sh test)) }
	run_or_die($make, '-s', "-j$cores", 'WERROR=' . ($ENV{WERROR} // 1), 'all');
	return;
}

# /tmp is often a tmpfs, and user postgres may be unable to enter a private TMPDIR.
sub temporary_place
{
	my $place = $ENV{TMPDIR} or return '/var/tmp';
	return $place if !$isolated && $> != 0;
	return system(@as_root, qw(runuser -u postgres -- test -x), $place) == 0 ? $place : '/var/tmp';
}

# Builds the releases that these tests mention, for the server under test or that version of conda-forge's.
sub build_releases
{
	my ($directory, $conda_major, @users) = @_;
	my @releases = uniq map { /\b(\d+[.]\d+[.]\d+)\b/g } grep { /QUANTADB_RELEASES/ }
	  map { Schedule::read_file($_->{file}) } grep { $_->{file} } @users;
	local $ENV{RELEASE_CONDA} = $conda_major // '';
	run_or_die('test/scripts/release.sh', $directory, @releases) if @releases;
	return;
}

# Builds the library without its optional features, for the same choice of servers.  Returns $path.
sub build_reduced
{
	my ($path, $conda_major) = @_;
	my $library = local $ENV{ALSO_BUILD} = 'build/reduced/quantadb.so';
	$conda_major ? output_of('test/scripts/other_postgres.sh', $conda_major) : run_or_die($make, '-s', $library);
	run_or_die('cp', $conda_major ? "build/pg$conda_major/$library" : $library, $path);
	return $path;
}

sub prepare
{
	$work = abs_path(tempdir('quantadb-test-XXXXXX', DIR => temporary_place()));
	mkdir "$work/$_" or die "could not create \"$work/$_\": $!\n" for qw(log data templates src);
	my $pg_config = output_of('test/runner/stage.sh', "$work/install");
	run_or_die('test/scripts/old_scripts.sh', $pg_config);
	%server_env = (
		LC_ALL => 'C',
		PG_BINDIR => output_of($pg_config, '--bindir'),
		QUANTADB_TEMPLATES => "$work/templates",
		QUANTADB_RELEASES => "$work/releases",
		$tier eq 'timing' ? (QUANTADB_TIMING => 1) : ());
	my @covered = map { s/^\Q$work\E\/install//r } split /\n/, output_of($pg_config, qw(--pkglibdir --sharedir));
	@isolate_env = ("QUANTADB_INSTALL=$work/install", 'QUANTADB_COVERED=' . join(':', @covered), 'QUANTADB_KEEP=' . ($ENV{QUANTADB_KEEP} // ''));
	$server_env{QUANTADB_WEED} = abs_path('build/seaweedfs/bin/weed') if -x 'build/seaweedfs/bin/weed';
	$server_env{QUANTADB_AZURITE} = abs_path('build/azurite/node_modules/azurite') if -d 'build/azurite/node_modules/azurite';
	# sudo passes nothing on by itself.
	$server_env{$_} = $ENV{$_} for grep { /^(?:QUANTADB_\w+|ASAN_OPTIONS|UBSAN_OPTIONS|PATH)$/ } keys %ENV;
	$_->{command} = [ 'env', "PG_CONFIG=$pg_config", @{ $_->{command} } ] for grep { $_->{name} eq 'regress_am' } @tests;
	if ($conda)
	{
		$server_env{PG_BINDIR} = output_of('test/scripts/other_postgres.sh', $conda)
		  or die "PostgreSQL $conda is not available: it needs micromamba and conda-forge\n";
		$server_env{PATH} = "$server_env{PG_BINDIR}:$ENV{PATH}";
	}
	build_releases("$work/releases", $conda, grep { !$_->{on_18} } @tests);
	$server_env{QUANTADB_NEW_BINDIR} ||= output_of(qw(test/scripts/other_postgres.sh 18))
	  if any { $_->{on_18} || $_->{file} && Schedule::read_file($_->{file}) =~ /use QuantaUpgrade|QUANTADB_17_BINDIR/ } @tests;
	build_releases("$work/releases_on_18", 18, grep { $_->{on_18} } @tests) if $server_env{QUANTADB_NEW_BINDIR};
	$server_env{QUANTADB_17_BINDIR} ||= output_of(qw(test/scripts/other_postgres.sh 17))
	  if any { $_->{file} && Schedule::read_file($_->{file}) =~ /QUANTADB_17_BINDIR/ } @tests;
	if (any { $_->{file} && Schedule::read_file($_->{file}) =~ /QUANTADB_SUITES/ } @tests)
	{
		my $source = output_of(qw(bash test/scripts/source.sh)) or die "PostgreSQL's source is not available\n";
		run_or_die('cp', '-r', "$source/src/test", $server_env{QUANTADB_SUITES} = "$work/suites");
		run_or_die(qw(gcc -O1 -fPIC -shared -w), '-I' . output_of($pg_config, '--includedir-server'),
			'-o', "$work/suites/regress/regress.so", "$work/suites/regress/regress.c");
	}
	$server_env{QUANTADB_WEB_APPS} ||= output_of('test/scripts/web_apps.sh')
	  if any { $_->{file} && Schedule::read_file($_->{file}) =~ /^use QuantaWebApp\b/m } @tests;
	if (any { $_->{file} && Schedule::read_file($_->{file}) =~ /QUANTADB_RULES_LIBRARY/ } @tests)
	{
		run_or_die($make, '-s', 'build/merge_rules/quantadb.so');
		run_or_die('cp', 'build/merge_rules/quantadb.so', $server_env{QUANTADB_RULES_LIBRARY} = "$work/merge_rules.so");
	}
	my @reduced = grep { $_->{file} && Schedule::read_file($_->{file}) =~ /use QuantaReduced/ } @tests;
	$server_env{QUANTADB_REDUCED_LIBRARY} = build_reduced("$work/reduced.so", $conda) if any { !$_->{on_18} } @reduced;
	build_reduced("$work/reduced_on_18.so", 18) if $server_env{QUANTADB_NEW_BINDIR} && any { $_->{on_18} } @reduced;
	if (!$conda && any { $_->{file} && Schedule::read_file($_->{file}) =~ /use QuantaWalgen/ } @tests)
	{
		run_or_die($make, '-s', 'build/walgen/walgen.so');
		run_or_die('cp', 'build/walgen/walgen.so', $server_env{QUANTADB_WALGEN_LIBRARY} = "$work/walgen.so");
	}
	if (any { $_->{file} && Schedule::read_file($_->{file}) =~ /QUANTADB_SPECS/ } @tests)
	{
		my $specs = $ENV{QUANTADB_SPECS} || output_of(qw(bash test/scripts/source.sh)) . '/src/test/isolation/specs';
		run_or_die(qw(cp -r), $specs, $server_env{QUANTADB_SPECS} = "$work/specs");
	}

	run_or_die(qw(cp -r test sql docs packaging README.md quantadb.control), $work);
	run_or_die(qw(cp -r expected), "$work/test");
	run_or_die(qw(cp -r src/server), "$work/src");
	run_or_die(qw(cp src/backup/quantadb-backup.sh), "$work/quantadb-backup");
	for my $test (@tests)
	{
		$test->{log} = "$work/log/$test->{name}.log";
		$test->{data} = "$work/data/" . $test->{name} =~ s/^\d+\K_.*//r;	# paths of sockets must be short
		$test->{data} .= 'n' if $test->{on_18};
		mkdir $test->{data} or die "could not create \"$test->{data}\": $!\n" if $test->{server};
	}
	run_or_die(qw(chmod -R a+rX), $work);
	run_or_die(@as_root, qw(chown -R postgres:), "$work/templates", "$work/data") if $isolated || $> == 0;
	return;
}

# The data of a test rarely exceeds half a gigabyte.
sub memory_suffices
{
	my ($kilobytes) = Schedule::read_file('/proc/meminfo') =~ /^MemAvailable: *(\d+)/m;
	return ($kilobytes // 0) > 2 * 1024 * 1024;
}

sub command_of
{
	my ($test, $slot) = @_;
	my @timeout = ('timeout', '-k', 30, $tier eq 'long' || $test->{tiers}{long} ? $long_timeout : max(1200, 5 * $test->{seconds}));
	return ('echo', '1..0 # SKIP needs root and namespaces') if $test->{root} && !($isolated && ($test->{server} || $> == 0));
	return ('echo', '1..0 # SKIP PostgreSQL 18 is not available') if $test->{on_18} && !$server_env{QUANTADB_NEW_BINDIR};
	# The kernel may share the processors among sessions, and every server process has its own.
	return ('setsid', @timeout, @{ $test->{command} }) if !$test->{server};

	my %env = (%server_env, HOME => $test->{data}, TMPDIR => $test->{data}, QUANTADB_SLOT => $slot);
	@env{qw(PG_BINDIR PATH QUANTADB_RELEASES)} = ($env{QUANTADB_NEW_BINDIR}, "$env{QUANTADB_NEW_BINDIR}:$env{PATH}", "$work/releases_on_18")
	  if $test->{on_18};
	$env{QUANTADB_REDUCED_LIBRARY} = "$work/reduced_on_18.so" if $test->{on_18};
	my @command = (qw(env -C), $work, (map { "$_=$env{$_}" } sort keys %env), @{ $test->{server} });
	unshift @command, qw(runuser -u postgres --) if !$test->{root} && ($isolated || $> == 0);
	return (@timeout, @command) if !$isolated;
	# unshare ignores SIGTERM, but it dies with its parent, and the namespaces with it.
	return (@as_root, 'env', @isolate_env, 'sh', '-c', 'setpriv --pdeathsig KILL "$@" & wait $!', 'test',
		@unshare, "$work/test/runner/isolate.sh", $test->{data}, $test->{disk} || !memory_suffices() ? 'disk' : 'memory',
		@timeout, @command);
}

sub report
{
	my ($result) = @_;
	push @results, $result;
	printf "%-6s %-52s %6.1f s  %s\n", $result->{failed} ? 'FAILED' : $result->{skipped} ? 'skip' : 'ok', $result->{name},
	  $result->{took}, $result->{skipped} // "$result->{passed} passed" . ($result->{failed} ? ", $result->{failed} failed" : '');
	return if !$result->{failed} && @tests > 1 && $tier ne 'timing';
	print $result->{output} =~ s/^/    /mgr;
	printf "    %s ended with %s\n", $result->{name}, $result->{status} & 127 ? 'signal ' . ($result->{status} & 127)
	  : $result->{status} >> 8 == 124 ? 'a timeout' : 'exit status ' . ($result->{status} >> 8)
	  if $result->{failed};
	return;
}

sub run_tests
{
	printf "Running %d test%s on %s\n", scalar(@tests), @tests == 1 ? '' : 's', output_of("$server_env{PG_BINDIR}/pg_config", '--version');
	Pool::run(tests => \@tests, jobs => $jobs, computing => $cores + 1, command_of => \&command_of, on_end => \&report);
	return;
}

# Prints the summary, and returns the exit status.
sub finish
{
	my ($complete) = @_;
	my @failures = grep { $_->{failed} } @results;
	my $skipped = grep { $_->{skipped} } @results;
	if (@results > 1)
	{
		my @slowest = sort { $b->{took} <=> $a->{took} } @results;
		print "\nThe slowest tests:\n";
		printf "       %-52s %6.1f s  %5.1f s of CPU\n", @$_{qw(name took cpu)} for splice(@slowest, 0, $ENV{TEST_SLOWEST} || 10);
	}
	print "\nFailed: ", join(' ', map { $_->{name} } @failures), "\n" if @failures;
	# A CI service may keep only the end of a long output.
	for my $failure (@results > 1 ? @failures : ())
	{
		my @lines = grep { /\S/ && !/^ok\b/ } split /\n/, $failure->{output} =~ s/.*?^(?=not ok\b)//msr;
		print "    $failure->{name}: $_\n" for splice(@lines, 0, 8);
	}
	if ($work && (@failures || $ENV{QUANTADB_KEEP})) { print "Logs and data are in $work.\n" }
	elsif ($work) { run_or_die($isolated ? @as_root : (), qw(rm -rf), $work) }
	printf "%d passed, %d failed%s\n", sum0(map { $_->{passed} } @results), sum0(map { $_->{failed} } @results) + ($complete ? 0 : 1),
	  $skipped ? ", $skipped skipped" : '';
	return $complete && !@failures ? 0 : 1;
}
