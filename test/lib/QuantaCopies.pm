# QuantaCopies.pm
#	Replace the data directories of a QuantaCluster with file-by-file copies.
package QuantaCopies;

use strict;
use warnings;
use Exporter 'import';
use File::Path qw(remove_tree);
use QuantaCluster;

our @EXPORT = qw(save_copy use_copy);    ## no critic (ProhibitAutomaticExportation)

# Copies the data directory of node $i.  With $frozen, the server is running, and its processes are
# stopped meanwhile as by a snapshot.
sub save_copy
{
	my ($c, $i, $frozen) = @_;
	my $data = $c->node($i)->{data};
	$c->freeze($i) if $frozen;
	QuantaCluster::run_ok('cp', '-a', $data, "$data.copy");
	$c->thaw($i) if $frozen;
	return;
}

# Puts that copy in place of the directory of node $i, which is not running.
sub use_copy
{
	my ($c, $i) = @_;
	my $data = $c->node($i)->{data};
	kill 'KILL', $c->routers($i);
	remove_tree($data);
	rename "$data.copy", $data or die "$data: $!";
	unlink "$data/postmaster.pid";
	return;
}

1;
