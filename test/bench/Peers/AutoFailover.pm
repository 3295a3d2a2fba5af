# Peers/AutoFailover.pm
#	pg_auto_failover with number_sync_standbys = 1, and its monitor on a machine of its own.  The option
#	"monitor" has parameters pgautofailover.*, and "keeper" has settings of the data nodes' agents.
package Peers::AutoFailover;

use strict;
use warnings;
use parent 'Peers::System';

my $monitor = 4;

sub extra_machines { return 1 }

sub programs { return 'pg_autoctl' }

sub autoctl
{
	my ($self, $machine, @arguments) = @_;
	return QuantaCluster::run_ok($self->on($machine, "PGDATA=$self->{dir}/n$machine", 'pg_autoctl', @arguments));
}

sub monitor_uri { my ($self) = @_; return 'postgres://autoctl_node@' . $self->{net}->host($monitor) . ':5432/pg_auto_failover' }

sub ask_monitor
{
	my ($self, $query) = @_;
	my ($code, $out, $err) = QuantaCluster::psql($self->monitor_uri, $query);
	die "monitor: $query: $err" if $code != 0;
	return $out;
}

# pg_autoctl sizes shared_buffers for the whole host, so the common parameters go into a file that
# overrides its own.  It leaves the server stopped.
sub create_node
{
	my ($self, $machine, $kind, @arguments) = @_;
	$self->autoctl($machine, 'create', $kind, '--pgctl', "$ENV{PG_BINDIR}/pg_ctl", '--hostname', $self->{net}->host($machine),
		qw(--auth trust --no-ssl), @arguments);
	QuantaCluster::append_file("$self->{dir}/n$machine/postgresql.auto.conf", $self->parameter_lines);
	return;
}

sub create
{
	my ($self) = @_;
	$self->create_node($monitor, 'monitor', '--pgport', 5432);
	QuantaCluster::append_file("$self->{dir}/n$monitor/postgresql.auto.conf", "pgautofailover.$_ = '$self->{monitor}{$_}'\n")
	  for keys %{ $self->{monitor} };
	$self->start($monitor);
	$self->wait_for('the monitor runs', sub { $self->ask_monitor('SELECT 1') });
	for my $i (1 .. 3)
	{
		$self->create_node($i, 'postgres', '--pgport', $self->client_port($i), '--name', "n$i", '--monitor', $self->monitor_uri,
			qw(--dbname postgres));
		# The agent adds lines for the other nodes only, and pg_rewind copies the file from one of those.
		QuantaCluster::append_file("$self->{dir}/n$i/pg_hba.conf", "host all,replication all samenet trust\n");
		$self->autoctl($i, qw(config set), $_, $self->{keeper}{$_}) for keys %{ $self->{keeper} };
		$self->start($i);
		$self->wait_for("n$i has joined", sub { $self->states eq ($i == 1 ? 'single' : 'primary' . ' secondary' x ($i - 1)) });
	}
	# The monitor chooses this when the second standby joins.
	die 'number_sync_standbys is not 1' if $self->ask_monitor('SELECT number_sync_standbys FROM pgautofailover.formation') ne '1';
	return;
}

sub start { my ($self, $i) = @_; return $self->start_daemon($i, qw(pg_autoctl run --pgdata), "$self->{dir}/n$i") }

# The states of the nodes that are healthy and have reached their assigned state.
sub states
{
	my ($self) = @_;
	return $self->ask_monitor(q{
		SELECT string_agg(goalstate::text, ' ' ORDER BY goalstate::text) FROM pgautofailover.node WHERE reportedstate = goalstate AND health = 1});
}

sub is_healthy
{
	my ($self) = @_;
	return $self->replicates_synchronously && $self->states eq 'primary secondary secondary';
}

sub switch_over { my ($self) = @_; return $self->autoctl($monitor, qw(perform switchover)) }

sub version
{
	my ($self) = @_;
	return 'pg_auto_failover ' . $self->ask_monitor(q{SELECT extversion FROM pg_extension WHERE extname = 'pgautofailover'});
}

1;
