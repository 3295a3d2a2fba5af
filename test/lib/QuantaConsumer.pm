# QuantaConsumer.pm
#	Logical replication consumers outside the cluster: pg_recvlogical, which is restarted
#	whenever it exits, and a subscriber.
package QuantaConsumer;

use strict;
use warnings;
use POSIX ();
use QuantaCluster;
use Time::HiRes qw(sleep);

my @consumers;

# Writes a slot's output to $c->{dir}/$slot.  Lines may be repeated after an interruption.
sub consume
{
	my ($c, $slot, @options) = @_;
	return repeat($c, $slot, 'pg_recvlogical', '-d', $c->conninfo_rw(2), '-S', $slot, '--start', '-f', "$c->{dir}/$slot",
		'-n', '-F', '1', '-s', '1', map { ('-o', $_) } @options);
}

# Runs a program (by default one of PostgreSQL's) in a loop until stop() is called.  Its messages go
# to $c->{dir}/$name.err.
sub repeat
{
	my ($c, $name, $program, @arguments) = @_;
	my $pid = fork();
	die "fork: $!" unless defined $pid;
	if ($pid == 0)
	{
		my $child = 0;
		$SIG{TERM} = sub { kill 'TERM', $child if $child; POSIX::_exit(0) };
		open(STDERR, '>>', "$c->{dir}/$name.err") or POSIX::_exit(1);
		open(STDOUT, '>&', \*STDERR) or POSIX::_exit(1);
		while (1)
		{
			$child = fork();
			exec($program =~ m{^/} ? $program : "$ENV{PG_BINDIR}/$program", @arguments) if defined $child && $child == 0;
			waitpid($child, 0);
			sleep 0.1;
		}
	}
	push @consumers, $pid;
	return $pid;
}

sub stop
{
	my @pids = @_ ? @_ : @consumers;
	kill 'TERM', @pids;
	waitpid($_, 0) for @pids;
	my %gone = map { $_ => 1 } @pids;
	@consumers = grep { !$gone{$_} } @consumers;
	return;
}

# Returns the values received for the bigint column x, in the order of their first arrival.
sub numbers
{
	my ($c, $slot) = @_;
	my %seen;
	return -e "$c->{dir}/$slot" ? grep { !$seen{$_}++ } QuantaCluster::slurp("$c->{dir}/$slot") =~ /: INSERT: x\[bigint\]:(-?\d+)/g : ();
}

# Subscribes node $i, a standalone server, to publication p.
sub subscribe
{
	my ($c, $i) = @_;
	QuantaCluster::append_file($c->node($i)->{data} . '/postgresql.conf', "wal_retrieve_retry_interval = 200ms\n");
	$c->sql($i, 'SELECT pg_reload_conf()');
	$c->sql($i, "CREATE SUBSCRIPTION s CONNECTION '" . $c->conninfo_rw(2) . "' PUBLICATION p");
	return;
}

END { my $code = $?; stop(); $? = $code }

1;
