# Compares QuantaDB with Patroni and pg_auto_failover: the write outage after a crash, after
# the primary's machine becomes unreachable and in a switchover, the clients' errors, lost rows, commits per second and memory.
# "Peers" in docs/internals/benchmarks.md describes the method.  Needs root.
# Only one system runs at a time.
#
#	QUANTADB_BENCH_SYSTEMS	the keys of @systems below, separated by spaces; all by default
#	QUANTADB_BENCH_EVENTS	"crash silence switchover" by default; "backlog" is a crash with one standby 60 s behind
#	QUANTADB_BENCH_RUNS		runs of each event (default 3)
#	QUANTADB_BENCH_SECONDS	length of each of the three pgbench runs (default 4)
#	QUANTADB_BENCH_DOCS=1	also replace the plot and the tables in docs and in the README
#
# It prints the tables, and writes the plot to build/peers.svg.  For each system and stage, this script
# calls itself as "peers.pl KEY STAGE DIRECTORY", which runs in new namespaces and leaves its result
# in that directory.
use strict;
use warnings;
use QuantaNet;
use FindBin;
use lib $FindBin::Bin;
use File::Temp qw(tempdir);
use JSON::PP;
use List::Util qw(any);
use Peers::AutoFailover;
use Peers::Measure;
use Peers::Patroni;
use Peers::QuantaDB;
use Peers::Report;
use QuantaBench qw(lacks);
use QuantaCluster;
use QuantaRounds qw(by_length setting target);
use Test::More;

my @systems = (
	{ key => 'quantadb', title => 'QuantaDB', class => 'Peers::QuantaDB' },
	{ key => 'router', title => 'QuantaDB, through the router', class => 'Peers::QuantaDB', router => 1 },
	{ key => 'patroni', title => 'Patroni, default timeouts', class => 'Peers::Patroni' },
	{ key => 'patroni_short', title => 'Patroni, shortest timeouts', class => 'Peers::Patroni',
		settings => { ttl => 20, loop_wait => 1, retry_timeout => 3 }, parameters => { wal_retrieve_retry_interval => '100ms' } },
	{ key => 'auto_failover', title => 'pg_auto_failover, default timeouts', class => 'Peers::AutoFailover' },
	{ key => 'auto_failover_short', title => 'pg_auto_failover, short timeouts', class => 'Peers::AutoFailover',
		monitor => { health_check_period => '1s', health_check_timeout => '1s', health_check_retry_delay => '200ms',
			node_considered_unhealthy_timeout => '3s', primary_demote_timeout => '5s' },
		keeper => { 'timeout.network_partition_timeout' => 3 } });
my %by_key = map { $_->{key} => $_ } @systems;

my $runs = setting(RUNS => 3, 1);
my $seconds = setting(SECONDS => 4);
my %longest_outage = (crash => 2, backlog => 2, silence => 6, switchover => 2);

sub measure_events
{
	my ($system) = @_;
	my %results;
	for my $event (Peers::Report::events())
	{
		for my $run (1 .. $runs)
		{
			my $result = Peers::Measure::event($system, $event, $run, $runs);
			note(sprintf '%s: %s %d: outage %.2f s, slowest client %.2f s, %d errors, %d of %d rows lost',
				$system->{key}, $event, $run, @$result{qw(outage slowest errors lost acknowledged)});
			push @{ $results{$event} }, $result;
		}
	}
	return \%results;
}

sub work
{
	my ($key, $stage, $exchange) = @_;
	my $slows_replay = $stage eq 'events' && any { $_ eq 'backlog' } Peers::Report::events();
	my $system = $by_key{$key}{class}->new(%{ $by_key{$key} }, slows_replay => $slows_replay);
	my $result = eval {
		$system->create;
		$system->await_healthy;
		$stage eq 'load' ? Peers::Measure::load($system, $seconds) : measure_events($system);
	};
	my $error = $@;
	# No agent may restart a server while the directory is removed.
	$system->crash($_) for 1 .. $system->{net}{n};
	if (!$result)
	{
		$system->print_logs;
		die "$key: $error";
	}
	QuantaCluster::append_file("$exchange/$key.$stage", encode_json($result));
	return;
}

# Runs a stage on a new cluster of this system, and adds the results to the system.
sub run_stage
{
	my ($stage, $system) = @_;
	my $exchange = tempdir('peers-XXXXXX', TMPDIR => 1, CLEANUP => 1);
	delete local @ENV{ 'QUANTADB_NET_INSIDE', grep { /_proxy$/i } keys %ENV };
	system($^X, (map { "-I$_" } @INC), $0, $system->{key}, $stage, $exchange) == 0
	  or die "peers: could not measure \"$system->{key}\"\n";
	%$system = (%$system, %{ decode_json(QuantaCluster::slurp("$exchange/$system->{key}.$stage")) });
	return;
}

if (@ARGV)
{
	work(@ARGV);
	exit 0;
}

# Most of the time goes to the peers' timeouts, which say nothing about a regression.
my @keys = split ' ', $ENV{QUANTADB_BENCH_SYSTEMS} // by_length('', 'quantadb router');
$by_key{$_} or die "peers: there is no system \"$_\"; there are @{[ map { $_->{key} } @systems ]}\n" for @keys;
my @chosen = grep { my $key = $_->{key}; !@keys || any { $_ eq $key } @keys } @systems;
@chosen = grep { !lacks($_->{title}, $_->{class}->programs) } @chosen;
die "peers: QUANTADB_BENCH_DOCS needs all systems and the default events\n"
  if $ENV{QUANTADB_BENCH_DOCS} && (@chosen < @systems || $ENV{QUANTADB_BENCH_EVENTS});
die "peers: none of the chosen systems is installed\n" if !@chosen;

for my $system (@chosen)
{
	run_stage('load', $system);
	note(sprintf '%s: %s, %.0f MB, commits per second: %.0f %.0f %.0f', @$system{qw(key version memory)}, @{ $system->{rates} });
	run_stage('events', $system);
}

print "\n", Peers::Report::summary(@chosen), "\n", Peers::Report::details(@chosen), "\n";
Peers::Report::store('build/peers.svg', Peers::Report::plot(@chosen));
Peers::Report::update_docs(@chosen) if $ENV{QUANTADB_BENCH_DOCS};
is(Peers::Report::total($_, 'lost'), 0, "$_->{title}: no acknowledged row is lost") for @chosen;
for my $system (grep { $_->{class} eq 'Peers::QuantaDB' } @chosen)
{
	target("$system->{title}, $_: outage in seconds",
		'<=', $longest_outage{$_}, Peers::Report::figures($system, $_, 'outage'))
	  for Peers::Report::events();
}
done_testing();
