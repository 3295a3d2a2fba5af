# QuantaQuery.pm
#	Runs one SQL statement in a new session, without starting psql.
#
# Starting psql costs five times as much processor time as the session itself, and tests poll a
# lot.  The result has the form of "psql -At".  Anything beyond that is left to psql.
package QuantaQuery;

use strict;
use warnings;
use QuantaProtocol qw(open_socket message startup readable take_message fields columns);
use Time::HiRes qw(time);

# Whether psql would send the text unchanged, as one statement, with default session settings.
sub is_simple
{
	my ($sql) = @_;
	return $sql !~ /[;\\\0]|[^\x00-\xff]|^\s*COPY\b/i && !grep { /^PG(?!_BINDIR)/ } keys %ENV;
}

# The type and the body of the next message.
sub receive
{
	my ($session) = @_;
	my $buffer = \$session->{buffer};
	my @message;
	until (@message = take_message($buffer))
	{
		die "timed out\n" if time >= $session->{until};
		next if !readable($session->{socket}, $session->{until} - time);
		sysread($session->{socket}, $$buffer, 65536, length $$buffer) or die "server closed the connection unexpectedly\n";
	}
	return @message;
}

sub send_message
{
	my ($session, $type, $body) = @_;
	print { $session->{socket} } message($type, $body) or die "could not send: $!\n";
	return;
}

sub error_text
{
	my ($body) = @_;
	my %field = fields($body);
	return "$field{S}:  $field{C}: $field{M}\n" . (defined $field{D} ? "DETAIL:  $field{D}\n" : '')
	  . (defined $field{H} ? "HINT:  $field{H}\n" : '');
}

# Returns false if the server does not trust a connection without TLS.
sub log_in
{
	my ($session) = @_;
	print { $session->{socket} } startup(database => 'postgres', application_name => 'psql')
	  or die "could not send: $!\n";
	my ($type, $body) = ('');
	while ($type ne 'Z')
	{
		($type, $body) = receive($session);
		return 0 if $type eq 'R' && unpack('N', $body) != 0 || $type eq 'E' && $body =~ /\0C28/;
		die error_text($body) if $type eq 'E';
	}
	return 1;
}

sub row_text { my ($body) = @_; return join '|', map { $_ // '' } columns($body) }

sub execute
{
	my ($session, $sql) = @_;
	my ($type, $body, @rows) = ('');
	send_message($session, 'Q', "$sql\0");
	while ($type ne 'Z')
	{
		($type, $body) = receive($session);
		push @rows, row_text($body) if $type eq 'D';
		die error_text($body) if $type eq 'E';
	}
	return join "\n", @rows;
}

# Returns (exit code, output, error) as QuantaCluster::psql does, or an empty list if nothing was
# executed because psql is needed.  "connect" and "timeout" are limits in seconds.
sub query
{
	my ($host, $port, $sql, %limit) = @_;
	return if !is_simple($sql);
	my $began = time;
	my $session = { buffer => '', until => $began + ($limit{connect} || 60) };
	my $output;
	local $@ = '';
	my $done = eval {
		$session->{socket} = open_socket($host, $port, Timeout => $limit{connect} || 60)
		  or die "could not connect: $!\n";
		if (log_in($session))
		{
			$session->{until} = $began + ($limit{timeout} || 120);
			$output = execute($session, $sql);
		}
		1;
	};
	return (1, '', $@) if !$done;
	return if !defined $output;
	# The statement has succeeded even if the server has gone since.
	syswrite($session->{socket}, message('X', ''));
	return (0, $output, '');
}

1;
