# QuantaCommits.pm
#	One round of quorum commits on a cluster of three, and what each commit has cost.
#
# The default workload is "pgbench -N" at scale 10, with PostgreSQL's default shared_buffers.  Every page is
# changed once beforehand and no checkpoint follows, so that all rounds write the same amount of WAL.
package QuantaCommits;

use strict;
use warnings;
use List::Util qw(sum0 uniq);
use QuantaBench qw(children_named pgbench stock_cluster);
use QuantaCluster;

my $SETTINGS = "shared_buffers = 128MB\ncheckpoint_timeout = 1h\nmax_wal_size = 8GB\nautovacuum = off\n";

sub load_data
{
	my ($class, $c, $primary, $scale) = @_;
	pgbench($c, $primary, qw(-i -q -s), $scale // 10);
	$c->sql($primary, 'CHECKPOINT');
	$c->sql($primary, $_, timeout => 300) for 'UPDATE pgbench_accounts SET abalance = 1 WHERE aid % 20 = 0', 'VACUUM';
	$c->wait_replayed($_, $primary, 300) for $c->all_but($primary);
	QuantaCluster::run_ok('sync');
	return bless { cluster => $c, primary => $primary }, $class;
}

# Takes the arguments of QuantaCluster->new(), and "scale".
sub quantadb
{
	my ($class, %args) = @_;
	my $c = QuantaCluster->new_cluster(%args, n => 3, quick => 1, conf => $SETTINGS . ($args{conf} // ''));
	return $class->load_data($c, $c->primary, $args{scale});
}

# Takes the arguments of stock_cluster(), and "scale".
sub stock
{
	my ($class, %args) = @_;
	return $class->load_data(stock_cluster(%args, conf => $SETTINGS), 1, $args{scale});
}

# The environment of servers whose WAL syncs take so many microseconds longer.
sub slow_syncs
{
	my ($us) = @_;
	my $library = QuantaCluster->new(n => 1)->preload_library('slow_sync');

	# If root has compiled it, the servers could not read it, and would run without it.
	chmod(0755, $library) or die "$library: $!";
	return (LD_PRELOAD => $library, QDB_SYNC_US => $us);
}

sub stop
{
	my ($self) = @_;
	$self->{cluster}->kill_all($_) for $self->{cluster}->all;
	return;
}

sub title { my ($pid) = @_; return QuantaCluster::slurp("/proc/$pid/cmdline") }

# Microseconds of CPU time by kind of process.  The postmaster accounts for the backends that have exited.
sub cpu_times
{
	my ($self) = @_;
	my $c = $self->{cluster};
	my %used;
	for my $i ($c->all)
	{
		my $postmaster = $c->postmaster($i);
		my $role = $i == $self->{primary} ? 'primary' : 'replicas';
		$c->wait_for(sub { !grep { title($_) =~ /^postgres: postgres / } QuantaCluster::children_of($postmaster) },
			30, 'all backends have exited');
		my ($fields) = QuantaCluster::slurp("/proc/$postmaster/stat") =~ /\) (.*)/s;
		$used{"$role: backends"} += 1e4 * sum0((split ' ', $fields)[ 13, 14 ]);
		for my $pid (uniq($postmaster, QuantaCluster::children_of($postmaster), $c->routers($i)))
		{
			my ($name) = title($pid) =~ /^postgres: (quantadb \w+|\w+)/;
			my ($ns) = split ' ', QuantaCluster::slurp("/proc/$pid/schedstat");
			$used{ "$role: " . ($name // 'postmaster') } += ($ns // 0) / 1000;
		}
	}
	return \%used;
}

sub context_switches { return (QuantaCluster::slurp('/proc/stat') =~ /^ctxt (\d+)/m)[0] }

# How often a WAL receiver has slept, on average.
sub receiver_sleeps
{
	my ($self) = @_;
	my $c = $self->{cluster};
	my @pids = map { children_named($c, $_, qr/walreceiver/) } $c->all_but($self->{primary});
	return sum0(map { QuantaCluster::slurp("/proc/$_/status") =~ /^voluntary_ctxt_switches:\s+(\d+)/m } @pids) / @pids;
}

# Returns commits per second as "rate".  For each commit it returns the microseconds of CPU time on all
# nodes as "cpu", the same by kind of process as "kinds", the machine's context switches, and a receiver's "sleeps".
# @workload has options for pgbench.
sub round
{
	my ($self, $clients, $seconds, @workload) = @_;
	@workload = qw(-N -j 2) if !@workload;
	my ($c, $primary) = @$self{qw(cluster primary)};
	my $before = $self->cpu_times;
	my $sleeps = $self->receiver_sleeps;
	my $switches = context_switches();
	my $said = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pgbench", '-n', @workload, '-c', $clients, '-T', $seconds,
		$c->conninfo($primary) . ' sslmode=disable');
	$switches = context_switches() - $switches;
	$sleeps = $self->receiver_sleeps - $sleeps;
	$c->wait_replayed($_, $primary) for $c->all_but($primary);
	my $after = $self->cpu_times;
	my ($commits, $rate) = $said =~ /actually processed: (\d+).*tps = ([\d.]+)/s or die "pgbench printed: $said";
	my %kinds = map { $_ => ($after->{$_} - ($before->{$_} // 0)) / $commits } keys %$after;
	return { rate => $rate, cpu => sum0(values %kinds), kinds => \%kinds, switches => $switches / $commits,
		sleeps => $sleeps / $commits };
}

1;
