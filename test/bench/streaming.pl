# Bytes on the wire per byte of WAL for each codec, with pgbench after a checkpoint, and the private
# memory of the streamer.  commits.pl measures throughput.
#
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 4)
use strict;
use warnings;
use QuantaBench qw(private_kb);
use QuantaCluster;
use QuantaRounds qw(setting target);
use Test::More;

my $seconds = setting(SECONDS => 4, 2);
my %most_bytes = (lz4 => 0.35, zstd => 0.22);
my $bindir = $ENV{PG_BINDIR};

sub pgbench
{
	my ($c, $i, @args) = @_;
	my $out = QuantaCluster::run_ok("$bindir/pgbench", '-h', '127.0.0.1', '-p', $c->node($i)->{sql},
		'-U', 'postgres', '-n', @args, 'postgres');
	my ($tps) = $out =~ /tps = ([\d.]+)/;
	return $tps;
}

my $ours = QuantaCluster->new_cluster(n => 3, quick => 1);
my $p = $ours->primary;
pgbench($ours, $p, '-i', '-q', '-s', 10);

sub streamer { return $ours->sql($p, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'quantadb streamer'") }
sub cpu_ms
{
	my ($pid) = @_;
	my ($rest) = QuantaCluster::slurp("/proc/$pid/stat") =~ /\) (.*)/s;
	my @f = split / /, $rest;
	return 10 * ($f[11] + $f[12]);
}

for my $codec (qw(off lz4 zstd))
{
	$ours->sql($p, "ALTER SYSTEM SET quantadb.replication_compression = $codec");
	$ours->sql($p, 'SELECT pg_reload_conf()');
	$ours->wait_for(sub { $ours->sql($p, 'SHOW quantadb.replication_compression') eq $codec }, 10, $codec);
	for my $clients (1, 4)
	{
		$ours->sql($p, 'CHECKPOINT');
		my $sum = 'SELECT sum(bytes_raw), sum(bytes_wire) FROM quantadb_replication';
		my @before = split /\|/, $ours->sql($p, $sum);
		my $cpu = cpu_ms(streamer());
		my $tps = pgbench($ours, $p, '-c', $clients, '-j', 2, '-T', $seconds);
		$ours->wait_replayed($_, $p) for grep { $_ != $p } $ours->all;
		$ours->sql($p, 'SELECT pg_sleep(0.1)');
		my @after = split /\|/, $ours->sql($p, $sum);
		my $bytes = ($after[1] - $before[1]) / ($after[0] - $before[0]);
		printf "compression %s, %d clients: %.0f tps, %.1f MB of WAL a replica, %.3f bytes on the wire per byte, streamer CPU %.2f s/GB\n",
		  $codec, $clients, $tps, ($after[0] - $before[0]) / 2e6, $bytes,
		  (cpu_ms(streamer()) - $cpu) / 1000 / (($after[0] - $before[0]) / 2e9);
		target("$codec, bytes on the wire per byte", '<=', $most_bytes{$codec}, $bytes)
		  if $most_bytes{$codec} && $clients == 4;
	}
}
printf "private memory of the streamer: %d kB (buffer %s)\n", private_kb(streamer()),
  $ours->sql($p, 'SHOW quantadb.replication_buffer');
done_testing();
