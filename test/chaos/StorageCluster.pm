# StorageCluster.pm
#	A small cluster for tests of disks: 1 MB segments, one database, and so few buffers that
#	most changes reach the files at once.
package StorageCluster;

use strict;
use warnings;
use parent 'QuantaWitness';

my $settings = <<'END';
shared_buffers = 512kB
wal_buffers = 256kB
min_wal_size = 2MB
checkpoint_timeout = 1h
autovacuum = off
quantadb.router_port = 0
END

sub new
{
	my ($class, %args) = @_;
	return $class->SUPER::new(%args, conf => $settings . ($args{conf} // ''));
}

sub create_first
{
	my ($self, $i) = @_;
	return $self->SUPER::create_first($i, initdb => ['--wal-segsize=1']);
}

# Creates the cluster on n1, runs the statements there, and joins n2 and n3.
sub form
{
	my ($self, @statements) = @_;
	$self->create_first(1);
	$self->sql(1, $_) for 'UPDATE pg_database SET datistemplate = false', 'DROP DATABASE template0',
	  'DROP DATABASE template1', 'CREATE EXTENSION amcheck', @statements, 'VACUUM FREEZE', 'CHECKPOINT';
	$self->init(1);
	$self->join_member($_) for 2, 3;
	local $self->{n} = 3;
	return $self->wait_complete;
}

# Starts a server without waiting for it.
sub launch
{
	my ($self, $i) = @_;
	return $self->pg_ctl($i, '-W', '-l', $self->node($i)->{log}, 'start');
}

# Shuts the nodes down, and dies if pg_checksums rejects a page.  The primary must be the last: with a
# majority, it would step down and skip its shutdown checkpoint.
sub stop_and_verify_checksums
{
	my ($self, @nodes) = @_;
	$self->stop($_) or die "n$_ does not shut down\n" for @nodes;
	QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_checksums", '--check', '-D', $self->node($_)->{data})
	  for grep { !$self->is_witness($_) } @nodes;
	return;
}

1;
