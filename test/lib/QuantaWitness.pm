# QuantaWitness.pm
#	A QuantaCluster whose last nodes may be witnesses: new(n => 5, witnesses => 2).
#
# A witness accepts no SQL, so it is queried over HTTP, without TLS even if it is on another host.
package QuantaWitness;

use strict;
use warnings;
use List::Util qw(min);
use parent 'QuantaCluster';

sub new
{
	my ($class, %args) = @_;
	my $self = $class->SUPER::new(%args);
	$self->{last_data_node} = $self->{n} - ($args{witnesses} || 0);
	$self->{conf} .= "\nquantadb.http_tls = off\n" if $args{net} && $args{witnesses};
	return $self;
}

sub new_cluster
{
	my ($class, %args) = @_;
	my $self = $class->new(%args);
	$self->create_first;
	$self->init(1);
	$self->join_member($_) for 2 .. $self->{n};
	$self->wait_complete;
	return $self;
}

sub is_witness { my ($self, $i) = @_; return $i > $self->{last_data_node} }
sub data_nodes { my ($self) = @_; return grep { !$self->is_witness($_) } $self->all }

# Omits the witnesses: a host that has tables accepts writes to them, so libpq would choose it.
sub conninfo_rw
{
	my ($self, $timeout) = @_;
	local $self->{n} = min($self->{n}, $self->{last_data_node});
	return $self->SUPER::conninfo_rw($timeout);
}

sub join_member
{
	my ($self, $i) = @_;
	return $self->is_witness($i) ? $self->join_witness($i) : $self->join_copy($i);
}

sub state
{
	my ($self, $i) = @_;
	return $self->is_witness($i) ? $self->witness_state($i) : $self->SUPER::state($i);
}

sub wait_complete
{
	my ($self, $timeout) = @_;
	my $voters = q{SELECT count(*), (SELECT can_lose FROM quantadb_status()) FROM quantadb_nodes WHERE role IN ('voter', 'witness')};
	return $self->wait_for(
		sub {
			my $p = $self->primary or return 0;
			return 0 if grep { $self->state($_) ne 'replica' } $self->all_but($p);
			return $self->sql($p, $voters) eq $self->{n} . '|' . int(($self->{n} - 1) / 2);
		},
		$timeout || 60, "$self->{n} voters stream");
}

# Size of the WAL segments of node $i, in megabytes.
sub wal_mb
{
	my ($self, $i) = @_;
	my $bytes = 0;
	$bytes += (-s $_) || 0 for glob $self->wal_folder($i) . '/' . ('[0-9A-F]' x 24);
	return $bytes / 2**20;
}

1;
