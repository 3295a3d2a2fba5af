# How long an empty migration keeps another region from writing, with few rows, with many, and with many tables.
#
# The rows are written through the shared tables, so they have versions until the first round.  The "latest" table has
# all of them, and an owned and a home table a quarter as many.  Each has a second serial column without an index.
#
# QUANTADB_BENCH_RUNS (default 9), QUANTADB_BENCH_ROWS of the large schema (a million), QUANTADB_BENCH_TABLES (100).
use strict;
use warnings;
use DBI;
use IPC::Run;
use List::Util qw(max min);
use QuantaPeers;
use QuantaRounds qw(setting alternate ratios median summary target);
use Test::More;
use Time::HiRes qw(sleep time);

QuantaPeers::skip_unless_supported();
my $runs = setting(RUNS => 9, 5);
my %rows = (small => 1000, large => setting(ROWS => 1_000_000, 200_000), wide => 1000);
my $tables = setting(TABLES => 100);
my $batch = 50_000;
my $p = QuantaPeers->new_peers(conf => "shared_buffers = 256MB\n");

sub create
{
	my ($schema) = @_;
	my $columns = 'id bigserial, number serial, body text';
	$p->sql_all("CREATE SCHEMA $schema; SET search_path = $schema, public;
		CREATE TABLE latest ($columns, PRIMARY KEY (id));
		CREATE TABLE owned (region text DEFAULT quantadb_local_region(), $columns, PRIMARY KEY (region, id));
		CREATE TABLE home ($columns, PRIMARY KEY (id));
		SELECT quantadb_share('owned', 'owned', by => 'region'), quantadb_share('home', 'home', home => 'eu');"
		  . join('', map { "CREATE TABLE t$_ ($columns, PRIMARY KEY (id));" } 4 .. ($schema eq 'wide' ? $tables : 0)),
		timeout => 600);
	$p->sql_all("SELECT quantadb_share_schema('$schema', home => 'eu', ddl => true)", timeout => 600);
	for (my $rest = $rows{$schema}; $rest > 0; $rest -= $batch)
	{
		my %count = (latest => min($rest, $batch), map { $_ => min($rest, $batch) / 4 } qw(owned home));
		$p->sql('eu', "INSERT INTO $schema.$_ (body) SELECT 'x' FROM generate_series(1, $count{$_})", timeout => 600)
		  for sort keys %count;
	}
	return;
}

# The longest time between two commits of a client in the other region, in milliseconds.
sub longest_refusal
{
	my ($schema) = @_;
	my $client = DBI->connect('dbi:Pg:' . $p->cluster('us')->conninfo(1), '', '', { PrintError => 0 })
	  or die $DBI::errstr;
	my $write = "INSERT INTO $schema.latest DEFAULT VALUES; INSERT INTO $schema.owned DEFAULT VALUES";
	$client->do($write) or die $client->errstr;
	$p->converge(3600);
	my $migration = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", qw(-Xq -v ON_ERROR_STOP=1 -o /dev/null),
		(map { ('-c', "SELECT quantadb_${_}_migration('$schema', timeout => '10 min')") } qw(begin end)),
		$p->cluster('eu')->conninfo(1) ]);
	my ($committed_at, $longest) = (time, 0);
	while (1)
	{
		$migration->reap_nb;
		my $has_ended = !$migration->pumpable;
		if ($client->do($write))
		{
			($longest, $committed_at) = (max($longest, time - $committed_at), time);
			last if $has_ended;
		}
		elsif ($client->state !~ /^(?:40001|40P01|55000)$/ || time > $committed_at + 600) { die $client->errstr }
		sleep 0.01;
	}
	$migration->finish or die "the migration of $schema failed";
	return int(1000 * $longest);
}

create($_) for qw(small wide large);
longest_refusal('small');
my $ms = alternate($runs, map { my $schema = $_; $schema => sub { longest_refusal($schema) } } qw(large small wide));
note("$_: ", median(@{ $ms->{$_} }), " ms (@{ $ms->{$_} })") for qw(small large wide);
target("$rows{large} rows over $rows{small}", '<=', 2, ratios(@$ms{qw(large small)}));
target('the first round, with all versions', '<=', 2, $ms->{large}[0] / median(@{ $ms->{small} }));
note("$tables tables over 3: ", summary(ratios(@$ms{qw(wide small)})));
done_testing();
