# DayFault.pm
#	The faults of a DaySite: those of the chaos scenarios, and the loss of a line or of a consumer.
#
# A fault here is a hash: "inject" returns what ChaosFault's functions return, and "lasts" is in seconds.
# Several faults can have the same "name".
package DayFault;

use strict;
use warnings;
use ChaosDisk;
use ChaosFault;
use ChaosNet;
use ChaosScenario;
use ChaosSteps;
use DaySite;

# The scenarios assume the default timeouts, and the site's are longer.
my $stretch = 2;

sub from_scenario
{
	my ($site, $scenario, $function, @arguments) = @_;
	my ($code) = grep { defined } map { $_->can($function) } qw(ChaosFault ChaosNet ChaosDisk ChaosSteps);
	s/^postgres postgres$/app postgres/ for @arguments;
	return { inject => sub { $code->($site->shop, @arguments) }, lasts => $stretch * ($scenario->{lasts} // 1) };
}

sub cut_between
{
	my ($site, $words, $these, $those) = @_;
	return { name => 'cut_line', lasts => 15, inject => sub {
		for my $i (@$these) { $site->net->cut($i, $_) for @$those }
		return ("$words is cut off", sub { $site->net->heal });
	} };
}

sub kill_server
{
	my ($name, $c) = @_;
	my $inject = sub { $c->kill_all(1); ("kill -9 of the $name", sub { $c->start(1) }) };
	return { name => "kill_$name", lasts => 10, inject => $inject };
}

sub all_faults
{
	my ($site) = @_;
	my @members = $site->shop->all;
	my @faults = (
		cut_between($site, 'the peer', [DaySite::PEER_HOST], \@members),
		cut_between($site, 'the subscriber', [DaySite::SUBSCRIBER_HOST], \@members),
		cut_between($site, 'the router member', [DaySite::ROUTER], [ $site->shop->data_nodes ]),
		cut_between($site, 'one region from the other', [ $site->nodes_in('eu') ], [ $site->nodes_in('us') ]),
		kill_server(peer => $site->peer), kill_server(subscriber => $site->subscriber));
	for my $name (ChaosScenario::names('mix'))
	{
		my $scenario = $ChaosScenario::scenarios{$name};
		push @faults, map { +{ name => $name, %{ from_scenario($site, $scenario, @$_) } } } @{ $scenario->{faults} };
	}
	return @faults;
}

# Those that can interrupt an operator.  They are injected and ended by another process.
sub interruptions
{
	my ($site) = @_;
	return map { from_scenario($site, { lasts => $_->[0] }, @$_[ 1, 2 ]) }
	  [ 1, kill_all => 'primary' ], [ 1, kill_all => 'any' ], [ 1, stop_fast => 'primary' ], [ 4, isolate => 'primary' ];
}

1;
