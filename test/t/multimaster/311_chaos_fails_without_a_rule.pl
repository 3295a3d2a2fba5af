# The workload and the checks of test 310 find a violation if any one merge rule is removed, and none
# if no rule is.  The servers load a test build of the library, which the runner provides in
# QUANTADB_RULES_LIBRARY.  It is mounted over the real one in this test's own mount namespace.
use strict;
use warnings;
use QuantaNet;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PeersChaos;
use PeersCheck;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $library = $ENV{QUANTADB_RULES_LIBRARY} or die 'QUANTADB_RULES_LIBRARY is not set: run this test with make test';
chomp(my $libdir = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--pkglibdir'));
QuantaCluster::run_ok('mount', '--bind', $library, "$libdir/quantadb.so");

# Which check must notice that a rule is missing.
my %noticed_by = (
	clock_above => qr/copies are identical/,
	greatest_wins => qr/copies are identical/,
	region_breaks_tie => qr/copies are identical/,
	keep_deleted => qr/copies are identical/,
	vector => qr/every lost write/,
	region_totals => qr/each counter/);
my @rules = QuantaCluster::slurp("$FindBin::Bin/../../lib/c/merge_rule_switch.c") =~ /\] = "(\w+)"/g;
is_deeply([ sort @rules ], [ sort keys %noticed_by ], 'all merge rules are covered');

sub new_run
{
	my (@env) = @_;
	return PeersChaos->new(seed => 1, members => 1, seconds => 60, env => \@env);
}

sub one_round
{
	my ($run) = @_;
	return $run->under_load(sub { $run->round('cut') });
}

my $control = new_run();
$control->judge(one_round($control));
$control->teardown;

# Like the simulator, this searches until the violation appears.  That usually takes one round.
for my $rule (@rules)
{
	my $run = new_run("QDB_RULE_OFF=$rule");
	my @violations;
	for (1 .. 20)
	{
		my ($verdict) = grep { $_->[0] =~ $noticed_by{$rule} } PeersCheck::verdicts(one_round($run));
		(undef, @violations) = @$verdict;
		last if @violations;
	}
	ok(scalar(@violations), "without $rule, there are violations") and note(scalar(@violations), ", such as: $violations[0]");
	$run->teardown;
}
done_testing();
