# Peers/Measure.pm
#	The measurements of peers.pl, on one system that is running.
package Peers::Measure;

use strict;
use warnings;
use List::Util qw(all max);
use Peers::Client;
use QuantaBacklog qw(limit_replay fall_behind);
use QuantaBench qw(median);
use QuantaCluster;
use Time::HiRes qw(time sleep);

# For each event: what causes it, what brings the old primary back, and what precedes it.
my %actions = (
	crash => [ sub { $_[0]->crash($_[1]) }, sub { $_[0]->start($_[1]) } ],
	backlog => [ sub { $_[0]->crash($_[1]) }, \&end_backlog, \&begin_backlog ],
	silence => [ sub { $_[0]{net}->unplug($_[1]) }, sub { $_[0]{net}->plug($_[1]) } ],
	switchover => [ sub { $_[0]->switch_over }, sub { } ]);

# The standbys take turns, because a system may treat them differently.
sub begin_backlog
{
	my ($system, $primary, $run) = @_;
	my $c = $system->{cluster};
	return fall_behind($c, $primary, ($c->all_but($primary))[ $run % 2 ], 60);
}

sub end_backlog
{
	my ($system, $old) = @_;
	limit_replay($system->{cluster}, 0, $system->{cluster}->all);
	return $system->start($old);
}

sub load
{
	my ($system, $seconds) = @_;
	my $pgbench = sub { QuantaCluster::run_long("$ENV{PG_BINDIR}/pgbench", @_, $system->conninfo($system->primary)) };
	$pgbench->(qw(-i -q -s 8));
	$system->{cluster}->wait_replayed($_, $system->primary) for $system->{cluster}->all_but($system->primary);
	$system->{cluster}->sql($_, 'CHECKPOINT') for $system->{cluster}->all;
	my @rates = map { $pgbench->(qw(-n -c 8 -T), $seconds) =~ /^tps = ([\d.]+)/m ? $1 : die 'pgbench reported no rate' } 1 .. 3;
	return { commits => median(@rates), rates => \@rates, memory => $system->memory_mb, version => $system->version };
}

# The longest interval between two of these times that ends after $since.
sub longest_pause
{
	my ($since, @times) = @_;
	@times = sort { $a <=> $b } @times;
	return max(map { $times[$_] - $times[ $_ - 1 ] } grep { $times[$_] > $since } 1 .. $#times);
}

sub await_commits
{
	my ($system, @clients) = @_;
	my $since = time;
	my $has_ten = sub { 10 <= grep { $_ > $since } $_[0]->commit_times };
	return $system->wait_for('all clients commit', sub { all { $has_ten->($_) } @clients });
}

# Run $run of $runs of an event.  The clients write until the old primary is a standby, so a second
# pause during its return would be noticed.
sub event
{
	my ($system, $event, $run, $runs) = @_;
	my ($cause, $repair, $prepare) = @{ $actions{$event} };
	my ($c, $old, $table) = ($system->{cluster}, $system->primary, "${event}_$run");
	$c->sql($old, "CREATE TABLE $table (key bigint PRIMARY KEY)");
	my @clients = map { Peers::Client->start($system, $_, $table) } $c->all;
	await_commits($system, @clients);
	sleep 2 + $system->period * ($run - 0.5) / $runs;
	$prepare->($system, $old, $run) if $prepare;

	my $began = time;
	$cause->($system, $old);
	await_commits($system, @clients);
	$repair->($system, $old);
	$system->await_healthy;
	await_commits($system, @clients);
	$_->stop for @clients;

	my $new = $system->primary;
	die "n$old is still the primary after the $event" if $new == $old;
	my %stored = map { $_ => 1 } split /\n/, $c->sql($new, "SELECT key FROM $table");
	my @keys = map { $_->[1] } map { $_->attempts('ok') } @clients;
	return {
		outage => longest_pause($began, map { $_->commit_times } @clients),
		slowest => max(map { longest_pause($began, $_->commit_times) } @clients),
		errors => scalar(map { $_->attempts('error') } @clients),
		refused => scalar(map { $_->attempts('refused') } @clients),
		acknowledged => scalar(@keys),
		lost => scalar(grep { !$stored{$_} } @keys) };
}

1;
