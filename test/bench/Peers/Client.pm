# Peers/Client.pm
#	The client of all systems.  It inserts rows through libpq, and reconnects after an error.
#
# Each client is a process that logs a line per attempt: the outcome, the time, and the row's key.
# The outcome is "ok", "error" for a failed statement, or "refused" for a failed connection attempt.
package Peers::Client;

use strict;
use warnings;
use DBI;
use List::Util qw(max min);
use POSIX ();
use QuantaCluster;
use Time::HiRes qw(time sleep);

my $think_time = 0.05;

sub write_rows
{
	my ($conninfo, $table, $key, $log) = @_;
	my ($db, $acknowledged_at) = (undef, time);
	while (1)
	{
		$key++;
		$db //= DBI->connect("dbi:Pg:$conninfo", '', '', { PrintError => 0, PrintWarn => 0 });
		my $outcome = !$db ? 'refused' : $db->do("INSERT INTO $table VALUES ($key)") ? 'ok' : 'error';
		QuantaCluster::append_file($log, sprintf("%s %.4f %d\n", $outcome, time, $key));
		if ($outcome eq 'ok')
		{
			$acknowledged_at = time;
			sleep $think_time;
			next;
		}
		undef $db;
		# Each attempt costs the servers a process.  This pause adds at most 5% to a long outage.
		sleep min(0.25, max(0.01, (time - $acknowledged_at) / 20));
	}
	return;
}

sub start
{
	my ($class, $system, $number, $table) = @_;
	my $self = bless { log => "$system->{dir}/$table.$number" }, $class;
	$self->{pid} = fork() // die "fork: $!";
	if ($self->{pid} == 0)
	{
		eval { write_rows($system->conninfo($number), $table, $number * 1_000_000, $self->{log}); 1 } or print STDERR $@;
		POSIX::_exit(1);
	}
	return $self;
}

sub stop
{
	my ($self) = @_;
	kill 'KILL', $self->{pid};
	waitpid($self->{pid}, 0);
	return;
}

# The attempts with this outcome, as [time, key].
sub attempts
{
	my ($self, $outcome) = @_;
	return map { /^$outcome (\S+) (\d+)\n/ ? [ $1, $2 ] : () } split /^/, QuantaCluster::slurp($self->{log});
}

sub commit_times { my ($self) = @_; return map { $_->[0] } $self->attempts('ok') }

1;
