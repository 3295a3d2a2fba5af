# PostgreSQL's regression suite is work that we have not written.  The standbys take turns to crash while it runs.
#
#	QUANTADB_SUITES		a copy of src/test of PostgreSQL's source, with regress.so
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../work";
use IPC::Run;
use QuantaCluster;
use QuantaVerify qw(await_members verify outcome findings);
use Test::More;
use WorkOracle;

my $suites = $ENV{QUANTADB_SUITES} or die 'QUANTADB_SUITES is not set';
my ($libraries) = split /\n/, QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--pkglibdir');
my $work = "$ENV{TMPDIR}/suites";
mkdir $work;
QuantaCluster::run_ok('cp', "$suites/regress/regress.so", glob("$libraries/{autoinc,refint}.so"), $work);

my $c = QuantaCluster->new_cluster(n => 3, conf => "max_prepared_transactions = 10\nmax_connections = 80\n"
	  . "synchronize_seqscans = off\nallow_in_place_tablespaces = on\n"
	  . "shared_buffers = 64MB\nlog_min_messages = warning");

# The standbys need that setting, but the suite expects to turn it on itself.
local $ENV{PGOPTIONS} = '-c allow_in_place_tablespaces=off';
my $suite = IPC::Run::start([ "$libraries/pgxs/src/test/regress/pg_regress", "--inputdir=$suites/regress",
	"--outputdir=$work/out", "--bindir=$ENV{PG_BINDIR}", "--dlpath=$work", '--port=' . $c->node(1)->{sql},
	qw(--host=127.0.0.1 --user=postgres --max-connections=4), "--schedule=$suites/regress/parallel_schedule" ],
	'>&', "$work/log");

my $crashes = 0;
while (QuantaCluster::alive($suite->{KIDS}[0]{PID}))
{
	my $i = 2 + $crashes++ % 2;
	$c->kill_all($i);
	$c->start($i);
	$c->wait_for(sub { $c->state($i) eq 'replica' }, 120, "n$i streams");
	$c->wait_replayed($i, 1, 120);
}
ok($suite->finish, "the suite passes during $crashes crashes")
  or diag(QuantaCluster::slurp("$work/out/regression.diffs"));
cmp_ok($crashes, '>=', 2, 'each standby has crashed');

# A standby's sequences are ahead of the primary's.
sub dump_of
{
	my ($i) = @_;
	$c->wait_replayed($i, 1) if $i != 1;
	return WorkOracle::normalize(QuantaCluster::run_long("$ENV{PG_BINDIR}/pg_dump", '--no-unlogged-table-data',
			'-d', $c->conninfo($i) . ' dbname=regression')) =~ s/^SELECT pg_catalog.setval.*\n//mgr;
}

await_members($c);
my $report = verify($c, 1);
is(outcome($report), '0 equal equal equal', 'quantadb verify finds the members equal') or diag(findings($report));
my @dumps = map { dump_of($_) } 3, 2, 1;
ok($dumps[$_] eq $dumps[2], 'a standby has the dump of the primary') for 0, 1;
is($c->sql(1, q{SELECT event, node, reason FROM quantadb_journal WHERE event ~ 'damage|clone|release'}), '',
	'no damage, and no clone');
done_testing();
