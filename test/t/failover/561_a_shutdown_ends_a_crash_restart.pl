# PostgreSQL never finishes a fast or smart shutdown that begins early in a crash restart.  A member does.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');

sub children_like
{
	my ($file, $pattern) = @_;
	return grep { QuantaCluster::slurp("/proc/$_/$file") =~ $pattern } QuantaCluster::children_of($c->postmaster(1));
}

sub await_writes { return $c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 accepts writes') }

for my $signal (qw(INT TERM))
{
	$c->stop(1);
	$c->start_with_killer(1, unlink => 'stop_here', stop => 1);
	await_writes();
	# The startup process empties this directory before it begins recovery.
	QuantaCluster::append_file($c->node(1)->{data} . '/pg_snapshots/stop_here', '');
	$c->arm_killer;
	$c->signal_children('KILL', 1, 'checkpointer');
	my $startup;
	$c->wait_for(sub { (($startup) = children_like(stat => qr/\) T /)) && children_like(cmdline => qr/checkpointer/) }, 60, 'the restart has begun');
	kill $signal, $c->postmaster(1);
	$c->wait_for(sub { !$c->postmaster(1) || QuantaCluster::slurp($c->node(1)->{data} . '/postmaster.pid') =~ /^stopping/m }, 30, 'the shutdown has begun');
	kill 'CONT', $startup;
	$c->becomes(sub { $c->postmaster(1) }, 0, "SIG$signal stops the server");
	$c->kill_all(1);
	$c->start(1);
	await_writes();
	is($c->sql(1, 'SELECT x FROM t'), 1, 'which starts again with its data');
}

my $startups = () = $c->log_of(1) =~ /reinitializing/g;
$c->signal_children('KILL', 1, 'checkpointer');
$c->wait_for(sub { (() = $c->log_of(1) =~ /reinitializing/g) > $startups }, 60, 'another restart');
await_writes();
$c->stop(1);
like(QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_controldata", $c->node(1)->{data}), qr/state: +shut down$/m, 'a later shutdown is clean');

done_testing();
