# QuantaCommitHooks.pm
#	A cluster that preloads commit_hooks.c where a sharded cluster preloads Citus.
#	The placeholder citus.version makes QuantaDB take it for Citus.
package QuantaCommitHooks;

use strict;
use warnings;
use Exporter qw(import);
use QuantaCluster;

our @EXPORT_OK = qw(new_hooked_cluster);

sub new_hooked_cluster
{
	my ($conf) = @_;
	my $c = QuantaCluster->new(n => 3);
	chomp(my $include = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--includedir-server'));
	my $library = $c->preload_library('commit_hooks', "-I$include");
	chmod(0755, $library) or die "could not make $library readable: $!";
	$c->{conf} = "shared_preload_libraries = '$library, quantadb'\ncitus.version = '14.0.1'\n"
	  . "quantadb.router_timeout = 2min\n" . ($conf // '');
	$c->create_first(1);
	$c->init(1);
	$c->join_copy($_) for 2, 3;
	$c->wait_complete;
	$c->await_routers;
	return $c;
}

1;
