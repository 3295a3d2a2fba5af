# Features of newer PostgreSQL versions work in a cluster and with tables USING quantadb: incremental backups
# from WAL summaries (17), multi-page reads (counted since 18), WAIT FOR LSN (19), and named wait events (17).
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $version = QuantaCluster::server_version();
plan skip_all => 'this is about PostgreSQL 17 and later' if $version < 17;
my $c = QuantaCluster->new(n => 4, conf => "summarize_wal = on\nautovacuum = off\nmax_parallel_workers_per_gather = 0\n");
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;
$c->sql(1, q{CREATE TABLE t USING quantadb AS SELECT x, repeat('a', 1000) pad FROM generate_series(1, 8000) x; CREATE INDEX ON t (x); VACUUM t});
$c->sql_becomes(1, "SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'quantadb streamer'", 'QuantadbStreamerMain', 'a worker names its wait event');
$c->sql_becomes(2, "SELECT count(*) FROM pg_wait_events WHERE name IN ('QuantadbCoordinatorMain', 'QuantadbHttpMain')", '2', 'so do those without a session');

sub backup
{
	my ($i, $name, @options) = @_;
	return QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_basebackup", '-d', $c->conninfo($i), '-D', "$c->{dir}/$name", qw(-N -c fast), @options);
}

# PostgreSQL does not summarize the first bytes of a timeline that starts at a page boundary, and then refuses
# incremental backups (docs/operate/backup.md).  Where a timeline starts depends on background activity.
sub timelines_are_summarized
{
	my ($i) = @_;
	my @histories = map { QuantaCluster::slurp($_) } glob $c->node($i)->{data} . '/pg_wal/*.history';
	return !grep { hex($_) % 8192 == 0 } map { m{^\d+\t\w+/(\w+)\t}mg } @histories;
}

# Returns the backups that are needed for a restore.
sub incremental_backup
{
	my ($i, $name, $description) = @_;
	if (!timelines_are_summarized($i))
	{
		SKIP: { skip 'a timeline starts at a page boundary', 1 }
		backup($i, $name);
		return $name;
	}
	backup($i, $name, '--incremental', "$c->{dir}/full/backup_manifest");
	my $file = $c->sql($i, q{SELECT pg_relation_filepath('t')}) =~ s/(\d+)$/INCREMENTAL.$1/r;
	ok(-s "$c->{dir}/$name/$file", $description);
	return ('full', $name);
}

backup(1, 'full');
$c->sql(1, q{UPDATE t SET pad = 'b' WHERE x % 500 = 0});
$c->sql(1, 'CHECKPOINT; DELETE FROM t WHERE x > 6000');

# The WAL that will be discarded truncates the table, and is in the same summary as the preceding DELETE.
my $next = $c->diverge(1, q{DELETE FROM t WHERE x < 50; VACUUM t; CHECKPOINT; DO $$ BEGIN
	WHILE (pg_get_wal_summarizer_state()).summarized_lsn < (pg_control_checkpoint()).redo_lsn LOOP PERFORM pg_sleep(0.1); END LOOP; END $$});
$c->sql($next, 'DELETE FROM t WHERE x = 700');
incremental_backup($next, 'next', 'the next primary makes an incremental backup');
$c->start(1);
$c->wait_complete;

# A backup ends with a segment switch, so the next timeline would start at a page boundary.
$c->sql($next, 'DELETE FROM t WHERE x = 701');
my $p = 1;
$c->sql($p, 'SELECT quantadb_promote()', timeout => 60);
$c->wait_complete;
my @backups = incremental_backup($p, 'since', 'and so does the one that was rewound');
QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_combinebackup", '-N', '-o', $c->node(4)->{data}, map { "$c->{dir}/$_" } @backups);
$c->write_settings(4);
$c->start(4);
$c->sql(4, 'SELECT pg_promote(wait_seconds => 120)');
is($c->fingerprint(4), $c->fingerprint($p), 'which restores its rows');
my $by_index = 'SET enable_seqscan = off; SET enable_bitmapscan = off; SELECT count(*) FROM t WHERE x > 0';
is($c->sql(4, $by_index), $c->sql($p, $by_index), 'and its visibility map');

for my $sql ($version < 18 ? () : ('SELECT count(pad) FROM t', 'VACUUM (DISABLE_PAGE_SKIPPING) t',
	'SET enable_seqscan = off; SET enable_indexscan = off; SELECT count(pad) FROM t WHERE x > 0'))
{
	$c->stop(4);
	$c->start(4);
	my ($pages) = $c->sql(4, "$sql; SELECT pg_stat_force_next_flush();
		SELECT round(sum(read_bytes) / sum(reads) / 8192) FROM pg_stat_get_backend_io(pg_backend_pid())") =~ /(\d+)\z/;
	cmp_ok($pages, '>=', 2, "$pages pages a read: $sql");
}

if ($version >= 19)
{
	like($c->sql($p, "$_ EXPLAIN (ANALYZE, IO) SELECT count(pad) FROM t WHERE x > 0"), qr/Prefetch: avg=/, "EXPLAIN tells of reads ahead: $_")
	  for 'SET enable_indexscan = off; SET enable_bitmapscan = off;', 'SET enable_indexscan = off; SET enable_seqscan = off;';
	my $replica = 2;
	my $lsn = $c->sql($p, 'INSERT INTO t VALUES (-1); SELECT pg_current_wal_flush_lsn()');
	is($c->sql($replica, "WAIT FOR LSN '$lsn'; SELECT min(x) FROM t"), "success\n-1", 'WAIT FOR LSN on a replica');
	$c->kill_all($_) for 2, 3;
	$c->wait_for(sub { $c->state($p) eq 'fenced' }, 30, "n$p is fenced");
	is($c->sql($p, "WAIT FOR LSN '$lsn' WITH (MODE 'primary_flush')"), 'success', 'a fence does not take it for a write');
}
done_testing();
