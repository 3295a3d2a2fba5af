# Measures the longest wait of an application with many sessions when the primary crashes, through the router
# and with Patroni, and compares it with the outage of one direct client.  Needs root.
#
#	QUANTADB_BENCH_SYSTEMS	"router", "patroni", or both (the default)
#	QUANTADB_BENCH_RUNS		crashes with the usual number of sessions (default 5; Patroni: at most 3)
#	QUANTADB_BENCH_SESSIONS	that number (default 500)
#	QUANTADB_BENCH_CROWD	sessions in one more crash, which must cause no error in the router (default 2000)
#	QUANTADB_BENCH_RATE		requests per second (default 300)
#
# For each system, this script calls itself as "sessions.pl KEY FILE", which runs in new namespaces.
use strict;
use warnings;
use QuantaNet;
use FindBin;
use lib $FindBin::Bin;
use File::Temp qw(tempdir);
use JSON::PP;
use List::Util qw(max min sum0);
use Peers::Client;
use Peers::Measure;
use Peers::Patroni;
use Peers::QuantaDB;
use Peers::Sessions;
use QuantaBench qw(lacks);
use QuantaCluster;
use QuantaRounds qw(by_length setting column median summary target);
use Test::More;
use Time::HiRes qw(time sleep);

my $runs = setting(RUNS => 5, 1);
my $sessions = setting(SESSIONS => 500);
my $crowd = setting(CROWD => 2000, 1000);
my $rate = setting(RATE => 300);
my $slots = 50 + max($sessions, $crowd);

sub new_router
{
	my $system = Peers::QuantaDB->new(router => 1);
	$system->{cluster}{conf} .= "max_connections = $slots\n";
	$system->{cluster}{limits_resends} = 1;
	return $system;
}

my %systems = (router => \&new_router, patroni => sub { Peers::Patroni->new(parameters => { max_connections => 50 + $sessions }) });

# Sessions are usually much older than the time that the router needs for this.
sub await_ready_links
{
	my ($c, $count) = @_;
	my $wanted = min($c->sql(1, 'SHOW quantadb.router_ready_links'), $count - 50);
	my @standbys = $c->all_but($c->primary);
	return $c->wait_for(sub { !grep { QuantaBench::children_named($c, $_, qr/quantadb ready link/) < $wanted } @standbys }, 300, 'the links are ready');
}

# The sessions use a node that survives.  The load goes on until each of them has probably been used again.
sub crash
{
	my ($system, $count, $name) = @_;
	my ($c, $old) = ($system->{cluster}, $system->primary);
	$c->sql($old, "CREATE TABLE $name (key bigint PRIMARY KEY); CREATE TABLE ${name}_direct (key bigint); CHECKPOINT");
	my $load = $count && Peers::Sessions->start($system, node => $old % 3 + 1, table => $name, count => $count, rate => $rate);
	await_ready_links($c, $count) if $system->{router};
	my $direct = do { local $system->{router} = 0; Peers::Client->start($system, $old, "${name}_direct") };
	Peers::Measure::await_commits($system, $direct);
	sleep 1 + $count / $rate + rand $system->period;

	my $began = time;
	$system->crash($old);
	Peers::Measure::await_commits($system, $direct);
	sleep 2 * $count / $rate;
	$direct->stop;
	my %result = (outage => Peers::Measure::longest_pause($began, $direct->commit_times));
	my ($waits, $errors) = $load ? @{ $load->finish }{qw(waits errors)} : ();
	$system->start($old);
	$system->await_healthy;
	if ($load)
	{
		@result{qw(wait errors lost)} = (max(@$waits), sum0(values %$errors), @$waits - $c->sql($system->primary, "SELECT count(*) FROM $name"));
		note(sprintf '%d sessions: longest wait %.2f s, direct client %.2f s, errors: %s', $count, @result{qw(wait outage)},
			join(', ', map { "$errors->{$_} of $_" } sort keys %$errors) || 'none');
	}
	return \%result;
}

sub measure
{
	my ($key, $system) = @_;
	my %results;
	$system->create;
	$system->await_healthy;
	for my $run (1 .. ($key eq 'router' ? $runs : min($runs, 3)))
	{
		push @{ $results{idle} }, crash($system, 0, "idle_$run");
		push @{ $results{busy} }, crash($system, $sessions, "busy_$run");
	}
	$results{crowd} = crash($system, $crowd, 'crowd') if $key eq 'router';
	return \%results;
}

sub work
{
	my ($key, $file) = @_;
	QuantaCluster::run_ok('prlimit', "--pid=$$", '--nofile=' . (1024 + $slots) . ':');
	my $system = $systems{$key}->();
	my $results = eval { measure($key, $system) };
	my $error = $@;
	# No agent may restart a server while the directory is removed.
	$system->crash($_) for 1 .. $system->{net}{n};
	if (!$results)
	{
		$system->print_logs;
		die "$key: $error";
	}
	QuantaCluster::append_file($file, encode_json($results));
	return;
}

sub report
{
	my ($key, $results) = @_;
	my ($idle, $busy) = @$results{qw(idle busy)};
	my $idle_outage = median(column($idle, 'outage'));
	my @ratios = map { $_->{wait} / $_->{outage} } @$busy;
	printf "%s, %d sessions, %d requests per second: longest wait %s s, %d errors\n",
	  $key, $sessions, $rate, summary(column($busy, 'wait')), sum0(column($busy, 'errors'));
	printf "%s, outage of a direct client: %s s in those crashes, %.2f s without the sessions; the wait is %s and %s times that\n",
	  $key, summary(column($busy, 'outage')), $idle_outage, summary(@ratios), summary(map { $_->{wait} / $idle_outage } @$busy);
	is(sum0(column([ @$busy, $results->{crowd} // () ], 'lost')), 0, "$key: no acknowledged row is lost");
	return if $key ne 'router';
	target("longest wait with $sessions routed sessions, over a direct client's outage", '<=', 6, @ratios);
	return is($results->{crowd}{errors}, 0, sprintf 'no error with %d sessions; longest wait %.2f s', $crowd, $results->{crowd}{wait});
}

if (@ARGV)
{
	work(@ARGV);
	exit 0;
}

my @keys = grep { $systems{$_} } split ' ', $ENV{QUANTADB_BENCH_SYSTEMS} || by_length('router patroni', 'router');
plan skip_all => 'QUANTADB_BENCH_SYSTEMS names neither "router" nor "patroni"' if !@keys;
my $exchange = tempdir('sessions-XXXXXX', TMPDIR => 1, CLEANUP => 1);
for my $key (@keys)
{
	next if $key eq 'patroni' && lacks('Patroni', Peers::Patroni->programs);
	delete local @ENV{ 'QUANTADB_NET_INSIDE', grep { /_proxy$/i } keys %ENV };
	system($^X, (map { "-I$_" } @INC), $0, $key, "$exchange/$key") == 0 or die "sessions: could not measure \"$key\"\n";
	report($key, decode_json(QuantaCluster::slurp("$exchange/$key")));
}
done_testing();
