# A site that uses all features together (test/day/DaySite.pm) is upgraded from 0.3.0, and then goes through
# faults and an operator's actions in a random order.  After each, it must recover without help.  A quiet
# night follows, which shows leaks.  QUANTADB_MINUTES is the length, and QUANTADB_SEED decides the order.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos", "$FindBin::Bin/../../day";
use QuantaNet;
use ChaosSteps;
use DayFault;
use DayLoad;
use DayOperator;
use DaySite;
use DayUsage;
use POSIX qw(strftime);
use QuantaBackup;
use QuantaFrameworks;
use QuantaPeers;
use QuantaRandom;
use Test::More;
use Time::HiRes qw(sleep time);

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.3.0/bin/postgres';
QuantaPeers::skip_unless_supported();
plan(skip_all => 'needs Django, SQLAlchemy and ActiveRecord') if !QuantaFrameworks::are_installed();
plan(skip_all => 'release 0.3.0 needs the history of this checkout') if !-e $old;
QuantaBackup::skip_unless_supported();

my $minutes = $ENV{QUANTADB_MINUTES} || 30;
my $seed = $ENV{QUANTADB_SEED} || 1;
my $night = 60 * $minutes / 6;
note("$minutes minutes, seed $seed");
my $random = QuantaRandom->new($seed);
my $site = DaySite->new($old);
my $load = DayLoad->new($site, $seed);
my $usage = DayUsage->new($site);
my $operator = DayOperator->new(site => $site, load => $load, random => $random);
my $evening = time + 60 * $minutes - $night;
my %count = map { $_ => 0 } qw(faults actions interrupted);
srand($seed);

sub report { my ($words) = @_; return note(strftime('%T ', gmtime) . $words) }

sub recover
{
	$site->settle;
	$load->await_consumers;
	return $usage->sample;
}

# Returns a sub that deals the cards in a random order, and shuffles them again at the end.
sub deck
{
	my (@cards) = @_;
	my @rest;
	return sub { @rest = $random->shuffle(@cards) if !@rest; shift @rest };
}

sub suffer
{
	my ($fault) = @_;
	my ($words, $heal) = $fault->{inject}->() or return 0;
	report($words);
	sleep $fault->{lasts} * (0.5 + rand);
	# A server may fail to start while its disk is full.  recover() starts it.
	eval { $heal->(); 1 } or report("while ending the fault: $@");
	return 1;
}

# An interrupted action may fail.  The operator then repeats it, and that must succeed.
sub act
{
	my ($action, $interruption) = @_;
	my ($words, $work) = $operator->$action;
	my $delay = $random->below(3000) / 1000;
	report("operator: $words");
	$count{actions}++;
	return $work->() if !$interruption;
	my $pid = ChaosSteps::in_background(sub { sleep $delay; suffer($interruption) });
	my $error = eval { $work->(); 1 } ? undef : $@;
	waitpid($pid, 0);
	$site->net->heal;
	$count{interrupted}++;
	return if !defined $error;
	die $error if $error =~ /^wrong result/;
	report('operator: again, after ' . $error =~ s/\s+/ /gr);
	$site->await_service;
	return $work->();
}

sub live_through_the_day
{
	my $faults = deck(DayFault::all_faults($site));
	my $interruptions = deck(DayFault::interruptions($site));
	my %delicate = map { $_ => 1 } DayOperator::delicate_actions();
	my $actions = deck(DayOperator::actions(), DayOperator::delicate_actions());
	$operator->upgrade(sub { report("operator: $_[0]"); $count{faults} += suffer($interruptions->()) if $random->one_in(2); recover() });
	while (time < $evening)
	{
		if ($random->one_in(3))
		{
			my $action = $actions->();
			act($action, !$delicate{$action} && $random->one_in(2) ? $interruptions->() : undef);
		}
		else { $count{faults} += suffer($faults->()) }
		recover();
		sleep 1 + $random->below(5);
	}
	return;
}

sub live_through_the_night
{
	$load->await_clients;
	report('night');
	my $reattached = sub { (($site->shop->http(DaySite::ROUTER, '/metrics'))[1] =~ /^quantadb_router_reattached_total (\d+)/m)[0] };
	my $before = $reattached->();
	$usage->check_growth(map { sleep $night / 30; $usage->sample } 1 .. 30);
	cmp_ok($reattached->(), '>', $before, 'the pool releases idle sessions and attaches them again');
	act($_) for qw(restore_backup take_backup);
	return;
}

ok(eval { live_through_the_day(); live_through_the_night(); 1 }, 'the site recovers from every fault and action without help') or diag($@);
note("$count{faults} faults, $count{actions} actions, $count{interrupted} of them with a further fault");
$load->stop;
$site->shop->becomes(sub { $operator->health }, 'healthy', 'the cluster is healthy');
ok(scalar(grep { $site->shop->log_of($_) =~ /backup was verified in/ } $site->shop->data_nodes), 'a scheduled verification has succeeded');
$load->check;
$usage->check;
done_testing();
