# QuantaConsumer.pm
#	Consumers outside of a cluster: pg_recvlogical, started again each time that it ends, and a
#	server that subscribes.
package QuantaConsumer;

use strict;
use warnings;
use POSIX ();
use QuantaCluster;
use Time::HiRes qw(sleep);

my @consumers;

# Writes what a slot gives out to $c->{dir}/$slot.  Lines may come again after an interruption.
sub consume
{
	my ($c, $slot, @options) = @_;
	return repeat($c, $slot, 'pg_recvlogical', '-d', $c->conninfo_rw(2), '-S', $slot, '--start', '-f', "$c->{dir}/$slot",
		'-n', '-F', '1', '-s', '1', map { ('-o', $_) } @options);
}

# Runs a program, by default of PostgreSQL, again and again until stop; what it says goes to $c->{dir}/$name.err.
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

# Numbers that came in a column x of type bigint, in the order of their first arrival.
sub numbers
{
	my ($c, $slot) = @_;
	my %seen;
	return -e "$c->{dir}/$slot" ? grep { !$seen{$_}++ } QuantaCluster::slurp("$c->{dir}/$slot") =~ /: INSERT: x\[bigint\]:(-?\d+)/g : ();
}

# Node $i, a server of its own, subscribes to publication p.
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
