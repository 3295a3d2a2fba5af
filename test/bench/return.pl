# Measures how long a member needs to rejoin if the WAL that it needs has been removed and 1% of
# the pages have changed.  The baseline is a pg_basebackup of the same server in the same run.
#
# QUANTADB_BENCH_SCALE  pgbench scale factor, 15 MB each (default 140)
# QUANTADB_BENCH_RUNS   number of runs (default 3)
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaBench qw(percentile);
use QuantaCluster;
use QuantaRounds qw(setting target);
use Test::More;
use Time::HiRes qw(time);

my $scale = setting(SCALE => 140, 20);
my $c = QuantaCluster->new_cluster(n => 3, conf => "shared_buffers = 128MB\nautovacuum = off\n");
my $log = $c->node(3)->{log};
QuantaBench::pgbench($c, 1, '-i', '-q', '-s', $scale);
my $megabytes = $c->sql(1, 'CHECKPOINT; SELECT round(sum(pg_database_size(oid)) / 1048576) FROM pg_database');
my (@there, @streams, @copy, @pages);
for my $run (1 .. setting(RUNS => 3))
{
	$c->wait_replayed(3, 1, 600);
	$c->stop(3);
	# A page has 61 rows, and each update changes one table page and one index page.
	$c->sql(1, "UPDATE pgbench_accounts SET abalance = $run WHERE aid = ANY (ARRAY(SELECT generate_series($run * 100, $scale * 100000, 10500)))");
	$c->remove_old_wal(1, 2);
	QuantaCluster::run_long('sync', '-f', $log);
	truncate($log, 0);
	my $begin = time;
	$c->pg_ctl(3, '-W', '-l', $log, 'start');
	$c->wait_for(sub { QuantaCluster::slurp($log) =~ /Clone is complete/ }, 600, 'n3 has the data');
	push @there, time - $begin;
	$c->wait_for(sub { QuantaCluster::slurp($log) =~ /applying.*Stream connected/s }, 600, 'n3 streams');
	push @streams, time - $begin;
	push @pages, QuantaCluster::slurp($log) =~ /(\d+) pages differ/;
	$c->wait_complete;
	$begin = time;
	QuantaCluster::run_long("$ENV{PG_BINDIR}/pg_basebackup", '-d', $c->conninfo(1), '-D', "$c->{dir}/copy", '-c', 'fast');
	push @copy, time - $begin;
	remove_tree("$c->{dir}/copy");
}
printf "return: %d MB of %d differ: data copied and synced %.1f s after startup, streaming after %.1f s; pg_basebackup %.1f s (%.1f times the copy)\n",
  percentile(50, @pages) / 128, $megabytes, (map { percentile(50, @$_) } \@there, \@streams, \@copy), percentile(50, @copy) / percentile(50, @there);
target('percent of the pages that are fetched', '<=', 4, map { 100 * $_ / 128 / $megabytes } @pages);
$c->wait_replayed(3, 1);
is($c->fingerprint(3), $c->fingerprint(1), "n3 has the primary's tables");
done_testing();
