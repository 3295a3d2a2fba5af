# QuantaNetworkDisk.pm
#	Nodes whose relations can be on modelled network storage (c/network_disk.c).  It needs nothing of QuantaDB.
package QuantaNetworkDisk;

use strict;
use warnings;
use Exporter qw(import);
use QuantaRounds qw(setting);

our @EXPORT_OK = qw(network_disk_env set_slow);

# For the argument "env" of a cluster.
sub network_disk_env
{
	my ($c, $node) = @_;
	my $library = $c->preload_library('network_disk', qw(-O2 -U_FORTIFY_SOURCE));
	chmod 0755, $library;
	return "LD_PRELOAD=$library", "NETWORK_DISK=$node->{data}.disk", 'NETWORK_DISK_US=' . setting(DISK_US => 1000),
	  'NETWORK_DISK_IOPS=' . setting(IOPS => 40_000);
}

sub set_slow
{
	my ($c, $is_slow, @nodes) = @_;
	for my $path (map { $c->node($_)->{data} . '.disk' } @nodes)
	{
		open(my $file, '+<', $path) or die "$path: $!";
		print {$file} $is_slow ? '1' : '0';
		close $file or die "$path: $!";
	}
	return;
}

1;
