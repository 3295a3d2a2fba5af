# An initial copy and a resynchronization take memory that does not grow with the table, and CPU time in
# proportion to it.  QUANTADB_ROWS is the size of the larger table, 10 million by default.
use strict;
use warnings;
use List::Util qw(max sum0);
use POSIX ();
use QuantaCluster;
use QuantaPeers;
use Test::More;
use Time::HiRes qw(sleep);

QuantaPeers::skip_unless_supported();
my $large = $ENV{QUANTADB_ROWS} || 10_000_000;
my $p = QuantaPeers->new_peers(conf => "quantadb.compare_rate = 0\nmax_wal_size = 2GB\nlogical_decoding_work_mem = 8MB\nshared_buffers = 128MB\n");

sub proc { my ($pid, $file) = @_; open(my $in, '<', "/proc/$pid/$file") or return ''; local $/ = undef; return <$in> // '' }
sub processes { return map { ($_, QuantaCluster::children_of($_)) } map { $p->cluster($_)->postmaster(1) } $p->regions }

# Of all server processes, including those that have ended.
sub cpu_seconds { return sum0(map { (split ' ', proc($_, 'stat') =~ s/^.*\)//sr)[ 11 .. 14 ] } grep { proc($_, 'stat') ne '' } processes()) / POSIX::sysconf(POSIX::_SC_CLK_TCK) }

# The largest private memory of an apply worker or a WAL sender.
sub memory_kb { return max(0, map { proc($_, 'status') =~ /^RssAnon:\s+(\d+)/m } grep { proc($_, 'cmdline') =~ /logical replication|walsender/ } processes()) }

# Returns the CPU time and the memory that it takes until the regions have caught up with a call.
sub measure
{
	my ($name, $call) = @_;
	my ($before, $memory, $ticks) = (cpu_seconds(), 0, 0);
	$p->sql('us', $call, timeout => 600);
	until (++$ticks % 4 == 0 && !grep { $_ } $p->sql_all('SELECT count(*) FROM quantadb_mm.exchanges'))
	{
		$memory = max($memory, memory_kb());
		sleep 0.5;
	}
	$p->converge(3600);
	my $cpu = cpu_seconds() - $before;
	note(sprintf('%s: %.1f s of CPU time, %d kB', $name, $cpu, $memory));
	return { cpu => $cpu, memory => $memory };
}

my %took;
for my $rows ($large / 10, $large)
{
	$p->sql_all('CREATE TABLE t (k bigint PRIMARY KEY, v text)');
	$p->sql('eu', "INSERT INTO t SELECT g, md5(g::text) FROM generate_series(1, $rows) g; SELECT quantadb_share('t', 'latest')", timeout => 3600);
	$p->sql('eu', 'VACUUM t', timeout => 3600);
	$p->converge(3600);
	$took{copy}{$rows} = measure("copy of $rows rows", "SELECT quantadb_share('t', 'latest')");

	$p->sql('us', 'ALTER SUBSCRIPTION ' . $p->sql('us', 'SELECT subscription FROM quantadb_peers') . ' DISABLE');
	$p->sql('eu', "UPDATE t SET v = 'missed' WHERE k % 100000 = 0", timeout => 3600);
	$took{resynchronization}{$rows} = measure("resynchronization of $rows rows", "SELECT quantadb_resync_peer('eu')");
	my @sums = $p->sql_all('SELECT count(*), sum(hashtextextended(t::text, 0)) FROM t', timeout => 3600);
	like($sums[0], qr/^$rows\|/, "$rows rows");
	is($sums[1], $sums[0], 'are equal in both regions');
	$p->sql_all("SELECT quantadb_unshare('t', forget => true); DROP TABLE t", timeout => 3600) if $rows < $large;
}
for my $task (sort keys %took)
{
	my ($small, $big) = @{ $took{$task} }{ $large / 10, $large };
	cmp_ok($big->{cpu} / $small->{cpu}, '<=', 12, "the $task of ten times the rows takes at most 12 times the CPU time");
	cmp_ok($big->{memory}, '<=', 1.25 * $small->{memory}, 'and no more memory');
}
done_testing();
