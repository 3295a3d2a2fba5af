# Peers/Patroni.pm
#	Patroni in strict synchronous mode, with three etcd members on machines of their own.  The option
#	"settings" adds to its dynamic configuration, and "parameters" to that of PostgreSQL.
package Peers::Patroni;

use strict;
use warnings;
use parent 'Peers::System';
use HTTP::Tiny;
use JSON::PP;

my @etcd_machines = (4 .. 6);

sub extra_machines { return scalar @etcd_machines }

sub programs { return qw(patroni patronictl etcd) }

sub period { my ($self) = @_; return $self->{settings}{loop_wait} // 10 }

sub start_etcd
{
	my ($self) = @_;
	my $members = join ',', map { "e$_=http://" . $self->{net}->host($_) . ':2380' } @etcd_machines;
	for my $machine (@etcd_machines)
	{
		my $url = 'http://' . $self->{net}->host($machine);
		$self->start_daemon($machine, 'etcd', "--name=e$machine", "--data-dir=$self->{dir}/e$machine", "--initial-cluster=$members",
			map({ "--$_-client-urls=$url:2379" } qw(listen advertise)), map({ "--$_-peer-urls=$url:2380" } qw(listen initial-advertise)));
	}
	$self->wait_for("etcd is healthy on machine $_", sub { $self->get($_, '2379/health')->{health} eq 'true' }) for @etcd_machines;
	return;
}

sub configure
{
	my ($self, $i) = @_;
	my $node = $self->{cluster}->node($i);
	my $config = {
		scope => 'bench', name => "n$i",
		restapi => { listen => "$node->{host}:8008", connect_address => "$node->{host}:8008" },
		etcd3 => { hosts => [ map { $self->{net}->host($_) . ':2379' } @etcd_machines ] },
		# The machines share one kernel, which a watchdog would reset.
		watchdog => { mode => 'off' },
		bootstrap => {
			dcs => {
				synchronous_mode => JSON::PP::true, synchronous_mode_strict => JSON::PP::true, %{ $self->{settings} // {} },
				postgresql => { use_pg_rewind => JSON::PP::true, parameters => { $self->parameters, %{ $self->{parameters} // {} } } } },
			initdb => [ 'data-checksums', 'no-sync', { encoding => 'UTF8' } ] },
		postgresql => {
			listen => "$node->{host}:$node->{sql}", connect_address => "$node->{host}:$node->{sql}",
			data_dir => $node->{data}, bin_dir => $ENV{PG_BINDIR}, pgpass => "$self->{dir}/pgpass$i",
			basebackup => { checkpoint => 'fast' },
			pg_hba => [ 'local all all trust', 'host all,replication all samenet trust' ],
			authentication => { superuser => { username => 'postgres' }, replication => { username => 'replicator' } } } };
	QuantaCluster::append_file("$self->{dir}/patroni$i.yml", encode_json($config));
	chmod 0644, "$self->{dir}/patroni$i.yml";
	return;
}

sub create
{
	my ($self) = @_;
	$self->start_etcd;
	$self->configure($_) for 1 .. 3;
	$self->start(1);
	$self->wait_for('Patroni creates the primary', sub { $self->get(1, '8008/primary') });
	$self->start($_) for 2, 3;
	return;
}

sub start { my ($self, $i) = @_; return $self->start_daemon($i, 'patroni', "$self->{dir}/patroni$i.yml") }

sub get
{
	my ($self, $machine, $port_and_path) = @_;
	my $response = HTTP::Tiny->new(timeout => 5)->get('http://' . $self->{net}->host($machine) . ":$port_and_path");
	die "$response->{url}: $response->{status} $response->{content}" if !$response->{success};
	return decode_json($response->{content});
}

# The names of the running members, by role.
sub roles
{
	my ($self) = @_;
	return { map { $_->{role} => $_->{name} } grep { $_->{state} =~ /^(?:running|streaming)$/ } @{ $self->get(1, '8008/cluster')->{members} } };
}

sub is_healthy
{
	my ($self) = @_;
	return $self->replicates_synchronously && join(' ', sort keys %{ $self->roles }) eq 'leader replica sync_standby';
}

sub switch_over
{
	my ($self) = @_;
	return QuantaCluster::run_ok('patronictl', '-c', "$self->{dir}/patroni1.yml", qw(switchover --force --candidate), $self->roles->{sync_standby});
}

sub version
{
	my ($self) = @_;
	return 'Patroni ' . $self->get(1, '8008/patroni')->{patroni}{version} . ' with etcd ' . $self->get(4, '2379/version')->{etcdserver};
}

1;
