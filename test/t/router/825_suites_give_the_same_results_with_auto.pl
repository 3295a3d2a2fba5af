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
my %differs = ();

my $suites = $ENV{QUANTADB_SUITES} or die 'QUANTADB_SUITES is not set';
my ($libraries) = split /\n/, QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--pkglibdir');
my $work = "$ENV{TMPDIR}/suites";
mkdir $work;
QuantaCluster::run_ok('cp', "$suites/regress/regress.so", glob("$libraries/{autoinc,refint}.so"), $work);

# Both runs use the same directories, because those appear in the output.
sub results
{
	my ($route) = @_;
	my ($port) = QuantaCluster::free_ports(1);
	my $c = QuantaCluster->new_cluster(n => 3,
		conf_of => sub { $_[0] == 1 ? "quantadb.router_auto_port = $port" : '' },
		conf => "max_prepared_transactions = 10\nmax_connections = 80\nhot_standby_feedback = on\n"
		  . "synchronize_seqscans = off\nallow_in_place_tablespaces = on\nquantadb.router_safe_libraries = 'regress'");
	my %results;
	$c->await_routers(1);
	for ([qw(regress pg_regress parallel_schedule)], [qw(isolation pg_isolation_regress isolation_schedule)])
	{
		my ($suite, $program, $schedule) = @$_;
		IPC::Run::run([ "$libraries/pgxs/src/test/$suite/$program",
			"--inputdir=$suites/$suite", "--outputdir=$work/out",
			"--bindir=$ENV{PG_BINDIR}", "--dlpath=$work", qw(--host=127.0.0.1 --user=postgres --max-connections=4),
			'--port=' . ($route eq 'auto' ? $port : $c->node(1)->{sql}), "--schedule=$suites/$suite/$schedule" ],
			'>&', "$work/$route-$suite.log");
		$results{ "$suite/" . basename($_) } = QuantaCluster::slurp($_) for glob "$work/out/results/*.out";
		rename "$work/out", "$work/$route-$suite" or die "$suite has left no output: $!";
	}
	cmp_ok(QuantaAuto->counts($c, 1)->{replica_read}, '>', 1000, 'replicas have answered') if $route eq 'auto';
	$c->stop($_) for reverse $c->all;
	return \%results;
}

my ($direct, $auto) = map { results($_) } qw(direct auto);
cmp_ok(scalar(keys %$direct), '>', 250, 'the suites have run');
ok($differs{$_} || ($auto->{$_} // '') eq $direct->{$_}, "$_ is the same") for sort keys %$direct;
done_testing();
