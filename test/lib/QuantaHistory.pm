# QuantaHistory.pm
#	Random transactions of three sessions around a change of primary, and the same on a server that does not change.
#
# The next statement depends on the answers so far.  While one statement is blocked, the other sessions only end
# their transactions, so there are no deadlocks and no races between statements that wake up together.
#
# At the cut, at most one statement is in flight: one that is blocked, or one that is sent just after the cut.
# The reference run rolls back the transactions that were lost, and then sends that statement.
package QuantaHistory;

use strict;
use warnings;
use List::Util qw(any first);
use QuantaCase;
use QuantaSession qw(query sync);
use QuantaWorkload;

# Session 0 has a transaction open at the cut, session 1 may have one, and session 2 runs the rivals.
use constant { HOLDER => 0, OTHER => 1, RIVAL => 2 };

sub new_case
{
	my ($self, $site) = @_;
	return QuantaCase->new($site, setup => [QuantaWorkload::TABLES], %$self{qw(routers extended)},
		options => QuantaWorkload::SESSION_OPTIONS . ($self->{themes}[0]{options} // ''));
}

# new($site, random => a QuantaRandom, theme => a name, routers => [the router of each session])
sub new
{
	my ($class, $site, %args) = @_;
	my $main = QuantaWorkload::theme($args{theme});
	my @others = grep { !$_->{alone} } map { QuantaWorkload::theme($_) } QuantaWorkload::theme_names();
	my $self = bless { %args, themes => [ $main, $main->{alone} ? $main : $args{random}->pick(@others) ],
		extended => [ map { $args{random}->one_in(2) } HOLDER, OTHER, RIVAL ], todo => [ [], [], [] ], serial => 100, lost => [] }, $class;
	$self->{case} = $self->new_case($site);
	return $self;
}

# ---- choice of statements ----

sub statements
{
	my ($self, $theme, $kind) = @_;
	my $choice = $self->{random}->pick(@{ $theme->{$kind} });
	my ($n, $key) = (++$self->{serial}, $self->{random}->pick(1, 1, 1, 2));
	return map { s/\{n\}/$n/gr =~ s/\{key\}/$key/gr } ref $choice ? @$choice : $choice;
}

sub in_transaction { my ($self, $n) = @_; return $self->{case}->session($n)->{status} ne 'I' }

# Has the open transaction of a session changed or locked a row?
sub has_written
{
	my ($self, $n) = @_;
	my $written = 0;
	for my $step (grep { $_->{session} == $n && defined $_->{answer} } @{ $self->{case}{steps} })
	{
		$written ||= $step->{answer} =~ /C:(?:INSERT 0|UPDATE|DELETE) [1-9]/ || $step->{sql} =~ / FOR (?!SELECT)/;
		$written &&= $step->{answer} !~ /Z:I$/;
	}
	return $written;
}

# The holder keeps to the main theme until the cut, so that no other reason hides why its replay must fail.
sub next_statement
{
	my ($self, $n) = @_;
	my ($random, $todo) = ($self->{random}, $self->{todo}[$n]);
	my $theme = $self->{themes}[ $n == OTHER || $self->{is_cut} ? $random->below(2) : 0 ];
	return ($self->statements($theme, 'rivals'))[0] if $n == RIVAL;
	if (!$self->in_transaction($n))
	{
		@$todo = ();
		my @levels = $n == HOLDER ? 'READ COMMITTED' : (('READ COMMITTED') x 4, 'REPEATABLE READ', 'SERIALIZABLE');
		return 'BEGIN ISOLATION LEVEL ' . $random->pick(@{ $theme->{levels} // \@levels });
	}
	@$todo = $self->statements($theme, $n == OTHER && $random->one_in(3) ? 'rivals' : 'own') unless @$todo;
	return shift @$todo;
}

# ---- the run with a cut ----

# Rolls back failed transactions, to their savepoint if they have one.
sub recover
{
	my ($self) = @_;
	my $case = $self->{case};
	while (defined(my $n = first { !$case->is_waiting($_) && $case->session($_)->{status} eq 'E' } $case->numbers))
	{
		$case->run($n, 'ROLLBACK') if $case->run($n, 'ROLLBACK TO s')->{answer} =~ /Z:E$/;
	}
	return;
}

sub end_transaction
{
	my ($self, $n) = @_;
	$self->{case}->run($n, $n == OTHER && $self->{random}->one_in(4) ? 'ROLLBACK' : 'COMMIT');
	return $self->recover;
}

sub unblock
{
	my ($self) = @_;
	my $case = $self->{case};
	while ($case->waiting)
	{
		my $n = first { !$case->is_waiting($_) && $self->in_transaction($_) } OTHER, HOLDER;
		$self->end_transaction($n // die 'a statement is blocked, but no other transaction is open');
	}
	return;
}

sub step
{
	my ($self, $n, $sql) = @_;
	$self->unblock;
	$self->{case}->run($n, $sql // $self->next_statement($n));
	return $self->recover;
}

sub before_cut
{
	my ($self) = @_;
	my ($case, $random) = @$self{qw(case random)};
	my @others = ((OTHER) x $random->pick(0, 0, 2, 3, 4), (RIVAL) x $random->below(2));
	$self->step($_) for $random->shuffle((HOLDER) x (1 + $random->below(2)), @others);
	$self->unblock;
	$self->step(HOLDER) unless $self->in_transaction(HOLDER);
	$self->step($_) for HOLDER, $random->one_in(5) ? () : RIVAL;
	($self->{in_flight}) = map { $case->{pending}{$_} } $case->waiting;
	$self->{cut_after} = @{ $case->{steps} } - ($self->{in_flight} ? 1 : 0);
	$self->{open} = [ grep { $self->in_transaction($_) } HOLDER, OTHER ];
	$self->{has_waiter} = $case->waiting;
	$self->{holder_wrote} = $self->has_written(HOLDER);
	$self->{is_cut} = 1;
	return;
}

# New work arrives while the sessions are still moving.
sub during_cut
{
	my ($self) = @_;
	$self->{in_flight} ||= $self->{case}->start(RIVAL, $self->next_statement(RIVAL)) unless $self->{random}->one_in(4);
	return;
}

# Asks the idle sessions of a router whether they still have their transactions, as a driver checks a connection.
# A loss that shows only later makes the run differ from its reference.
sub ping
{
	my ($self, $router) = @_;
	my $case = $self->{case};
	for my $n (grep { $self->{routers}[$_] == $router && !$case->is_waiting($_) } $case->numbers)
	{
		my $session = $case->session($n);
		$session->ask('SELECT') if $session->put($self->{random}->pick(query(''), sync))->answer eq 'Z:E';
	}
	return;
}

sub after_cut
{
	my ($self) = @_;
	my ($case, $random) = @$self{qw(case random)};
	$case->settle;
	$self->{lost} = [ $case->lost ];
	$case->session($_)->ask('ROLLBACK') for $case->lost;
	my $steps = $case->{steps};
	pop @$steps if $self->{in_flight} && $case->session($self->{in_flight}{session})->{lost};
	$self->recover;
	$self->step(RIVAL, QuantaWorkload::UNLOCKED_ROWS);
	$self->step($_) for HOLDER, $random->shuffle(HOLDER, OTHER, RIVAL);
	$self->unblock;
	$self->in_transaction($_) && $self->end_transaction($_) for HOLDER, OTHER;

	# A move may lose the value of lastval(), which then fails as if there had never been one.
	$_->{sql} =~ s/lastval\(\)/currval('unused')/ for grep { ($_->{answer} // '') =~ /E:55000/ } @$steps[ $self->{cut_after} .. $#$steps ];
	return $self->transcript($case);
}

sub survivors
{
	my ($self) = @_;
	my %lost = map { $_ => 1 } @{ $self->{lost} };
	return grep { !$lost{$_} } @{ $self->{open} };
}

sub holder_survived { my ($self) = @_; return any { $_ == HOLDER } $self->survivors }

# ---- the reference ----

sub reference
{
	my ($self, $site) = @_;
	my $case = $self->new_case($site);
	my @steps = @{ $self->{case}{steps} };
	$case->run(@$_{qw(session sql)}) for splice(@steps, 0, $self->{cut_after});
	$case->session($_)->ask('ROLLBACK') for @{ $self->{lost} };
	for my $step (@steps)
	{
		last if $case->is_waiting($step->{session});
		$case->run(@$step{qw(session sql)});
	}
	return $self->transcript($case);
}

# Ends a case, and returns its statements, their answers and the stored rows as a text that two runs can share.
sub transcript
{
	my ($self, $case) = @_;
	my $position = 0;
	my @lines = map { describe($_, ++$position) } @{ $case->{steps} };
	splice(@lines, $self->{cut_after}, 0, "-- cut; lost: @{ $self->{lost} }");
	return QuantaWorkload::normalize(join("\n", @lines, '-- stored', sort($case->finish), ''));
}

sub describe
{
	my ($step, $position) = @_;
	my $waited = ($step->{ended} // $position) > $position ? ' after ' . ($step->{ended} - $position) . ' more' : '';
	return "$step->{session}: $step->{sql} => " . ($step->{answer} // 'blocked') . $waited;
}

1;
