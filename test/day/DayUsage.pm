# DayUsage.pm
#	Samples what the members of a DaySite use, and tests that it stays bounded.
package DayUsage;

use strict;
use warnings;
use DaySite;
use File::Find qw(find);
use List::Util qw(max min);
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time);

my %limit = (
	'kB of private memory in a process' => 64 * 1024,
	'file descriptors of a process' => 300,		# above max_files_per_process
	'MB in pg_wal' => 2 * DaySite::RETENTION_MB + DaySite::MAX_WAL_MB,
	'kB of Raft log' => 2048,
	'kB in the directory quantadb' => 128 * 1024);
my $log_kb_per_minute = 200;
my %growth_limit = (memory => 512, descriptors => 8);

sub new { my ($class, $site) = @_; return bless { site => $site, began => time, peak => {} }, $class }

sub kilobytes_in
{
	my ($directory) = @_;
	my $bytes = 0;
	no warnings 'File::Find';    ## no critic (ProhibitNoWarnings)
	find({ wanted => sub { $bytes += -s _ if -f }, no_chdir => 1 }, $directory) if -d $directory;
	return int($bytes / 1024);
}

# The processes of a node that outlive their clients, by "name pid".
sub processes
{
	my ($c, $name, $i) = @_;
	my $postmaster = $c->postmaster($i) or return;
	my %processes;
	for my $pid ($postmaster, QuantaCluster::children_of($postmaster), $c->routers($i))
	{
		my $title = $pid == $postmaster ? 'postmaster' : QuantaCluster::slurp("/proc/$pid/cmdline") =~ s/^postgres: (?:witness: )?//r;
		my ($kind) = $title =~ /^(postmaster|quantadb \w+|startup|walreceiver|walsender|archiver|checkpointer|logical replication \w+)/ or next;
		my ($memory) = QuantaCluster::slurp("/proc/$pid/status") =~ /^RssAnon:\s*(\d+)/m or next;
		$processes{"$kind of $name n$i, pid $pid"} = { memory => $memory, descriptors => scalar(() = glob "/proc/$pid/fd/*") };
	}
	return %processes;
}

sub record
{
	my ($self, $what, $where, $value) = @_;
	$self->{peak}{$what} = [ $value, $where ] if $value > ($self->{peak}{$what}[0] // -1);
	return;
}

# Records the peaks, and returns the processes.
sub sample
{
	my ($self) = @_;
	my %processes;
	for my $entry (grep { $_->[0] ne 'subscriber' } $self->{site}->clusters)
	{
		my ($name, $c) = @$entry;
		for my $i ($c->all)
		{
			my $state = $c->wal_folder($i) =~ s/pg_wal$/quantadb/r;
			$self->record('MB in pg_wal', "$name n$i", $c->wal_mb($i));
			$self->record('kB of Raft log', "$name n$i", kilobytes_in("$state/pgsql_tmp_raft"));
			$self->record('kB in the directory quantadb', "$name n$i", kilobytes_in($state));
			%processes = (%processes, processes($c, $name, $i));
		}
	}
	for my $process (keys %processes)
	{
		$self->record('kB of private memory in a process', $process, $processes{$process}{memory});
		$self->record('file descriptors of a process', $process, $processes{$process}{descriptors});
	}
	return \%processes;
}

# AddressSanitizer keeps freed memory, to detect its use.
sub is_measurable { my ($what) = @_; return !($ENV{ASAN_OPTIONS} && $what =~ /memory/) }

# Faults restart processes, which would hide a leak.  So these samples come from a time without faults.
# A process grows if its least value in the last third exceeds its greatest value in the middle third.
sub check_growth
{
	my ($self, @samples) = @_;
	my $third = int(@samples / 3);
	my @middle = @samples[ $third .. 2 * $third - 1 ];
	my @last = @samples[ 2 * $third .. $#samples ];
	my @survivors = grep { my $process = $_; !grep { !$_->{$process} } @samples } sort keys %{ $samples[0] };
	cmp_ok(scalar(grep { /coordinator/ } @survivors), '>=', DaySite::ROUTER, 'without faults, no member restarts');
	for my $what (grep { is_measurable($_) } sort keys %growth_limit)
	{
		my %growth = map { my $process = $_; $process => min(map { $_->{$process}{$what} } @last) - max(map { $_->{$process}{$what} } @middle) } @survivors;
		my ($worst) = sort { $growth{$b} <=> $growth{$a} } @survivors;
		cmp_ok($growth{$worst}, '<=', $growth_limit{$what}, "the greatest growth in $what is $growth{$worst}, in the $worst");
	}
	return;
}

# A backend that cannot write its WAL panics, and that is an abort.
sub crashes
{
	my ($log) = @_;
	my @lines = split(/\n/, $log);
	my %panicked = map { /^\S+ \S+ \S+ \[(\d+)\] .*PANIC: / ? ($1 => 1) : () } @lines;
	return grep {
		my ($pid, $signal) = /\(PID (\d+)\) was terminated by signal (\d+)/;
		$pid && $signal != 9 && !($signal == 6 && $panicked{$pid})
	} @lines;
}

sub check
{
	my ($self) = @_;
	for my $what (grep { is_measurable($_) } sort keys %limit)
	{
		my ($value, $where) = @{ $self->{peak}{$what} };
		cmp_ok($value, '<=', $limit{$what}, "at most $value $what, in the $where");
	}
	my @logs = map { my $c = $_->[1]; map { $c->log_of($_) } $c->all } $self->{site}->clusters;
	my $rate = int(max(map { length } @logs) / 1024 / ((time - $self->{began}) / 60));
	cmp_ok($rate, '<=', $log_kb_per_minute, "the longest log grew by $rate kB per minute");
	return is(join("\n", map { crashes($_) } @logs), '', 'no process has crashed by itself');
}

1;
