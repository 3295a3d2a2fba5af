# QuantaAsyncSession.pm
#	A QuantaSession, to a router or a server, whose request can be left waiting.
#
# Its answers include null values and the texts of notices, but not notifications, which can arrive at any time.
# {status} is the last transaction status.
# {lost} is set once the session has been told that its transaction or its connection is gone.
package QuantaAsyncSession;

use strict;
use warnings;
use parent 'QuantaSession';
use QuantaProtocol qw(open_socket readable take_message columns);

# The serialization failures that PostgreSQL raises without a change of primary.
my $ordinary_conflict = qr/^(?:could not serialize access due to (?:concurrent|read)|tuple to be )/;

sub new
{
	my ($class, $host, $port, %parameters) = @_;
	my $socket = open_socket($host, $port) or die "could not connect to port $port: $!";
	return bless({ socket => $socket, input => '', words => [] }, $class)->log_in("on port $port", %parameters);
}

sub word
{
	my ($self, $type, $body) = @_;
	return 'D:' . join('|', map { $_ // '\N' } columns($body)) if $type eq 'D';
	return 'N:' . ($body =~ /\0M([^\0]*)/)[0] if $type eq 'N';
	$self->{status} = $body if $type eq 'Z';
	my $word = $self->SUPER::word($type, $body);
	$self->{lost} = 1 if $word eq 'E:40001' && $self->{error} !~ $ordinary_conflict;
	return $type eq 'A' ? () : $word;
}

# Returns the answer, or undef if it is incomplete and nothing arrives for that many seconds.
sub poll
{
	my ($self, $seconds) = @_;
	my $words = $self->{words};
	until (@$words && $words->[-1] =~ /^(?:Z:|closed$)/)
	{
		if (my ($type, $body) = take_message(\$self->{input}))
		{
			push @$words, $self->word($type, $body) if $type ne 'S';
			next;
		}
		return unless readable($self->{socket}, $seconds);
		next if sysread($self->{socket}, $self->{input}, 65536, length($self->{input}));
		$self->{lost} = 1;
		push @$words, 'closed';
	}
	return join(' ', splice(@$words));
}

sub answer { my ($self) = @_; return $self->poll(180) // die 'timed out waiting for an answer' }

# Returns the rows of a query, each as one text.  Dies on error.
sub rows
{
	my ($self, $sql) = @_;
	my $answer = $self->ask($sql);
	die "$sql: $answer " . ($self->{error} // '') if $answer =~ /(?:^| )E:\w{5} Z:.$|closed$/;
	return $answer =~ /(?:^| )D:(.*?)(?= D:| C:SELECT)/sg;
}

1;
