# Peers/System.pm
#	What all systems of peers.pl share: machines, their processes, and faults.
#
# A machine is a network namespace.  Machines 1 to 3 are the data nodes, and the others run etcd or a
# monitor.  A subclass provides these methods:
#
#	extra_machines	the number of machines that it needs besides the data nodes
#	create			sets up the cluster
#	start($i)		starts a data node after a crash
#	is_healthy		whether the system is ready for the next failure
#	switch_over		hands the primary role to a standby
#	version			names the software
package Peers::System;

use strict;
use warnings;
use List::Util qw(sum);
use QuantaBacklog qw(slow_replay_env);
use QuantaCluster;
use QuantaNet ();
use Time::HiRes qw(sleep);

# For every PostgreSQL server.  All other parameters are left to the system.
sub parameters { return (shared_buffers => '128MB', max_connections => 100) }

sub parameter_lines
{
	my %value = parameters();
	return join '', map { "$_ = $value{$_}\n" } sort keys %value;
}

sub new
{
	my ($class, %options) = @_;
	my $self = bless {%options}, $class;
	# These mounts are private, and go away with what killed servers leave in them.
	QuantaNet::run(qw(mount -t tmpfs tmpfs), $_) for '/dev/shm', '/run/postgresql';
	$self->{net} = QuantaNet->new(3 + $self->extra_machines);
	$self->{cluster} = QuantaCluster->new(n => 3, net => $self->{net}, quick => 1, conf => parameter_lines(),
		env => $self->{slows_replay} ? \&slow_replay_env : undef);
	$self->{dir} = $self->{cluster}{dir};
	# The user postgres may be unable to enter the source tree.
	chdir '/' or die "could not change directory: $!";
	return $self;
}

# The programs that must be installed.
sub programs { return }

# The period of the system's control loop in seconds.  The runs of an event are spread over it.
sub period { return 1 }

sub client_port { my ($self, $i) = @_; return $self->{cluster}->node($i)->{sql} }

# The connection string of all clients.  Its list of hosts begins with node $first.
sub conninfo
{
	my ($self, $first) = @_;
	my @nodes = ($first .. 3, 1 .. $first - 1);
	return 'host=' . join(',', map { $self->{net}->host($_) } @nodes) . ' port=' . join(',', map { $self->client_port($_) } @nodes)
	  . ' user=postgres dbname=postgres sslmode=disable target_session_attrs=read-write'
	  . ' connect_timeout=2 tcp_user_timeout=1000 keepalives_idle=1 keepalives_interval=1';
}

# The command line that runs @command on a machine, as postgres.
sub on
{
	my ($self, $machine, @command) = @_;
	return ($self->{net}->enter($machine), qw(setpriv --reuid=postgres --regid=postgres --init-groups env),
		"HOME=$self->{dir}", "XDG_RUNTIME_DIR=$self->{dir}", 'USER=postgres',
		$machine <= 3 ? @{ $self->{cluster}->node($machine)->{env} } : (), @command);
}

sub start_daemon
{
	my ($self, $machine, @command) = @_;
	QuantaNet::run($self->on($machine, 'sh', '-c', 'exec setsid -f "$@" </dev/null >>"$0" 2>&1', "$self->{dir}/n$machine.log", @command));
	return;
}

sub processes
{
	my ($self, $machine) = @_;
	my $holder = $self->{net}{holder}[$machine];
	my $network = readlink("/proc/$holder/ns/net") // die "machine $machine is gone";
	return grep { $_ != $holder && (readlink("/proc/$_/ns/net") // '') eq $network } map { m{(\d+)} } glob '/proc/[0-9]*';
}

# All processes are stopped first, so that none can react to the death of another.
sub crash
{
	my ($self, $machine) = @_;
	my %stopped;
	while (my @running = grep { !$stopped{$_}++ } $self->processes($machine)) { kill 'STOP', @running }
	while (my @left = $self->processes($machine)) { kill 'KILL', @left; sleep 0.05 }
	return;
}

# The proportional set size of all processes on all machines.
sub memory_mb
{
	my ($self) = @_;
	my @pids = map { $self->processes($_) } 1 .. $self->{net}{n};
	return sum(map { QuantaCluster::slurp("/proc/$_/smaps_rollup") =~ /^Pss: +(\d+) kB/m } @pids) / 1024;
}

sub primary
{
	my ($self) = @_;
	my $c = $self->{cluster};
	my @primaries = grep { $c->sql($_, 'SELECT pg_is_in_recovery()', timeout => 10, connect => 3) eq 'f' } $c->all;
	die scalar(@primaries) . ' nodes are primaries' if @primaries != 1;
	return $primaries[0];
}

# For the systems that use PostgreSQL's replication.
sub replicates_synchronously
{
	my ($self) = @_;
	return $self->{cluster}->sql($self->primary, q{
		SELECT count(*) = 2 AND bool_or(sync_state IN ('sync', 'quorum')) FROM pg_stat_replication WHERE state = 'streaming'}) eq 't';
}

sub wait_for { my ($self, $what, $condition) = @_; return $self->{cluster}->wait_for($condition, 90, $what) }

sub await_healthy
{
	my ($self) = @_;
	return $self->wait_for('the cluster is healthy', sub { $self->is_healthy });
}

sub print_logs
{
	my ($self) = @_;
	for my $machine (1 .. $self->{net}{n})
	{
		my @lines = split /\n/, QuantaCluster::slurp("$self->{dir}/n$machine.log");
		print STDERR "# n$machine: $_\n" for @lines > 15 ? @lines[ -15 .. -1 ] : @lines;
	}
	return;
}

1;
