# PostgreSQL's isolation specs run through a router, and the primary changes after one of their steps.  Each run
# gives the answers and stores the rows that it does on a server without QuantaDB, or a session learns of its loss.
#
#	QUANTADB_SPECS			the directory of the specs
#	QUANTADB_SEED			chooses the permutations and the steps
#	QUANTADB_PERMUTATIONS	cut this many permutations of each spec after every step, instead of a sample
#	QUANTADB_SPEC			use only the specs whose names match this pattern
use strict;
use warnings;
use List::Util qw(all);
use QuantaCase;
use QuantaRandom;
use QuantaSite;
use QuantaSpec;
use QuantaSpecRun;
use Test::More;

my %unsupported = (
	'detach-partition-concurrently-3' => 'cancels a backend by its process ID',
	'detach-partition-concurrently-4' => 'cancels a backend by its process ID',
	'deadlock-parallel' => 'blocks parallel workers, and the driver sees only sessions',
	'temp-schema-cleanup' => 'terminates its own backend',
	'insert-conflict-specconflict' => 'sets application_name, and reads the locks of all sessions',
	'partition-drop-index-locking' => 'reads the locks of all sessions',
	'read-only-anomaly-3' => 'waits for the serializable transactions of all other runs',
	'intra-grant-inplace-db' => 'changes a database by its name',
	'horizons' => 'depends on the oldest snapshot of all runs',
	'vacuum-no-cleanup-lock' => 'depends on the oldest snapshot of all runs',
	'multiple-row-versions' => 'loads a million rows for each run',
	'reindex-concurrently-toast' => 'stores random values',
	'stats' => 'reads statistics, which a standby does not have',
	'timeouts' => 'depends on timeouts',
	'prepared-transactions-cic' => 'depends on timeouts');

my $directory = $ENV{QUANTADB_SPECS} or die 'QUANTADB_SPECS is not set';
my $random = QuantaRandom->new($ENV{QUANTADB_SEED} // 1);
my $every_step = $ENV{QUANTADB_PERMUTATIONS};
my $runs_per_cut = $every_step ? 90 : 45;
my @databases = map { "own_$_" } 1 .. ($every_step ? 16 : 3);

my @specs = grep { $_->{name} =~ ($ENV{QUANTADB_SPEC} // '.') } map { QuantaSpec::read_file($_) } glob "$directory/*.spec";
note("skipped $_->{name}: $unsupported{ $_->{name} }") for grep { $unsupported{ $_->{name} } } @specs;
@specs = grep { !$unsupported{ $_->{name} } } @specs;

my ($cluster, $reference) = (QuantaSite->new_cluster, QuantaSite->new_reference);
$cluster->admin->sql("CREATE DATABASE $_") for @databases;
$reference->admin->sql("CREATE DATABASE $databases[0]");
QuantaSpecRun::reset_databases($cluster, @databases);
QuantaSpecRun::reset_databases($reference, $databases[0]);

# Runs the steps at two lists of positions without a cut.
sub uncut
{
	my ($spec, $script, $first, $second) = @_;
	my @database = QuantaSpecRun::needs_database($spec) ? $databases[0] : ();
	my $run = QuantaSpecRun->new($reference, $spec, $script, @database);
	my $outcome = $run->advance(@$first) ? $run->finish(@$second) : $run->finish;
	QuantaSpecRun::reset_databases($reference, @database) if @database;
	return $outcome;
}

# Returns the trials for one permutation, each with the position of the last step before the cut.
sub trials_of
{
	my ($spec) = @_;
	my @setup = QuantaSpec::session_blocks($spec, 'setup');
	my @steps = QuantaSpec::random_permutation($spec, $random);
	my $script = [ @setup, @steps, QuantaSpec::session_blocks($spec, 'teardown') ];
	return map { { spec => $spec, script => $script, last => @setup + $_ } } 0 .. $#steps;
}

my %outcome_of_script;

sub expected
{
	my ($spec, $script) = @_;
	return $outcome_of_script{$script} ||= uncut($spec, $script, [], [ 0 .. $#$script ]);
}

# Removes and returns trials that can share a cut.  Roles and prepared transactions have global names.
sub take_batch
{
	my ($trials) = @_;
	my (@batch, @left, %in_batch);
	my @free = @databases;
	for my $trial (@$trials)
	{
		my $alone = QuantaSpecRun::needs_database($trial->{spec});
		my $fits = @batch < $runs_per_cut && (!$alone || (@free && !$in_batch{ $trial->{spec} }++));
		if ($fits) { push @batch, { %$trial, database => $alone ? shift @free : undef } }
		else { push @left, $trial }
	}
	@$trials = @left;
	return @batch;
}

sub same { my ($got, $expected, @parts) = @_; return all { $got->{$_} eq $expected->{$_} } @parts }

# A statement that was blocked at the cut is sent again.  Its client cannot tell that from a slow network, so
# the run may also equal one in which the blocked statements arrive at the time of the cut, in their order.
sub equals_late_arrival
{
	my ($trial, $outcome) = @_;
	my %blocked = map { $_ => 1 } @{ $trial->{blocked} } or return 0;
	my @before = grep { !$blocked{$_} } 0 .. $trial->{last};
	my @after = $trial->{last} + 1 .. $#{ $trial->{script} };
	my @late = sort { $a <=> $b } keys %blocked;
	return same($outcome, uncut(@$trial{qw(spec script)}, [ @before, @late ], \@after), qw(blocked answers rows));
}

sub verdict
{
	my ($trial, $how) = @_;
	my ($run, $script) = @$trial{qw(run script)};
	$run->{case}->settle;
	my $outcome = $run->finish($trial->{last} + 1 .. $#$script);
	return 'reported' if $run->{case}->lost;
	my $expected = expected($trial->{spec}, $script);
	return 'equal' if same($outcome, $expected, qw(answers waits rows));

	my @names = map { $_->{name} } @$script;
	splice(@names, $trial->{last} + 1, 0, "[$how]");
	my $late = equals_late_arrival($trial, $outcome);
	diag(($late ? 'as if sent later' : 'differs') . ": $trial->{spec}{name}: @names");
	diag("$_, with the cut (+) and without (-):\n", QuantaCase::difference($outcome->{$_}, $expected->{$_}))
	  for grep { !same($outcome, $expected, $_) } qw(answers waits rows);
	return $late ? 'late' : 'differing';
}

sub run_batch
{
	my ($how, @batch) = @_;
	$cluster->heal;
	for my $trial (@batch)
	{
		my $run = $trial->{run} = QuantaSpecRun->new($cluster, @$trial{qw(spec script database)});
		$run->advance(0 .. $trial->{last});
		$run->log_sequences;
		$trial->{blocked} = [ $run->waiting ];
	}
	$cluster->cut($how);
	$_->{run}->ping for @batch;
	my @verdicts = map { verdict($_, $how) } @batch;
	QuantaSpecRun::reset_databases($cluster, grep { defined } map { $_->{database} } @batch);
	return @verdicts;
}

my @permutations = map { [ trials_of($_) ] } (@specs) x ($every_step || 1);
my @kinds = qw(switchover kill);
my %trials = map { $_ => [ $random->shuffle(map { $every_step ? @$_ : $random->pick(@$_) } @permutations) ] } @kinds;
my %counts = map { $_ => { equal => 0, late => 0, reported => 0, differing => 0 } } @kinds;
while (my @unfinished = grep { @{ $trials{$_} } } @kinds)
{
	for my $how (@unfinished)
	{
		my $count = $counts{$how};
		$count->{$_}++ for run_batch($how, take_batch($trials{$how}));
		note("$how: $count->{equal} equal, $count->{late} as if sent later, $count->{reported} with 40001 or a lost connection, "
			  . "$count->{differing} differing silently; " . @{ $trials{$how} } . ' not run');
	}
	last unless $every_step;
}
for my $how (@kinds)
{
	my $count = $counts{$how};
	is($count->{differing}, 0, "no run differs silently after a $how");
	cmp_ok($count->{equal}, '>', $count->{reported} / 3, "more than a quarter of the runs do not notice the $how");
}
done_testing();
