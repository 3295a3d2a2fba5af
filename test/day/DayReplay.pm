# DayReplay.pm
#	One standby of a DaySite falls behind in replay, alone or during a failover or a switchover.
package DayReplay;

use strict;
use warnings;
use QuantaBacklog qw(limit_replay write_wal);

# The backlog takes longer than failover_timeout, and the clients write much less than the rate.
my $bytes_per_second = 200_000;
my $backlog_seconds = 20;

# Takes site, load, operator, random, and report: a sub that is given a description.
sub new { my ($class, %parts) = @_; return bless { %parts, shop => $parts{site}->shop }, $class }

# Pairs of a name and a sub.
sub steps
{
	my ($self) = @_;
	my @steps;
	for my $how (qw(slow paused))
	{
		push @steps, map { my $event = $_; [ "${how}_replay:$event", sub { $self->lag($how, $event) } ] }
		  qw(alone failover switchover);
	}
	return @steps;
}

sub fall_behind
{
	my ($self, $how, $i, $p) = @_;
	my $shop = $self->{shop};
	$how eq 'paused' ? $shop->pause_replay($i) : limit_replay($shop, $bytes_per_second, $i);
	write_wal($shop, $p, $bytes_per_second * $backlog_seconds);
	my $end = $shop->sql($p, 'SELECT pg_current_wal_flush_lsn()');
	$shop->wait_for(sub { $shop->sql($i, "SELECT pg_last_wal_receive_lsn() >= '$end'") eq 't' }, 60, "n$i has the WAL");
	die "n$i has not fallen behind" if $shop->sql($i, "SELECT pg_last_wal_replay_lsn() < '$end'") ne 't';
	return;
}

# A clone or a rewind may have copied the limit.  A member that is not a standby just now is not paused either.
sub catch_up
{
	my ($self, $i) = @_;
	my $shop = $self->{shop};
	limit_replay($shop, 0, $shop->data_nodes);
	$shop->ask($i, 'SELECT pg_wal_replay_resume()');
	return;
}

# Commits go on, and the route auto leaves the reads to another server.
sub alone
{
	my ($self) = @_;
	$self->{load}->await_auto_clients for 1 .. 3;
	return;
}

# The witness has no tables, so the other voter must take over, however slow it is.
sub failover
{
	my ($self, $i, $p) = @_;
	my $shop = $self->{shop};
	$shop->kill_all($p);
	$shop->wait_for(sub { $shop->write_ok($shop->await_primary) }, 120, 'another member accepts writes');
	$self->{load}->await_auto_clients;
	return $shop->start($p);
}

# A refusal must name the replay, and must end when the standby has caught up.
sub switchover
{
	my ($self, $i, $p) = @_;
	my @command = ([ 'switchover', 'n' . $self->{operator}->successor ]);
	my ($status, $said) = $self->{operator}->try_tool(@command);
	return if $status == 0;
	die "the switchover failed with $status: $said" if $status != 2 || $said !~ /replay/;
	$self->{report}->('operator: waits for replay, after ' . $said =~ s/\s+/ /gr);
	$self->catch_up($i);
	$self->{shop}->wait_replayed($i, $p);
	return $self->{operator}->tool(@command);
}

sub lag
{
	my ($self, $how, $event) = @_;
	my ($shop, $operator) = @$self{qw(shop operator)};
	my $p = $shop->await_primary;
	my $i = $self->{random}->one_in(2) ? $operator->successor : $operator->any_standby;
	$self->{report}->("replay on n$i is $how" . ($event eq 'alone' ? '' : ", during a $event from n$p"));
	$self->fall_behind($how, $i, $p);
	$self->$event($i, $p);
	$self->catch_up($i);
	$p = $self->{site}->settle;
	return $i == $p || $shop->wait_replayed($i, $p);
}

1;
