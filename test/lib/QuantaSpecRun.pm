# QuantaSpecRun.pm
#	Runs a permutation of an isolation spec, with or without a change of primary after one of its steps.
#
# A script is the list of a permutation's steps, with the sessions' setup before and their teardown after them.
# An outcome has four texts: the steps that were {blocked} when finish() was called, the {answers} of all steps,
# the points at which their {waits} ended, and the stored {rows} with the notifications that each session has received.
package QuantaSpecRun;

use strict;
use warnings;
use QuantaCase;
use QuantaSpec;

# These act on a whole database, or look up objects without their schema.
sub needs_database
{
	my ($spec) = @_;
	return scalar $spec->{sql} =~ /advisory|CONCURRENTLY|CREATE (?:ROLE|SCHEMA)|PREPARE TRANSACTION|LISTEN|\bpublic\b|pg_class|pg_index/i;
}

sub new
{
	my ($class, $site, $spec, $script, $database) = @_;
	my $case = QuantaCase->new($site, setup => $spec->{setup}, database => $database, routers => [ (0) x @{ $spec->{sessions} } ]);
	return bless { case => $case, script => $script, sent => [] }, $class;
}

# Runs the steps at these positions of the script.  Stops if the session of a step is still blocked.
sub advance
{
	my ($self, @positions) = @_;
	my $case = $self->{case};
	for my $position (@positions)
	{
		my $step = $self->{script}[$position];
		return 0 if $case->is_waiting($step->{session}) || $case->lost;
		$self->{sent}[$position] = $case->run(@$step{qw(session sql)});
	}
	return 1;
}

# The positions of the steps that are blocked.
sub waiting { my ($self) = @_; return grep { $self->{sent}[$_] && !defined $self->{sent}[$_]{answer} } 0 .. $#{ $self->{sent} } }

# A sequence would skip the values that it has reserved in the WAL, unless setval() has logged its exact state.
sub log_sequences
{
	my ($self) = @_;
	my $case = $self->{case};
	$case->{site}->admin($case->{database})->rows(qq{
		WITH unlocked AS MATERIALIZED (SELECT oid FROM pg_class c
			WHERE relkind = 'S' AND relpersistence = 'p' AND relnamespace = '$case->{schema}'::regnamespace
				AND NOT EXISTS (SELECT FROM pg_locks WHERE relation = c.oid AND mode NOT IN ('AccessShareLock', 'RowExclusiveLock')))
		SELECT setval(oid, pg_sequence_last_value(oid)) FROM unlocked});
	return;
}

# Waits until the sessions that have no statement running have moved.  A lost transaction has to show here,
# because its next step may be a ROLLBACK, which succeeds.
sub ping
{
	my ($self) = @_;
	my $case = $self->{case};
	$case->session($_)->ask('') for grep { !$case->is_waiting($_) } $case->numbers;
	return;
}

sub notifications
{
	my ($self) = @_;
	my $case = $self->{case};
	my %listeners = map { $_->{session} => 1 } grep { $_->{sql} =~ /\bLISTEN\b/ } @{ $self->{script} };
	$self->ping if %listeners && !$case->lost;
	return map { "session $_ was notified: " . join(',', @{ $case->session($_)->{notifications} // [] }) } keys %listeners;
}

# Runs the steps at these positions as far as locks allow, and returns the outcome.
sub finish
{
	my ($self, @positions) = @_;
	my ($case, $script, $sent) = @$self{qw(case script sent)};
	my $blocked = join(' ', $self->waiting);
	$self->advance(@positions);
	my @rows = ($self->notifications, $case->finish);
	my $lines = sub { my ($field) = @_; join('', map { "$script->[$_]{name}: " . ($sent->[$_]{$field} // 'none') . "\n" } 0 .. $#$script) };
	return { blocked => $blocked, answers => $lines->('answer'), waits => $lines->('ended'), rows => join('', map { "$_\n" } sort @rows) };
}

# Removes what runs have left in these databases, and the roles that they have created.
sub reset_databases
{
	my ($site, @databases) = @_;
	for my $admin (map { $site->admin($_) } @databases)
	{
		$admin->rows($_) for $admin->rows(q{SELECT format('ROLLBACK PREPARED %L', gid) FROM pg_prepared_xacts WHERE database = current_database()});
		$admin->rows($_) for $admin->rows(q{SELECT format('DROP SCHEMA %I CASCADE', nspname) FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema)'});
		$admin->rows('CREATE SCHEMA public; GRANT ALL ON SCHEMA public TO PUBLIC');
	}
	$site->admin->rows("DROP ROLE $_") for $site->admin->rows(q{SELECT rolname FROM pg_roles WHERE rolname ~ '^regress_'});
	return;
}

1;
