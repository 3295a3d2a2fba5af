# Random reads with the route auto give the same answers as on the primary, errors included, while each step of the
# ordinary work is open and after it.  They are prepared before the step.  QUANTADB_SEED chooses another run.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../work";
use QuantaAsyncSession;
use QuantaAuto;
use QuantaRandom;
use QuantaReads qw(draw_way);
use QuantaSession qw(query);
use Test::More;
use WorkClient;
use WorkCluster;
use WorkGenerator;
use WorkOracle;

my $seed = $ENV{QUANTADB_SEED} // 1;
my $random = QuantaRandom->new("$seed reads");
my $generator = WorkGenerator->new($seed, prepared => 1, megabytes => 1, wal_level_replica => 1,
	version_19 => QuantaCluster::server_version() >= 19);
my $c = WorkCluster->create;
my $client = WorkClient->new($c, sub { 1 });
$c->await_routers(1);
WorkOracle::create_database($client, "CREATE EXTENSION quantadb; $QuantaReads::routines");

# A read that meets the lock of an open step must fail in the same way.
sub session
{
	my ($port, @parameters) = @_;
	return QuantaAsyncSession->new(@{ $c->node(1) }{ 'host', $port }, database => WorkClient::DATABASE,
		lock_timeout => 100, @parameters);
}

my @readers;
for my $level (qw(strict session))
{
	my $options = "-c quantadb.route=auto -c quantadb.read_consistency=$level";
	for my $scans ([ enable_seqscan => 'on' ], [ enable_seqscan => 'off' ])
	{
		push @readers, { what => "$level, @$scans", oracle => session('sql', @$scans),
			session => session('router', @$scans, options => $options) };
	}
}
my $visitor = session('router', options => '-c quantadb.route=auto');

sub queries_of
{
	my ($job) = @_;
	my @tables = $client->rows(undef, "SELECT oid::regclass FROM pg_class
		WHERE relnamespace::regnamespace::text = '$job->{name}' AND relkind IN ('r', 'p', 'm') ORDER BY relname");
	return "SELECT count(*) FROM public.steps", map {
		("SELECT count(*) FROM $_", "SELECT count(*) || '/' || coalesce(sum(hashtext(r::text)), 0) FROM $_ r")
	} @tables;
}

sub ask_both
{
	my ($reader, $request) = @_;
	$reader->{$_}->put($request) for qw(session oracle);
	return map { $reader->{$_}->answer } qw(session oracle);
}

sub prepare_reads
{
	my (@queries) = @_;
	for my $reader (@readers)
	{
		my $q = $random->pick(@queries);
		my ($way, $before, $read) = draw_way($random, $q, 'read committed');
		@$reader{qw(way read)} = ("$way: $q", $read);
		ask_both($reader, $_) for query('DEALLOCATE ALL'), @$before;
	}
	return;
}

# Returns the differences.  An open step can have an exclusive lock that no replica has yet, and a read can pass that.
sub compare_reads
{
	my ($when, $is_open) = @_;
	my @differences;

	# The level session sees all that had been acknowledged when its router last used the primary.
	$visitor->sql('SHOW port');
	for my $reader (@readers)
	{
		my ($found, $expected) = ask_both($reader, $reader->{read});
		push @differences, "$when, $reader->{what}, $reader->{way}: $found instead of $expected"
		  if $found ne $expected && !($is_open && $expected =~ /E:55P03/ && $found !~ /E:/);
		ask_both($reader, query('ROLLBACK')) if grep { $reader->{$_}{status} ne 'I' } qw(session oracle);
	}
	return @differences;
}

sub run_step
{
	my ($job, $step) = @_;
	my @queries = queries_of($job);
	my @differences;
	prepare_reads(@queries);
	if ($step->{open} || $step->{behind})
	{
		my $open = $client->begin($step);
		@differences = compare_reads("during $step->{name}", 1);
		prepare_reads(@queries);
		$client->unblock($open);
		$client->complete($open);
	}
	else
	{
		$client->run($step);
	}
	return @differences, compare_reads("after $step->{name}");
}

for my $kind ($generator->kinds)
{
	my $job = $generator->job($kind);
	is(join("\n", map { run_step($job, $_) } map { @{ $job->{$_} } } qw(steps later cleanup)), '', $kind->{name});
}
my $counts = QuantaAuto->counts($c, 1);
cmp_ok($counts->{replica_read}, '>', $counts->{primary_read} / 10, 'replicas have answered a part of the reads');
note("$counts->{replica_read} reads on replicas, $counts->{primary_read} on the primary");
done_testing();
