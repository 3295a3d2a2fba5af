# QuantaSpec.pm
#	Reads a spec of PostgreSQL's isolation tester (src/test/isolation/README in its source).
#
# The result is a hash:
#	name, sql		the file's name, and all of its SQL
#	setup			a list of SQL blocks
#	sessions		a list of { setup, teardown, steps }, where each step is { name, session, sql }
#	permutations	a list of lists of steps
#
# Markers are dropped: they only order the tester's output, and QuantaCase records each answer with its step.
# So is the main teardown, because the stored data is compared.
package QuantaSpec;

use strict;
use warnings;
use QuantaCluster;

sub tokens
{
	my ($text) = @_;
	return grep { !/^[#(]/ } $text =~ /(#[^\n]*|\{[^}]*\}|\([^)]*\)|"[^"]*"|\w+)/g;
}

sub unwrap { my ($token) = @_; return $token =~ s/^[{"](.*)[}"]$/$1/sr }

sub read_file
{
	my ($path) = @_;
	my @tokens = tokens(QuantaCluster::slurp($path));
	my $spec = { name => $path =~ s{^.*/|[.]spec$}{}gr, sql => join("\n", grep { /^\{/ } @tokens),
		setup => [], sessions => [], permutations => [] };
	my ($session, %steps);
	my $next = sub { unwrap(shift @tokens) };
	while (defined(my $token = shift @tokens))
	{
		if ($token eq 'session') { push @{ $spec->{sessions} }, $session = { name => $next->(), steps => [] } }
		elsif ($token =~ /^(?:setup|teardown)$/ && $session) { $session->{$token} = $next->() }
		elsif ($token eq 'setup') { push @{ $spec->{setup} }, $next->() }
		elsif ($token eq 'teardown') { $next->() }
		elsif ($token eq 'step')
		{
			my $step = { name => $next->(), sql => $next->(), session => $#{ $spec->{sessions} } };
			push @{ $session->{steps} }, $steps{ $step->{name} } = $step;
		}
		elsif ($token eq 'permutation') { push @{ $spec->{permutations} }, [] }
		else { push @{ $spec->{permutations}[-1] }, $steps{ unwrap($token) } // die "$path: unexpected \"$token\"" }
	}
	return $spec;
}

# Returns one of the spec's permutations, or any interleaving of its sessions if it lists none.
sub random_permutation
{
	my ($spec, $random) = @_;
	return @{ $random->pick(@{ $spec->{permutations} }) } if @{ $spec->{permutations} };
	my @left = map { [ @{ $_->{steps} } ] } @{ $spec->{sessions} };
	return map { shift @{ $left[ $_->{session} ] } } $random->shuffle(map { @$_ } @left);
}

# The 'setup' or 'teardown' blocks of the sessions, as steps.
sub session_blocks
{
	my ($spec, $kind) = @_;
	my $sessions = $spec->{sessions};
	return map { { name => $kind, session => $_, sql => $sessions->[$_]{$kind} } } grep { $sessions->[$_]{$kind} } 0 .. $#$sessions;
}

1;
