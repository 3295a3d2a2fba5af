# QuantaCase.pm
#	A few sessions in a schema of their own, whose statements run in a given order and may wait for each other.
#
# Sessions are numbered from 0.  They are recognized by application_name, because a session gets another
# process ID when it moves.  {steps} lists what was sent, in order; each step is a hash:
#	session, sql
#	answer		undefined while the statement waits
#	ended		the number of steps that had been sent when the answer arrived
package QuantaCase;

use strict;
use warnings;
use List::Util qw(any);
use QuantaSession qw(query parse execute sync);
use Time::HiRes qw(time);

my $cases = 0;

# new($site, setup => [SQL], routers => [the router of each session]).  A case that is given a database uses
# its schema public.  options: settings of the sessions, as for libpq.  extended: [for each session, whether it
# sends single statements with the extended query protocol].
sub new
{
	my ($class, $site, %args) = @_;
	my $name = 'case_' . ++$cases;
	my $self = bless { site => $site, name => $name, steps => [], pending => {}, routers => $args{routers}, extended => $args{extended} // [],
		database => $args{database} // 'postgres', schema => $args{database} ? 'public' : $name }, $class;
	my $admin = $site->admin($self->{database});
	$admin->rows($_) for "CREATE SCHEMA IF NOT EXISTS $self->{schema}; SET search_path = $self->{schema}", @{ $args{setup} }, 'RESET ALL';
	$self->{sessions} = [
		map {
			$site->session($args{routers}[$_], database => $self->{database}, application_name => "$name/$_",
				options => "-c search_path=$self->{schema} " . ($args{options} // ''))
		} 0 .. $#{ $args{routers} } ];
	return $self;
}

sub numbers { my ($self) = @_; return 0 .. $#{ $self->{sessions} } }
sub session { my ($self, $n) = @_; return $self->{sessions}[$n] }
sub is_waiting { my ($self, $n) = @_; return exists $self->{pending}{$n} }
sub waiting { my ($self) = @_; return grep { $self->is_waiting($_) } $self->numbers }
sub lost { my ($self) = @_; return grep { $self->session($_)->{lost} } $self->numbers }

# Sends a statement, and returns its step at once.
sub start
{
	my ($self, $n, $sql) = @_;
	my $step = { session => $n, sql => $sql };
	push @{ $self->{steps} }, $step;
	$self->{pending}{$n} = $step;
	my $is_single = $sql =~ s/\$\$.*?\$\$//gsr !~ /;/;
	$self->session($n)->put($self->{extended}[$n] && $is_single ? (parse('', $sql), execute(''), sync) : query($sql));
	return $step;
}

sub run
{
	my ($self, $n, $sql) = @_;
	my $step = $self->start($n, $sql);
	# Most statements end before a look at the locks would.
	$self->receive($n, 0.015);
	$self->settle;
	return $step;
}

# Waits until each statement has ended, or is blocked and will stay so.  With several statements, one look at the
# locks is not enough: they are not read at the same instant.
sub settle
{
	my ($self) = @_;
	my ($until, $before) = (time + 180, '');
	while (my @waiting = $self->collect)
	{
		die "timed out waiting for: @{[ map { $self->{pending}{$_}{sql} } @waiting ]}" if time > $until;
		my %blockers = $self->blockers;
		my $seen = join(';', map { "$_:@{ $blockers{$_} // [] }" } @waiting);
		my $blocked = !any { !$blockers{$_} } @waiting;
		return if $blocked && !has_cycle(%blockers) && (@waiting == 1 || $seen eq $before);
		$before = $seen;
	}
	return;
}

# Records the answers that have arrived, and returns the sessions that have none yet.
sub collect
{
	my ($self) = @_;
	$self->receive($_, 0.003) for $self->waiting;
	return $self->waiting;
}

sub receive
{
	my ($self, $n, $seconds) = @_;
	my $answer = $self->session($n)->poll($seconds) // return;
	my $step = delete $self->{pending}{$n};
	$step->{answer} = $answer =~ s/\b$self->{name}\b/SCHEMA/gr;
	$step->{ended} = @{ $self->{steps} };
	return;
}

# Maps each blocked session to the sessions that block it.  A prepared transaction has the process ID 0.
sub blockers
{
	my ($self) = @_;
	my %blockers;
	my @edges = $self->{site}->admin->rows(qq{
		WITH own AS (SELECT pid, split_part(application_name, '/', 2) AS n, wait_event_type
			FROM pg_stat_get_activity(NULL) WHERE application_name LIKE '$self->{name}/%' AND leader_pid IS NULL)
		SELECT waiter.n, coalesce(holder.n, 'prepared')
		FROM (SELECT n, unnest(pg_blocking_pids(pid)) AS blocker FROM own WHERE wait_event_type = 'Lock') waiter
			LEFT JOIN own holder ON holder.pid = blocker
		WHERE blocker = 0 OR holder.pid IS NOT NULL ORDER BY 1, 2});
	for my $edge (@edges)
	{
		my ($waiter, $holder) = split(/\|/, $edge);
		push @{ $blockers{$waiter} }, $holder;
	}
	return %blockers;
}

# The deadlock detector will break a cycle.
sub has_cycle
{
	my (%blockers) = @_;
	while (my @free = grep { !any { $blockers{$_} } @{ $blockers{$_} } } keys %blockers)
	{
		delete @blockers{@free};
	}
	return scalar %blockers;
}

# Disconnects, and returns a line for each row of the schema's tables, in no particular order.
sub finish
{
	my ($self) = @_;
	my $admin = $self->{site}->admin($self->{database});
	my @tables = $self->waiting ? () : $admin->rows(
		"SELECT quote_ident(relname) FROM pg_class WHERE relkind = 'r' AND relnamespace = '$self->{schema}'::regnamespace");
	$self->disconnect;
	return $admin->rows(join(' UNION ALL ', map { "SELECT '$_ ' || ROW(stored.*) FROM ONLY $self->{schema}.$_ stored" } @tables));
}

sub disconnect
{
	my ($self) = @_;
	$self->{site}->admin->rows(
		"SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL) WHERE application_name LIKE '$self->{name}/%'")
	  if $self->waiting;
	$_->put(QuantaSession::message('X', ''))->{socket}->close for @{ $self->{sessions} };
	return;
}

# Returns the lines of a text, with + before those that another lacks, and then that one's own lines with -.
sub difference
{
	my ($got, $expected) = map { [ split(/^/) ] } @_;
	my %got = map { $_ => 1 } @$got;
	my %expected = map { $_ => 1 } @$expected;
	return join('', (map { ($expected{$_} ? '  ' : '+ ') . $_ } @$got), map { "- $_" } grep { !$got{$_} } @$expected);
}

1;
