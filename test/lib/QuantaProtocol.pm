# QuantaProtocol.pm
#	Connections and messages of PostgreSQL's protocol, for the clients that the tests have of their own.
#
#	QuantaQuery			one statement in a new session, with the output of psql
#	QuantaClient		a write load, and sessions that report only SQLSTATEs
#	QuantaSession		a routed session that shows every message
#	QuantaAsyncSession	the same, with requests that can be left waiting
#	QuantaAuto			a QuantaSession with the route auto
package QuantaProtocol;

use strict;
use warnings;
use Exporter qw(import);
use IO::Socket::INET;
use Socket qw(IPPROTO_TCP TCP_NODELAY);
use Time::HiRes qw(time);

our @EXPORT_OK = qw(open_socket message startup readable read_bytes read_message take_message fields columns);

use constant NULL_LENGTH => -1;

# Returns undef, with the reason in $!, if there is no connection.  The options are those of IO::Socket::INET.
sub open_socket
{
	my ($host, $port, %options) = @_;
	my $socket = IO::Socket::INET->new(PeerAddr => $host, PeerPort => $port, %options);
	setsockopt($socket, IPPROTO_TCP, TCP_NODELAY, 1) if $socket;
	return $socket;
}

# The first packet of a connection has an empty type.
sub message { my ($type, $body) = @_; return $type . pack('N', 4 + length($body)) . $body }

# The startup packet of user postgres.  If a parameter is repeated, the server uses the last value.
sub startup { my (@parameters) = @_; return message('', pack('n n (Z*)*', 3, 0, user => 'postgres', @parameters, '')) }

# A signal also ends the wait.  IO::Select would take most of the time of a test with many messages.
sub readable
{
	my ($socket, $seconds) = @_;
	my $descriptor = fileno($socket) // return 0;
	vec(my $sockets = '', $descriptor, 1) = 1;
	return select($sockets, undef, undef, $seconds) > 0;
}

# Reads no further, so that a test can also use the socket itself.  Returns undef at the end of the
# connection, at the time $until, or after a signal.
sub read_bytes
{
	my ($socket, $want, $until) = @_;
	my $bytes = '';
	while (length($bytes) < $want && readable($socket, $until - time))
	{
		sysread($socket, $bytes, $want - length($bytes), length($bytes)) or last;
	}
	return length($bytes) == $want ? $bytes : undef;
}

# The type and the body of the next message, or an empty list where read_bytes fails.
sub read_message
{
	my ($socket, $until) = @_;
	my $head = read_bytes($socket, 5, $until) // return;
	my ($type, $length) = unpack('a N', $head);
	my $body = read_bytes($socket, $length - 4, $until) // return;
	return ($type, $body);
}

# Removes the first message from a buffer.  Returns its type and body, or an empty list if it is incomplete.
sub take_message
{
	my ($buffer) = @_;
	return if length($$buffer) < 5 || length($$buffer) <= unpack('x N', $$buffer);
	return unpack('a x4 a*', substr($$buffer, 0, 1 + unpack('x N', $$buffer), ''));
}

# The fields of an error or a notice, by their letters.
sub fields { my ($body) = @_; return $body =~ /\G([^\0])([^\0]*)\0/g }

# The values of a DataRow message, with undef for null.
sub columns
{
	my ($row) = @_;
	my @columns;
	for (1 .. unpack('n', substr($row, 0, 2, '')))
	{
		my $length = unpack('l>', substr($row, 0, 4, ''));
		push @columns, $length == NULL_LENGTH ? undef : substr($row, 0, $length, '');
	}
	return @columns;
}

1;
