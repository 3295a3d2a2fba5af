# A WAL record can have a gigabyte.  The voters check one that they have not replayed without holding it in memory.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $megabytes = 48;
my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
$c->sql(1, q{CREATE TABLE t (x int); SELECT quantadb_set('open_timeout', '10min')});
$c->wait_replayed($_, 1) for 2, 3;

sub peak_megabytes
{
	my ($i) = @_;
	my ($pid) = grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /quantadb coordinator/ }
	  QuantaCluster::children_of($c->postmaster($i));
	open(my $status, '<', "/proc/$pid/status") or die "the coordinator of n$i is gone: $!\n";
	my ($kilobytes) = map { /^VmHWM:\s+(\d+)/ } <$status>;
	close $status;
	return $kilobytes / 1024;
}

my %before = map { $_ => peak_megabytes($_) } 2, 3;
my %logged = map { $_ => length $c->log_of($_) } 2, 3;
my @startups = map { $c->stop_idle_process($_, 'startup') } 2, 3;
$c->sql(1, "SELECT pg_logical_emit_message(true, 'x', repeat('x', $megabytes << 20)); INSERT INTO t VALUES (1)");
$c->kill_all(1);
for my $i (2, 3)
{
	$c->wait_for(sub { substr($c->log_of($i), $logged{$i}) =~ /reporting WAL position/ }, 60, "n$i reports");
}
$c->signal('CONT', $_) for @startups;

my $primary = $c->await_primary;
is($c->sql($primary, 'TABLE t'), 1, 'the new primary has the commit behind the record');
cmp_ok(peak_megabytes($_) - $before{$_}, '<', $megabytes / 2, "n$_ has not held the record") for 2, 3;
done_testing();
