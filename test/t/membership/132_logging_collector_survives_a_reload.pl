# The logging collector has no shared memory, but reloads the settings that a member protects like any other process.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1, conf => "logging_collector = on\nfsync = on");
my $logs = $c->node(1)->{data} . '/log';

sub logger
{
	return join(' ', grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /logger/ } QuantaCluster::children_of($c->postmaster(1)));
}

sub switch_to
{
	my ($file) = @_;
	$c->sql(1, "ALTER SYSTEM SET log_filename = '$file'; SELECT pg_reload_conf()");
	return $c->wait_for(sub { -e "$logs/$file" && logger() }, 30, "the logger writes to $file");
}

switch_to('first');
my $pid = logger();
switch_to('second');
is(logger(), $pid, 'the logger outlives a reload');
done_testing();
