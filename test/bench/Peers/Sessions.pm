# Peers/Sessions.pm
#	An application with many open sessions, which inserts rows at a fixed rate through one idle session after another.
#
# A request's wait begins when it is due, whether or not a session is free.  After an error the request is
# repeated.  A broken session connects again at its next request, one at a time, as in a connection pool.
package Peers::Sessions;

use strict;
use warnings;
use JSON::PP;
use List::Util qw(max min);
use POSIX ();
use QuantaCluster;
use QuantaProtocol qw(open_socket message startup read_message take_message fields);
use Time::HiRes qw(time sleep);

# Returns undef unless the node leads to a primary.
sub log_in
{
	my ($system, $node) = @_;
	my $socket = open_socket($system->{net}->host($node), $system->client_port($node), Timeout => 2) or return;
	my $writes = 0;
	syswrite($socket, startup(database => 'postgres'));
	while (my ($type, $body) = read_message($socket, time + 60))
	{
		$writes = 1 if $type eq 'S' && $body eq "in_hot_standby\0off\0";
		return $writes ? $socket : undef if $type eq 'Z';
	}
	return;
}

# The pause between attempts is that of Peers::Client.
sub open_session
{
	my ($self) = @_;
	my ($began, $socket) = (time);
	until ($socket = log_in($self->{system}, $self->{node}))
	{
		$self->{node} = $self->{node} % 3 + 1;
		sleep min(0.25, max(0.01, (time - $began) / 20)) if $self->{node} == 1;
	}
	return $socket;
}

sub send_request
{
	my ($self, $request) = @_;
	my $session = splice(@{ $self->{idle} }, rand @{ $self->{idle} }, 1);
	$session->{socket} //= $self->open_session;
	@$session{qw(request input error)} = ($request, '', undef);
	syswrite($session->{socket}, message('Q', "INSERT INTO $self->{table} VALUES ($request->{key}) ON CONFLICT DO NOTHING\0"));
	$self->{busy}{ fileno $session->{socket} } = $session;
	return;
}

sub receive
{
	my ($self, $session) = @_;
	my $is_open = sysread($session->{socket}, $session->{input}, 65536, length $session->{input});
	my $is_ready = 0;
	while (my ($type, $body) = take_message(\$session->{input}))
	{
		$session->{error} //= { fields($body) }->{C} if $type eq 'E';
		$is_ready = 1 if $type eq 'Z';
	}
	return if $is_open && !$is_ready;
	delete $self->{busy}{ fileno $session->{socket} };
	push @{ $self->{idle} }, $session;
	delete $session->{socket} if !$is_open;
	if ($session->{error} || !$is_open)
	{
		$self->{result}{errors}{ $session->{error} // 'closed' }++;
		unshift @{ $self->{due} }, $session->{request};
		return;
	}
	push @{ $self->{result}{waits} }, time - $session->{request}{due};
	return;
}

sub run
{
	my ($self, $count, $rate) = @_;
	local $SIG{PIPE} = 'IGNORE';
	my $stops = 0;
	local $SIG{TERM} = sub { $stops = 1 };
	srand 1;
	@$self{qw(idle busy due result)} = ([ map { +{ socket => $self->open_session } } 1 .. $count ], {}, [], { errors => {} });
	QuantaCluster::append_file("$self->{file}.ready", '');
	my ($next, $key) = (time, 0);
	while (!$stops || %{ $self->{busy} } || @{ $self->{due} })
	{
		for (; !$stops && $next <= time; $next += 1 / $rate) { push @{ $self->{due} }, { due => $next, key => ++$key } }
		$self->send_request(shift @{ $self->{due} }) while @{ $self->{due} } && @{ $self->{idle} };
		my $readable = '';
		vec($readable, $_, 1) = 1 for keys %{ $self->{busy} };
		next if select($readable, undef, undef, $stops ? 0.1 : max(0, $next - time)) <= 0;
		$self->receive($self->{busy}{$_}) for grep { vec($readable, $_, 1) } keys %{ $self->{busy} };
	}
	QuantaCluster::append_file($self->{file}, encode_json($self->{result}));
	return;
}

# Returns when all sessions are open.  They connect to $args{node} if that leads to the primary.
sub start
{
	my ($class, $system, %args) = @_;
	my $self = bless { system => $system, node => $args{node}, table => $args{table}, file => "$system->{dir}/$args{table}" }, $class;
	$self->{pid} = fork() // die "fork: $!";
	if ($self->{pid} == 0)
	{
		eval { $self->run(@args{qw(count rate)}); 1 } or print STDERR $@;
		POSIX::_exit(0);
	}
	$system->{cluster}->wait_for(sub { -e "$self->{file}.ready" }, 300, "$args{count} sessions are open");
	return $self;
}

# Returns the wait of each request in seconds, and the number of errors by SQLSTATE.
sub finish
{
	my ($self) = @_;
	kill 'TERM', $self->{pid};
	waitpid($self->{pid}, 0);
	return decode_json(QuantaCluster::slurp($self->{file}));
}

1;
