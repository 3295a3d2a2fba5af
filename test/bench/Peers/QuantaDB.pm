# Peers/QuantaDB.pm
#	Three voters with default settings.  With the option "router", clients use the routers' ports.
package Peers::QuantaDB;

use strict;
use warnings;
use parent 'Peers::System';

sub extra_machines { return 0 }

sub client_port { my ($self, $i) = @_; return $self->{cluster}->node($i)->{ $self->{router} ? 'router' : 'sql' } }

sub create
{
	my ($self) = @_;
	my $c = $self->{cluster};
	# The tests' usual log level would be extra work.
	$c->{conf} .= "log_min_messages = warning\n";
	$c->create_first(1);
	$c->init(1);
	$c->join_copy($_) for 2, 3;
	return;
}

sub start { my ($self, $i) = @_; return $self->{cluster}->start($i) }

sub is_healthy
{
	my ($self) = @_;
	my $c = $self->{cluster};
	return join(' ', sort map { $c->sql($_, 'SELECT state, can_lose FROM quantadb_status()') } $c->all) eq 'primary|1 replica|1 replica|1';
}

sub switch_over
{
	my ($self) = @_;
	return $self->{cluster}->promote($self->primary % 3 + 1);
}

sub version
{
	my ($self) = @_;
	return 'QuantaDB ' . $self->{cluster}->sql(1, q{SELECT extversion FROM pg_extension WHERE extname = 'quantadb'});
}

1;
