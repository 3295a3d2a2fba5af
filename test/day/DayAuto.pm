# DayAuto.pm
#	The kind of client "auto", and what docs/applications/auto.md promises it.
#
# The clients read and raise one version.  Words: "r 1" or "w 1", then the consistency level and the router.
# The answer is "version value", as for ChaosLoad's registers.  The table "versions" keeps each committed answer.
# A read also returns a random number, which tells a commit that was undone from its replay by the router.
package DayAuto;

use strict;
use warnings;
use ChaosCheck;
use ChaosLoad;
use List::Util qw(first uniq);
use QuantaCluster;
use Socket qw(inet_ntoa unpack_sockaddr_in);

$ChaosLoad::kinds{auto} = { setup => \&setup, step => \&step };

sub setup
{
	return 'CREATE TABLE latest AS SELECT 0::bigint AS version, 0::bigint AS value, 0 AS attempt',
	  'CREATE TABLE versions AS TABLE latest';
}

# The process at the other end of the connection.  After a restart, a node can have several routers.
sub router_of
{
	my ($client) = @_;
	my $shop = $client->{shop};
	open(my $socket, '+<&', $client->{dbh}{pg_socket}) or die "no socket: $!";
	my ($port) = unpack_sockaddr_in(getsockname($socket));
	my $host = inet_ntoa((unpack_sockaddr_in(getpeername($socket)))[1]);
	close $socket;
	my $node = first { $_->{host} eq $host } map { $shop->node($_) } $shop->all;
	my ($pid) = QuantaCluster::run_ok(@{ $node->{enter} }, qw(ss -Htnp), "dport = :$port") =~ /pid=(\d+)/;
	return "$node->{name}/" . ($pid // die 'the connection has ended');
}

# A write begins with a read, so that its block moves from a replica to the primary.
sub step
{
	my ($client) = @_;
	my $router = $client->{dbh}{private_router} //= eval { router_of($client) };
	return $client->{dbh} = undef if !$router;
	my $answer = sub { join(' ', @{ ChaosLoad::query($client, $_[0])->[0] }) };
	my $read = sub { $answer->('SELECT version, value, attempt FROM latest') };
	my $value = $client->{id} * 10_000_000 + $client->{sequence} + 1;
	my $write = "WITH new AS (UPDATE latest
			SET version = version + 1, value = $value, attempt = random() * 1e9 RETURNING *)
		INSERT INTO versions TABLE new RETURNING version, value";
	my $where = "1 $client->{level} $router";
	my $raise = sub { $read->(); $answer->($write) };
	return if rand() < 0.3 && !ChaosLoad::transaction($client, 'BEGIN', $raise, "w $where");
	return ChaosLoad::transaction($client, 'BEGIN', $read, "r $where");
}

sub word { my ($operation, $index) = @_; return (split / /, $operation->{words})[$index] }
sub is_write { my ($operation) = @_; return word($operation, 0) eq 'w' }
sub is_strict { my ($operation) = @_; return word($operation, 2) ne 'session' }

# The answers that the committed writes and their readers may have been given.
sub committed_answers
{
	my ($c, $p) = @_;
	return [ map { ($_, s/ \d+$//r) } map { tr/|/ /r } split(/\n/, $c->sql($p, 'TABLE versions')) ];
}

# Only a read at the level "session" may show a commit that is then undone.
sub anomalies
{
	my ($stored, @operations) = @_;
	my %is_stored = map { $_ => 1 } @$stored;
	my @answered = grep { $_->{status} eq 'ok' } @operations;
	my @lasting = grep { $is_stored{ $_->{result} } } @answered;
	my @undone = grep { !$is_stored{ $_->{result} } && (is_write($_) || is_strict($_)) } @answered;
	my @misplaced = grep { $_->{result} =~ /^(?:25006|0A000) |conflict with recovery/ } @operations;

	# On one router nothing goes back in time, and a strict client also sees the writes through all others.
	my %histories;
	push @{ $histories{ word($_, 3) } }, $_ for @lasting;
	for my $client (uniq map { $_->{client} } grep { is_strict($_) } @lasting)
	{
		$histories{"client $client"} = [ grep { is_write($_) || $_->{client} == $client } @lasting ];
	}
	return (map { "undone: client $_->{client} was told $_->{result} for $_->{words} at $_->{begin}" } @undone),
	  (map { "a replica's error: client $_->{client} got $_->{result}" } @misplaced),
	  map { my $of = $_; map { "$of: $_" } ChaosCheck::check_registers(@{ $histories{$of} }) } sort keys %histories;
}

1;
