# QuantaSession.pm
#	One connection that speaks PostgreSQL's protocol message by message, and never retries.
#
# An answer is one line with a word for each message, so a test can detect missing or
# duplicate messages: "T D:7 C:SELECT 1 Z:I", "E:40001 Z:E", "FATAL:08006 closed".
package QuantaSession;

use strict;
use warnings;
use Exporter qw(import);
use QuantaProtocol qw(open_socket message startup read_message fields);
use Time::HiRes qw(time);

our @EXPORT_OK = qw(message query parse execute sync);

sub query { my ($sql) = @_; return message('Q', "$sql\0") }
sub parse { my ($name, $sql) = @_; return message('P', "$name\0$sql\0\0\0") }
sub sync { return message('S', '') }

sub execute
{
	my ($name, @values) = @_;
	return message('B', "\0$name\0" . pack('n n/(N/a*)', 0, @values) . "\0\0") . message('E', "\0\0\0\0\0");
}

# Connects to the router of node $i, without sending a packet.
sub dial
{
	my ($class, $c, $i, %options) = @_;
	my $socket = open_socket(@{ $c->node($i) }{qw(host router)}, %options)
	  or die "could not connect to the router of n$i: $!";
	return bless { socket => $socket, through => [ $c, $i ] }, $class;
}

sub new
{
	my ($class, $c, $i, %parameters) = @_;
	return $class->dial($c, $i)->log_in("through n$i", database => 'postgres', %parameters);
}

sub log_in
{
	my ($self, $where, @parameters) = @_;
	my $answer = $self->put(startup(@parameters))->answer;
	die "could not log in $where: $answer " . ($self->{error} // '') unless $answer eq 'R K Z:I';
	return $self;
}

sub put
{
	my ($self, @messages) = @_;
	print { $self->{socket} } join('', @messages);
	return $self;
}

sub word
{
	my ($self, $type, $body) = @_;
	$self->{key} = $body if $type eq 'K';
	return "$type:" . unpack('Z*', $body) if $type =~ /[CZ]/;
	return 'D:' . join('|', unpack('n/(N/a*)', $body)) if $type eq 'D';
	push @{ $self->{notifications} }, (unpack('N Z* Z*', $body))[2] if $type eq 'A';
	return $type if $type ne 'E';
	my %field = fields($body);
	$self->{error} = "$field{M} " . ($field{D} // '');
	return ($field{V} eq 'ERROR' ? 'E' : $field{V}) . ":$field{C}";
}

# Reads up to a message of type $last, omitting ParameterStatus messages, whose values are kept in {reported}.
sub answer
{
	my ($self, $last) = @_;
	my $until = time + 90;
	my @words;
	while (my ($type, $body) = read_message($self->{socket}, $until))
	{
		my ($name, $value) = $type eq 'S' ? unpack('Z* Z*', $body) : ();
		if (defined $name) { $self->{reported}{$name} = $value }
		else { push @words, $self->word($type, $body) }
		return "@words" if $type eq ($last // 'Z');
	}
	return join(' ', @words, time < $until ? 'closed' : 'silent');
}

sub ask { my ($self, $sql) = @_; return $self->put(query($sql))->answer }

# Returns the last row, or '' if there is none.  Dies on error.
sub sql
{
	my ($self, $sql) = @_;
	my $answer = $self->ask($sql);
	die "$sql: $answer " . ($self->{error} // '') if $answer =~ /(?:^| )E:|closed$|silent$/;
	return $answer =~ /^.* D:(.*?) C:/s ? $1 : '';
}

# Uses the router of node $i, or else that of the session.
sub cancel
{
	my ($self, $i) = @_;
	my ($c, $own) = @{ $self->{through} };
	return ref($self)->cancel_key($c, $i // $own, $self->{key});
}

sub cancel_key
{
	my ($class, $c, $i, $key) = @_;
	return $class->dial($c, $i)->put(message('', pack('n n', 1234, 5678) . $key))->answer;
}

# The number of connections that the router of node $i has accepted.
sub connections
{
	my ($class, $c, $i) = @_;
	my $n;
	$c->wait_for(sub { ($n) = ($c->http($i, '/metrics'))[1] =~ /^quantadb_router_connections_total (\d+)$/m; defined $n }, 60, "n$i has metrics");
	return $n;
}

# Waits until the router of node $i has learned the port of node $j's router from a heartbeat.
sub await_forwarding
{
	my ($class, $c, $i, $j) = @_;
	my $before = $class->connections($c, $j);
	return $c->wait_for(sub { $class->cancel_key($c, $i, 'no match'); $class->connections($c, $j) > $before }, 60, "n$i forwards cancel requests to n$j");
}

1;
