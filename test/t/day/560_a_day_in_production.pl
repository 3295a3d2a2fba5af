# A site that uses all features together (test/day/DaySite.pm) is upgraded from 0.5.0, and then goes through
# faults and an operator's actions in a random order.  After each, it must recover without help.  A quiet
# night follows, which shows leaks.  QUANTADB_MINUTES is the length, and QUANTADB_SEED decides the order.
# QUANTADB_STEPS names steps that run instead, once each and in that order (docs/internals/testing.md).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos", "$FindBin::Bin/../../day", "$FindBin::Bin/../../work";
use QuantaNet;
use ChaosSteps;
use DayDamage;
use DayFault;
use DayLoad;
use DayOperator;
use DayReplay;
use DaySite;
use DayUsage;
use List::Util qw(uniq);
use POSIX qw(strftime);
use QuantaBackup;
use QuantaFrameworks;
use QuantaPeers;
use QuantaRandom;
use Test::More;
use Time::HiRes qw(sleep time);
use WorkLoad;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.5.0/bin/postgres';
QuantaPeers::skip_unless_supported();
plan(skip_all => 'needs Django, SQLAlchemy and ActiveRecord') if !QuantaFrameworks::are_installed();
plan(skip_all => 'release 0.5.0 needs the history of this checkout') if !-e $old;
QuantaBackup::skip_unless_supported();

my $minutes = $ENV{QUANTADB_MINUTES} || 30;
my $seed = $ENV{QUANTADB_SEED} || 1;
my @selected = ($ENV{QUANTADB_STEPS} // '') =~ /[^\s,]+/g;
my $upgrades = !@selected || grep { $_ eq 'upgrade' } @selected;
my $night = 60 * $minutes / 6;
note("$minutes minutes, seed $seed");
my $random = QuantaRandom->new($seed);
my $site = DaySite->new($upgrades ? $old : undef);
my $load = DayLoad->new($site, $seed);
my $usage = DayUsage->new($site);
my $operator = DayOperator->new(site => $site, load => $load, random => $random);
my %parts = (site => $site, load => $load, operator => $operator, random => $random, report => \&report);
my @incidents = map { $_->new(%parts)->steps } qw(DayDamage DayReplay);
my $interruptions = deck(DayFault::interruptions($site));
my $evening = time + 60 * $minutes - $night;
my %count = map { $_ => 0 } qw(faults incidents actions interrupted);
my (%taken, $ordinary_work);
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

# A step is a pair of a name and a sub.
sub take
{
	my ($name, $work) = @{ $_[0] };
	$taken{$name} = 1;
	$work->();
	return recover();
}

sub fault_steps
{
	return map { my $fault = $_; [ $fault->{name}, sub { $count{faults} += suffer($fault) } ] }
	  DayFault::all_faults($site);
}

sub incident_steps
{
	return map { my ($name, $work) = @$_; [ $name, sub { $count{incidents}++; $work->() } ] } @incidents;
}

sub action_step { my ($action) = @_; return [ $action, sub { act($action) } ] }
sub interrupted_step { my ($action) = @_; return [ "$action+", sub { act($action, $interruptions->()) } ] }
sub actions { return DayOperator::actions(), DayOperator::delicate_actions() }

sub steps_named
{
	my ($name) = @_;
	my @all = (fault_steps(), incident_steps(), (map { action_step($_) } actions()),
		map { interrupted_step($_) } DayOperator::actions());
	my @steps = grep { $_->[0] =~ /^\Q$name\E(?::|$)/ } @all;
	return @steps ? @steps : die "\"$name\" is none of the steps upgrade @{[ uniq map { $_->[0] } @all ]}\n";
}

sub live_through_the_morning
{
	my $between = sub { $count{faults} += suffer($interruptions->()) if $random->one_in(2); recover() };
	$operator->upgrade(sub { report("operator: $_[0]") }, $between) if $upgrades;
	$load->start_auto_clients;
	recover();
	$ordinary_work = WorkLoad->start($site->shop, $seed,
		prepared => $site->shop->on_primary('SHOW max_prepared_transactions'));
	return $load->await_replica_reads;
}

sub live_through_the_day
{
	my ($faults, $incidents, $actions) = (deck(fault_steps()), deck(incident_steps()), deck(actions()));
	my %delicate = map { $_ => 1 } DayOperator::delicate_actions();
	my $action = sub { !$delicate{ $_[0] } && $random->one_in(2) ? interrupted_step($_[0]) : action_step($_[0]) };
	while (time < $evening)
	{
		my $dice = $random->below(6);
		take($dice < 3 ? $faults->() : $dice < 4 ? $incidents->() : $action->($actions->()));
		sleep 1 + $random->below(5);
	}
	# However short the day is, it has these.
	my @required = (incident_steps(), map { action_step($_) } qw(drain report));
	take($_) for grep { !$taken{ $_->[0] } && !$taken{"$_->[0]+"} } @required;
	return;
}

sub live_through_the_night
{
	$load->await_clients;
	$ordinary_work->stop;
	report('night');
	my $dusk = time;
	my $reattached = sub { (($site->shop->http(DaySite::ROUTER, '/metrics'))[1] =~ /^quantadb_router_reattached_total (\d+)/m)[0] };
	my $before = $reattached->();
	$usage->check_growth(map { sleep $night / 30; $usage->sample } 1 .. 30);
	cmp_ok($reattached->(), '>', $before, 'the pool releases idle sessions and attaches them again');
	$load->await_replica_reads;
	is(join("\n", $load->auto_errors_since($dusk)), '', 'without faults, the route auto causes no error');
	act($_) for qw(restore_backup take_backup verify);
	return;
}

sub live
{
	my @steps = map { steps_named($_) } grep { $_ ne 'upgrade' } @selected;
	live_through_the_morning();
	ok(eval { take($_); 1 }, "the step $_->[0]") or diag($@) for @steps;
	live_through_the_day() if !@selected;
	return live_through_the_night();
}

ok(eval { live(); 1 }, 'the site recovers from every fault and action without help') or diag($@);
note("$count{faults} faults, $count{incidents} cases of damage or slow replay, $count{actions} actions, "
	  . "$count{interrupted} of them with a further fault");
$load->stop;
$site->shop->becomes(sub { $operator->health }, 'healthy', 'the cluster is healthy');
ok(scalar(grep { $site->shop->log_of($_) =~ /backup was verified in/ } $site->shop->data_nodes),
	'a scheduled verification has succeeded')
  if !@selected;
$load->check;
$ordinary_work->check if $ordinary_work;
$usage->check;
done_testing();
