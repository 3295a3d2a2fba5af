# I17: blank voters create a cluster only with a permission, which is used up.  The image's entrypoint runs with its
# paths moved, without a container.
use strict;
use warnings;
use Digest::SHA qw(sha256_hex);
use File::Path qw(make_path remove_tree);
use QuantaBootstrap;
use Test::More;

my $c = QuantaBootstrap->new(n => 2, voters => [ 1, 2 ], unpermitted => 1);
my $waiting = qr/^all listed servers are blank.*create_cluster.signal.*quantadb-create-cluster\)$/;

sub run_in
{
	my ($i, $program, @arguments) = @_;
	return QuantaCluster::run_ok(@{ $c->node($i)->{enter} }, 'env', "PATH=$ENV{PG_BINDIR}:$ENV{PATH}",
		'PGDATA=' . $c->node($i)->{data}, 'PGPORT=' . $c->node($i)->{sql}, "$c->{dir}/root$i/bin/$program.sh",
		@arguments);
}

sub permissions { return scalar grep { -e $c->node($_)->{data} . '/create_cluster.signal' } $c->all }

my @containers = map { $c->start_container($_, POSTGRES_DB => 'shop') } $c->all;
$c->await_reason($_, $waiting, "n$_ says how to create the cluster") or die "n$_ does not wait\n" for $c->all;

# The first entry in the order of the ports creates the cluster.
my ($founder, $other) = sort { $c->node($a)->{http} <=> $c->node($b)->{http} } $c->all;
run_in($other, 'create-cluster', '127.0.0.1');
$c->wait_for(sub { ($c->http($other, '/readiness'))[0] == 200 }, 180, 'the cluster forms');
is($c->sql($other, q{SELECT current_setting('data_checksums') FROM pg_database WHERE datname = 'shop'}), 'on',
	'a permission on any voter gives a cluster with the initial data, and with checksums');
run_in($founder, 'create-cluster', @$_) for [], ['127.0.0.1'];
is(permissions(), 0, 'the permission is used up, and a member gets no other');
is(run_in($other, 'monitor-token'), sha256_hex('quantadb monitor ' . $c->secret) . "\n",
	'the monitor token is derived from the secret');
$c->kill_all($_) for $c->all;
$_->finish for @containers;
remove_tree($c->node($_)->{data}) for $c->all;

# The store of this stand-in has no backup, or that of an empty database without checksums.
make_path("$c->{dir}/stand_ins");
QuantaCluster::append_file("$c->{dir}/stand_ins/quantadb-backup", <<~'END');
	#!/bin/sh -e
	[ "$1" = restore ] || exit 0
	[ -n "$HAS_BACKUP" ] || exit 3
	initdb --no-sync --locale=C --username=postgres --data-checksums "$2"
	pg_checksums --no-sync --disable "$2"
	END
chmod(0755, "$c->{dir}/stand_ins/quantadb-backup") or die "could not change a mode: $!";
$c->create_first($other);
my %backups = (QUANTADB_BACKUP => 'on', PATH => "$c->{dir}/stand_ins:$ENV{PG_BINDIR}:$ENV{PATH}");
my $container = $c->start_container($founder, %backups, HAS_BACKUP => 1);
$c->await_reason($founder, $waiting, 'no backup is restored while a replica could be newer');
$c->stop($founder);
$container->finish;

my $no_replicas = "quantadb_container.replicas = ''";
$c->node($founder)->{extra} = $no_replicas;
$container = $c->start_container($founder, %backups);
$c->wait_for(sub { $c->log_of($founder) =~ /looks for a backup.*bootstrap: all listed servers are blank; if/s },
	180, 'the container has found no backup');
$c->await_reason($founder, $waiting, 'after the loss of all volumes, the voters wait again');
$c->stop($founder);
$container->finish;

$c->node($founder)->{extra} = "quantadb_operator.existed = 'off'";
$container = $c->start_container($founder);
$c->wait_for(sub { ($c->http($other, '/readiness'))[0] == 200 }, 180, 'the cluster forms');
is(permissions(), 0, "the operator's permission is used up too");
$c->stop($_) for $other, $founder;
$container->finish;

remove_tree($c->node($founder)->{data});
$c->node($founder)->{extra} = "$no_replicas\nquantadb.voters = '" . $c->entry($founder) . "'";
my $start = length $c->log_of($founder);
$container = $c->start_container($founder, %backups, HAS_BACKUP => 1);
my $step;
my $after_restore = qr/looks for a backup.*?bootstrap: (creating|cannot create|all listed)/s;
$c->wait_for(sub { ($step) = substr($c->log_of($founder), $start) =~ $after_restore }, 180, 'a backup is restored');
is($step, 'creating', 'a restored backup becomes a cluster, even if it is blank and had no checksums');
$c->stop($founder);
$container->finish;
done_testing();
