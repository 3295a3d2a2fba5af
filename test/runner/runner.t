# The runner selects the right tests, and reports every kind of failure as one.
use strict;
use warnings;
use File::Temp qw(tempdir);
use Pool;
use Schedule;
use Test::More;

my @tests = Schedule::all_tests("020 30 quick\nunit 50 quick  # a comment\n033 99 disk\n034 5 long\n080 7 18\n081 6 versions\n082 5 long versions\n");

sub selected
{
	my ($tier, $only) = @_;
	return join ' ', map { $_->{name} =~ s/^\d+\K_.*//r } Schedule::select_tests($tier, $only, @tests);
}

is(selected('quick', ''), 'unit 020', 'a tier runs its longest test first');
like(selected('rest', ''), qr/^033 (?!.*\b(?:020|unit|200)\b)/, 'the rest has neither quick nor long tests');
like(selected('all', ''), qr/^033 unit 020 (?!.*\b200\b)/, 'all is quick and rest');
is(selected('quick', '033 200 lint 033'), '033 200 lint', 'ONLY selects from every tier, and each test once');
is(selected('quick', 'witness'), join(' ', map { m{/(\d+)_} } glob 'test/t/witness/*.pl'),
	'a subject selects its directory');
unlike(selected('quick', 'rewind'), qr/203/, 'a word that matches short tests selects no long one');
like(selected('long', ''), qr/\b034\b/, 'the schedule can move a test to the long tier');
unlike(selected('all', ''), qr/\b034\b/, 'and it is then in no other');
my @in_no_tier = grep { !grep { $_ } @{ $_->{tiers} }{qw(quick rest long)} } Schedule::all_tests(Schedule::read_file('test/schedule'));
is(join(' ', map { $_->{name} } @in_no_tier), '', 'make test-all and make check-long leave out no test');
is(join(' ', selected('rest', '') =~ /\b080\b/g), '080 080', 'a test can also run on PostgreSQL 18');
is(selected('quick', '080') . ' ' . selected('quick', 'on_18'), '080 080', 'which its number does not select');
is(selected('versions', ''), 'unit 020 080 081 082',
	'each version of PostgreSQL gets make test, and the tests that depend on the version');
is(selected('quick', 'chaos inert'), '001 090', 'a name selects that test alone');
like(selected('quick', 'chaos_'), qr/091 092/, 'and part of a name every test that has it');
my @by_name = Schedule::all_tests("inert 77 quick 18\n");
is(join(' ', map { "$_->{name} $_->{seconds}" } Schedule::select_tests('quick', 'inert on_18', @by_name)),
	'001_inert 77 001_inert_on_18 77', 'the schedule accepts names');
my @may_skip = grep { $_->{may_skip} && !$_->{tiers}{citus} } Schedule::all_tests("inert 1 18 newer\n");
is(join(' ', map { $_->{name} } @may_skip), '001_inert', 'only a marked test may be skipped, and never on 18');
my @with_citus = grep { Schedule::read_file($_) =~ /\brequire_citus\(/ } glob 'test/t/*/*.pl';
is(join(' ', sort map { $_->{file} } Schedule::select_tests('citus', '', @tests)), join(' ', sort @with_citus),
	'make test-citus runs every test that needs Citus');
for my $case (
	[ sub { selected('quick', '020 nothing_here') }, qr/no test is called "nothing_here"/ ],
	[ sub { selected('quick', '(') }, qr/not a valid regular expression/ ],
	[ sub { Schedule::all_tests("999 1\n") }, qr/"999", which is not a test/ ],
	[ sub { Schedule::all_tests("020 1 qiuck\n") }, qr/invalid line/ ])
{
	like(eval { $case->[0]->(); 'accepted' } // $@, $case->[1], "refused: $case->[1]");
}

my $directory = tempdir(CLEANUP => 1);
my %script = (
	good => [ 'echo ok 1; echo ok 2', '2 0' ],
	bad_check => [ 'echo ok 1; echo not ok 2', '1 1' ],
	bad_status => [ 'echo ok 1; exit 3', '1 1' ],
	killed => [ 'echo ok 1; kill -9 $$', '1 1' ],
	nested => [ 'echo ok 1; echo "ok     020_x  1 s  5 passed"; echo 5 passed, 0 failed', '6 0' ],
	silent => [ 'true', '0 1' ],
	skipped => [ 'echo "1..0 # SKIP why"', '0 0 why' ],
	required => [ 'echo "1..0 # SKIP why"', '0 1' ],
	bad_skip => [ 'echo "1..0 # SKIP why"; exit 1', '0 1' ]);
my %got;
my @scripts = map { { name => $_, log => "$directory/$_", required => $_ eq 'required' } } sort keys %script;
Pool::run(tests => \@scripts, jobs => 3, computing => 2,
	command_of => sub { ('sh', '-c', $script{ $_[0]{name} }[0]) },
	on_end => sub { $got{ $_[0]{name} } = join ' ', grep { defined } @{ $_[0] }{qw(passed failed skipped)} });
is($got{$_}, $script{$_}[1], "the result of a test that is $_") for sort keys %script;
done_testing();
