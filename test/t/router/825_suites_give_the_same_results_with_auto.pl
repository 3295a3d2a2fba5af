# PostgreSQL's regression and isolation suites give the same output with the route auto as on a direct connection.
#
#	QUANTADB_SUITES		a copy of src/test of PostgreSQL's source, with regress.so
use strict;
use warnings;
use File::Basename qw(basename);
use IPC::Run;
use QuantaAuto;
use QuantaCluster;
use Test::More;

# The files that may differ, each with the item of "Differences" in docs/applications/auto.md that explains it.
my %differs = (
	'regress/stats' => 'statistics show a read on the server that runs it',
	'isolation/stats' => 'statistics show a read on the server that runs it');

my $suites = $ENV{QUANTADB_SUITES} or die 'QUANTADB_SUITES is not set';
my ($libraries) = split /\n/, QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--pkglibdir');
my $work = "$ENV{TMPDIR}/suites";
mkdir $work;
QuantaCluster::run_ok('cp', "$suites/regress/regress.so", glob("$libraries/{autoinc,refint}.so"), $work);

# With hot_standby_feedback, the tests of pruning would depend on when a replica reports.
my ($port) = QuantaCluster::free_ports(1);
my $conf = "max_prepared_transactions = 10\nmax_connections = 80\n"
  . "synchronize_seqscans = off\nallow_in_place_tablespaces = on\nquantadb.router_safe_libraries = 'regress'\n"
  . "shared_buffers = 64MB\nquantadb.router_timeout = 2min\nlog_min_messages = warning";
my $direct = QuantaCluster->new_cluster(n => 1, conf => $conf);
my $c = QuantaCluster->new_cluster(n => 3, conf => $conf,
	conf_of => sub { $_[0] == 1 ? "quantadb.router_auto_port = $port" : '' });
my %ports = (direct => $direct->node(1)->{sql}, auto => $port);
$c->await_routers(1);

sub start_suite
{
	my ($route, $suite, $program, $schedule) = @_;
	return IPC::Run::start([ "$libraries/pgxs/src/test/$suite/$program", "--inputdir=$suites/$suite",
		"--outputdir=$work/$route-$suite", "--bindir=$ENV{PG_BINDIR}", "--dlpath=$work", "--port=$ports{$route}",
		qw(--host=127.0.0.1 --user=postgres --max-connections=4), "--schedule=$suites/$suite/$schedule" ],
		'>&', "$work/$route-$suite.log");
}

sub output_of
{
	my ($route, $suite, $name) = @_;
	return QuantaCluster::slurp("$work/$route-$suite/results/$name.out") =~ s{\Q$work/$route-$suite\E}{}gr;
}

# Some tests have several expected outputs, and two direct runs need not give the same one.
sub check_suite
{
	my ($suite, @arguments) = @_;
	my $before = QuantaAuto->counts($c, 1)->{replica_read};
	$_->finish for map { start_suite($_, $suite, @arguments) } keys %ports;
	my $reads = QuantaAuto->counts($c, 1)->{replica_read} - $before;
	my @names = map { basename($_, '.out') } glob "$work/direct-$suite/results/*.out";
	cmp_ok(scalar(@names), '>', 90, scalar(@names) . " tests of $suite have run");
	cmp_ok($reads, '>', 10, "replicas have answered $reads transactions");
	for my $name (@names)
	{
		my $output = output_of('auto', $suite, $name);
		my @expected = map { QuantaCluster::slurp($_) } glob "$suites/$suite/expected/$name\{,_[0-9]}.out";
		my $is_same = grep { $_ ne '' && $_ eq $output } output_of('direct', $suite, $name), @expected;
		my $reason = $is_same ? 'the same' : $differs{"$suite/$name"};
		ok($reason, "$suite/$name: " . ($reason // 'differs'));
	}
	return;
}

check_suite(qw(isolation pg_isolation_regress isolation_schedule));
check_suite(qw(regress pg_regress parallel_schedule));
done_testing();
