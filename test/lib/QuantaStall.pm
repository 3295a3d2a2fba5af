# QuantaStall.pm
#	With QUANTADB_STALL set, stops a random node of each cluster for two seconds, again and
#	again, as an overloaded machine would.  "make test-stress" uses this.
#
# Tests also stop and continue processes.  So a stall leaves alone what is stopped already, and
# a test that sends signals waits for the end of a stall (exclude).
package QuantaStall;

use strict;
use warnings;
use Fcntl qw(LOCK_EX);
use POSIX ();
use Time::HiRes qw(sleep);

my $stall_seconds = 2;

# No node of the cluster is stalled as long as the returned handle exists.
sub exclude
{
	my ($cluster) = @_;
	return if !$ENV{QUANTADB_STALL};
	open(my $lock, '<', $cluster->{dir}) or die "could not open \"$cluster->{dir}\": $!";
	flock($lock, LOCK_EX) or die "could not lock \"$cluster->{dir}\": $!";
	return $lock;
}

sub is_stopped
{
	my ($pid) = @_;
	return QuantaCluster::slurp("/proc/$pid/stat") =~ /^\d+ \(.*\) T/s;
}

sub stall
{
	my ($cluster, $i) = @_;
	my $lock = exclude($cluster);
	my $postmaster = $cluster->postmaster($i);
	return if !$postmaster || is_stopped($postmaster);
	my @children = grep { !is_stopped($_) } QuantaCluster::halt($postmaster);
	kill 'STOP', @children;
	print STDERR "# n$i stalls\n";
	sleep $stall_seconds;
	kill 'CONT', $postmaster, @children;
	return;
}

# Returns the process that stalls the nodes, if they are to be stalled.
sub start
{
	my ($cluster) = @_;
	return if !$ENV{QUANTADB_STALL};
	my $test = $$;
	my $pid = fork() // die "could not fork: $!";
	return $pid if $pid;
	srand;
	while (getppid() == $test)
	{
		sleep 1 + rand 6;
		stall($cluster, 1 + int rand $#{ $cluster->{nodes} });
	}
	return POSIX::_exit(0);
}

1;
