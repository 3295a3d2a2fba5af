# Clients that hold all HTTP connections with unfinished requests give way to a health check.
use strict;
use warnings;
use IO::Socket::INET;
use IPC::Run;
use QuantaCluster;
use Test::More;

local $SIG{PIPE} = 'IGNORE';
my $c = QuantaCluster->new_cluster(n => 1);
my $port = $c->node(1)->{http};

sub check
{
	my ($protocol) = @_;
	my $url = "$protocol://127.0.0.1:$port/primary";
	IPC::Run::run([ qw(curl -sk --noproxy * -m 60 -o /dev/null -w %{http_code}), $url ], '>', \my $status);
	return $status;
}

# As many connections as one address may have.  The server reads those that came earlier first.
sub hold
{
	my ($address, $start) = @_;
	my @held;
	for (1 .. 128)
	{
		push @held, IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port, LocalAddr => $address)
		  // die "could not connect: $!";
		syswrite($held[-1], $start);
		$c->http(1, '/liveness') if $_ % 32 == 0;
	}
	return @held;
}

$c->wait_for(sub { check('https') eq '200' }, 30, 'HTTPS is available');
my $half = "GET /liveness HTTP/1.1\r\nHost: x\r\nX-Slow: ";
for my $case (
	[ 'http', $half, 'two addresses', '127.0.0.2', '127.0.0.3' ],
	[ 'https', "\x16\x03\x01", 'two addresses', '127.0.0.4', '127.0.0.5' ],
	[ 'http', $half, 'the address of the check', '127.0.0.1' ])
{
	my ($protocol, $start, $who, @addresses) = @$case;
	my @held = map { hold($_, $start) } @addresses;
	is(check($protocol), 200, "$protocol is answered beside slow clients from $who");
}

done_testing();
