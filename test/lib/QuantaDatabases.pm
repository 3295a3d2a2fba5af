# QuantaDatabases.pm
#	A cluster for tests of the commands that copy the directory of a database.
package QuantaDatabases;

use strict;
use warnings;
use parent 'QuantaResync';

# Three nodes with the tablespace "space".  Their cache is small, and they take no checkpoints of their own.
sub with_tablespace
{
	my ($class, %options) = @_;
	my $self = $class->with_tables(
		{ conf => "autovacuum = off\ncheckpoint_timeout = 1h\nshared_buffers = 1MB\n", env => undef, %options });
	QuantaCluster::run_ok(@{ $self->node(1)->{enter} }, 'mkdir', "$self->{dir}/space");
	$self->sql(1, "CREATE TABLESPACE space LOCATION '$self->{dir}/space'");
	return $self;
}

# Returns the output of the query, or the error.
sub in_database
{
	my ($self, $i, $database, $query) = @_;
	my ($code, $out, $err) = QuantaCluster::psql($self->conninfo($i) . " dbname=$database", $query);
	return $code == 0 ? $out : $err;
}

# The database has 1,000 orders.  They are frozen, so that no read logs an image, which would repair a page.
sub create_shop
{
	my ($self, $primary, $database) = @_;
	$self->sql($primary, "CREATE DATABASE $database");
	return $self->change($primary, $database,
		'CREATE TABLE orders AS SELECT generate_series(1, 1000) n; VACUUM FREEZE');
}

sub change
{
	my ($self, $primary, $database, $commands) = @_;
	my $output = $self->in_database($primary, $database, $commands);
	die "$database: $output" if $output ne '';
	return;
}

# Deletes the orders, and writes more than the caches hold, so that the deletion reaches the files.
sub empty_shop
{
	my ($self, $primary, $database) = @_;
	return $self->change($primary, $database,
		'DELETE FROM orders; CREATE TABLE filler AS SELECT generate_series(1, 100000); VACUUM FREEZE filler');
}

# The numbers of orders on node $i, for each of the databases.
sub orders
{
	my ($self, $i, @databases) = @_;
	return join ' ', map { $self->in_database($i, $_, 'SELECT count(*) FROM orders') } @databases;
}

# Waits until all nodes stream and have replayed everything.
sub catch_up
{
	my ($self) = @_;
	$self->wait_complete;
	my $primary = $self->await_primary;
	$self->wait_replayed($_, $primary) for $self->all_but($primary);
	return $primary;
}

sub repairs
{
	my ($self) = @_;
	return $self->sql($self->await_primary, q{SELECT string_agg(node || ' ' || event, ', ' ORDER BY number)
		FROM quantadb_journal WHERE event IN ('damage_found', 'clone_done')});
}

1;
