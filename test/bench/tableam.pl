# quantadb tables against heap tables on the same server: space, WAL and speed, medians
# of QUANTADB_BENCH_RUNS interleaved runs.  Ratios are quantadb's over heap's.
#
# QUANTADB_BENCH_PARTS selects among these parts; QUANTADB_BENCH_SCALE is pgbench's scale.
#
#	counts	Pages, WAL and instructions of several workloads; see Storage/Counts.pm.
#	warm	The tables fit into shared_buffers.  With synchronous_commit off, speed is that of
#		the access method, not of the disk.
#	cold	Neither the server nor the system has the tables in memory.
#	large	pgbench's heap tables and indexes are four times the size of shared_buffers.
use strict;
use warnings;
use FindBin;
use lib $FindBin::Bin;
use DBI;
use List::Util qw(pairs pairkeys sum);
use QuantaBench qw(children_named median);
use QuantaCluster;
use QuantaRounds qw(setting target);
use Storage::Counts;
use Test::More;
use Time::HiRes qw(time);

my $runs = setting(RUNS => 5, 3);
my $seconds = setting(SECONDS => 3, 1);
my $scale = setting(SCALE => 10, 5);
my $subject = $ENV{QUANTADB_BENCH_SUBJECT} || 'quantadb';
my %part = map { $_ => 1 } split ' ', $ENV{QUANTADB_BENCH_PARTS} || 'counts warm cold large';
BAIL_OUT("there is no part \"$_\"; there are counts, warm, cold and large")
  for grep { !/^(counts|warm|cold|large)$/ } keys %part;
Storage::Counts::run() if delete $part{counts};
if (!%part)
{
	done_testing();
	exit;
}
my $bindir = $ENV{PG_BINDIR};
my @sides = qw(base subject);
my %am = (base => 'heap', subject => $subject);

my $c = QuantaCluster->new(n => 1, conf => "shared_buffers = 640MB\nmax_wal_size = 8GB\ncheckpoint_timeout = 1h\nautovacuum = off
synchronous_commit = off\nmax_parallel_workers_per_gather = 0\nmaintenance_work_mem = 128MB\nwork_mem = 64MB\njit = off\n");
$c->create_first(1);
my $port = $c->node(1)->{sql};
my (%dbh, %seen);

sub do_sql
{
	my ($side, @sql) = @_;
	$dbh{$side}->do($_, { pg_direct => 1 }) or die "$_: " . $dbh{$side}->errstr for @sql;
}
sub value { my ($side, $sql) = @_; return ($dbh{$side}->selectrow_array($sql))[0] }
sub pages { my ($side, $table) = @_; return value($side, "SELECT pg_relation_size('$table') / 8192") }
sub wal_at { return value('base', 'SELECT pg_current_wal_insert_lsn() - \'0/0\'') }

sub pgbench
{
	my ($side, @args) = @_;
	return QuantaCluster::run_ok("$bindir/pgbench", '-h', '127.0.0.1', '-p', $port, '-U', 'postgres', @args, $side);
}

# A measurement: code($side) returns a number.
sub measure
{
	my ($name, $run, $code) = @_;
	for my $side ($run % 2 ? @sides : reverse @sides) { push @{$seen{$name}{$side}}, $code->($side) }
}
sub seconds_of { my ($side, @sql) = @_; my $t = time; do_sql($side, @sql); return time - $t }

sub log_in
{
	$dbh{$_} = DBI->connect("dbi:Pg:dbname=$_;host=127.0.0.1;port=$port", 'postgres', '', { PrintWarn => 0, PrintError => 0 }) for @_;
}

sub shut_down
{
	$_->disconnect for values %dbh;
	$c->stop(1);
}

sub empty_caches
{
	shut_down();
	for my $file (grep { (-s $_) > 1e6 } glob($c->node(1)->{data} . '/base/*/*'))
	{
		QuantaCluster::run_ok(qw(dd if=/dev/null oflag=nocache count=0), 'conv=notrunc,fdatasync', "of=$file");
	}
	$c->start(1);
	log_in(@sides);
}

# Seconds of CPU that the server has used, in all its processes, once pgbench's have ended.
sub server_cpu
{
	my $postmaster = $c->postmaster(1);
	$c->wait_for(sub { !children_named($c, 1, qr/ postgres (base|subject) /) }, 60, 'no session is left');
	my $ticks = sub { sum((split ' ', QuantaCluster::slurp("/proc/$_[0]/stat") =~ s/.*\) //sr)[ 11 .. 14 ], 0) };
	return sum(map { $ticks->($_) } $postmaster, QuantaCluster::children_of($postmaster)) / 100;
}

# Microseconds of CPU that a session has used, and kB that it has read from the disk.  Both include
# the I/O workers, which read for the session on PostgreSQL 18 and later.
sub usage
{
	my @pids = ($dbh{$_[0]}{pg_pid}, children_named($c, 1, qr/io worker/));
	my $ns = sum(map { (split ' ', QuantaCluster::slurp("/proc/$_/schedstat"))[0] } @pids);
	my $bytes = sum(map { QuantaCluster::slurp("/proc/$_/io") =~ /^read_bytes: (\d+)/m } @pids);
	return ($ns / 1000, $bytes / 1024);
}

for my $side (@sides)
{
	$c->sql(1, "CREATE DATABASE $side");
	log_in($side);
	do_sql($side, 'CREATE EXTENSION quantadb', "ALTER DATABASE $side SET default_table_access_method = $am{$side}", "SET default_table_access_method = $am{$side}");
	pgbench($side, '-i', '-q', '-s', $scale);
	is(value($side, "SELECT amname FROM pg_class c JOIN pg_am a ON a.oid = c.relam WHERE relname = 'pgbench_accounts'"), $am{$side}, "$side is $am{$side}");
	do_sql($side, 'CREATE TABLE history (LIKE pgbench_history)',
		"INSERT INTO history SELECT i % 100, i % 10, i, i % 5000, '2025-01-01' FROM generate_series(1, 300000) i",
		'CREATE TABLE ints AS SELECT i a, i b, i c FROM generate_series(1, 300000) i',
		'CREATE TABLE copied (LIKE pgbench_accounts)', 'VACUUM ANALYZE');
	my $file = $c->{dir} . "/$side.copy";
	do_sql($side, "COPY pgbench_accounts TO '$file'");
}
for my $table (qw(pgbench_accounts history ints))
{
	$seen{"pages of $table"}{$_} = [ pages($_, $table) ] for @sides;
}
my $rows = value('base', 'SELECT count(*) FROM pgbench_accounts');

sub lookups
{
	my ($side, $n) = @_;
	my @others = map { "enable_$_" } qw(hashjoin mergejoin seqscan bitmapscan);
	do_sql($side, 'SELECT setseed(0.5)', map { "SET $_ = off" } @others);
	my $t = seconds_of($side, "SELECT sum(abalance) FROM (SELECT 1 + floor(random() * $rows)::int AS aid FROM generate_series(1, $n)) x JOIN pgbench_accounts USING (aid)");
	do_sql($side, map { "RESET $_" } @others);
	return $n / $t;
}

# Updates of narrow rows, each in a subtransaction, while another session keeps all versions alive.
sub updates_beside_reader
{
	my ($side) = @_;
	my $reader = $dbh{$side}->clone;
	do_sql($side, 'DROP TABLE IF EXISTS counters', 'CREATE TABLE counters (id int PRIMARY KEY, n int)',
		'INSERT INTO counters SELECT generate_series(1, 30000), 0', 'VACUUM ANALYZE counters');
	$reader->do('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1') or die $reader->errstr;
	my $elapsed = seconds_of($side, q{DO 'BEGIN FOR i IN 1..20000 LOOP
		BEGIN UPDATE counters SET n = n + 1 WHERE id = i * 7919 % 30000 + 1; EXCEPTION WHEN OTHERS THEN RAISE; END;
		COMMIT; END LOOP; END'});
	$reader->disconnect;
	return 20000 / $elapsed;
}

my $bulk_update = 'UPDATE copied SET abalance = abalance + 1 WHERE aid % 2 = 0';
for my $run ($part{warm} ? 1 .. $runs : ())
{
	# WAL: the same transactions, with and without full page images
	for my $fpi (qw(off on))
	{
		$c->sql(1, "ALTER SYSTEM SET full_page_writes = $fpi");
		$c->sql(1, 'SELECT pg_reload_conf()');
		$c->wait_for(sub { $c->sql(1, 'SHOW full_page_writes') eq $fpi }, 10, "full_page_writes is $fpi");
		measure("WAL per TPC-B transaction, full pages $fpi", $run, sub {
			my ($side) = @_;
			$c->sql(1, 'CHECKPOINT');
			my $at = wal_at();
			pgbench($side, '-n', '-c', 4, '-j', 2, '-t', 2500, "--random-seed=$run");
			return (wal_at() - $at) / 10000;
		});
	}
	measure('read-write TPS', $run, sub { (pgbench($_[0], '-n', '-c', 4, '-j', 2, '-T', $seconds) =~ /tps = ([\d.]+)/)[0] });
	measure('read-only TPS', $run, sub { (pgbench($_[0], '-n', '-S', '-c', 4, '-j', 2, '-T', $seconds) =~ /tps = ([\d.]+)/)[0] });
	measure('narrow updates beside a long reader, TPS', $run, \&updates_beside_reader);
	measure('COPY rows/s', $run, sub {
		do_sql($_[0], 'TRUNCATE copied');
		return $rows / seconds_of($_[0], "COPY copied FROM '$c->{dir}/$_[0].copy'");
	});
	measure('COPY WAL bytes/row', $run, sub {
		do_sql($_[0], 'TRUNCATE copied');
		my $at = wal_at();
		do_sql($_[0], "COPY copied FROM '$c->{dir}/$_[0].copy'");
		return (wal_at() - $at) / $rows;
	});
	do_sql($_, 'VACUUM copied') for @sides;
	measure('sequential scan, rows/s', $run, sub { $rows / seconds_of($_[0], 'SELECT count(*) FROM copied') });
	measure('aggregate, rows/s', $run, sub { $rows / seconds_of($_[0], 'SELECT bid, sum(abalance), max(aid), count(filler) FROM copied GROUP BY bid') });
	measure('sort of whole rows, rows/s', $run, sub { $rows / seconds_of($_[0], 'SELECT * FROM copied ORDER BY abalance, aid DESC OFFSET 100000000') });
	measure('index lookups/s', $run, sub { lookups($_[0], 200000) });
	measure('bulk UPDATE, rows/s', $run, sub { $rows / 2 / seconds_of($_[0], $bulk_update) });
	measure('VACUUM after it, s', $run, sub { seconds_of($_[0], 'VACUUM copied') });
	measure('VACUUM FREEZE after a checkpoint, WAL MB', $run, sub {
		do_sql($_[0], 'CHECKPOINT');
		my $at = wal_at();
		do_sql($_[0], 'VACUUM FREEZE copied');
		return (wal_at() - $at) / 1048576;
	});
}
$seen{'pages of pgbench_accounts after the runs'}{$_} = [ pages($_, 'pgbench_accounts') ] for $part{warm} ? @sides : ();

my @cold = (
	'cold sequential scan, rows/s' => sub { $rows / seconds_of($_[0], 'SELECT count(*) FROM copied') },
	'cold index lookups/s' => sub { lookups($_[0], 10000) },
	'cold bulk UPDATE, rows/s' => sub { $rows / 2 / seconds_of($_[0], $bulk_update) },
	'cold VACUUM after it, rows/s' => sub { $rows / seconds_of($_[0], 'VACUUM copied') });
if ($part{cold} && !$part{warm})
{
	do_sql($_, "COPY copied FROM '$c->{dir}/$_.copy'", 'VACUUM copied', $bulk_update, 'VACUUM FREEZE copied') for @sides;
}
for my $run ($part{cold} ? 1 .. $runs : ())
{
	for my $case (pairs @cold)
	{
		my $what = $case->key =~ s{(, rows)?/s$}{}r;

		# Each side is the first after a restart, so that neither profits from the other.
		measure($case->key, $run, sub {
			my ($side) = @_;
			empty_caches();
			my @before = usage($side);
			my $speed = $case->value->($side);
			my @after = usage($side);
			push @{$seen{"$what, CPU ms"}{$side}}, ($after[0] - $before[0]) / 1000;
			push @{$seen{"$what, MB read"}{$side}}, ($after[1] - $before[1]) / 1024;
			return $speed;
		});
	}
}

if ($part{large})
{
	my $kb = value('base', "SELECT sum(pg_total_relation_size(oid))::int8 / 4096 FROM pg_class WHERE relname ~ '^pgbench_(accounts|branches|tellers)\$'");
	do_sql('base', "ALTER SYSTEM SET shared_buffers = '${kb}kB'");
	shut_down();
	$c->start(1);
	my @load = ('-n', '-c', 4, '-j', 2);
	pgbench($_, @load, '-T', $seconds) for @sides;
	for my $run (1 .. $runs)
	{
		measure('large read-write TPS', $run, sub {
			my ($side) = @_;

			# Neither side writes the other's pages, and both log their full-page images.
			$c->sql(1, 'CHECKPOINT');
			my $before = server_cpu();
			my ($done, $tps) = pgbench($side, @load, '-T', $seconds) =~ /actually processed: (\d+).*tps = ([\d.]+)/s;
			push @{$seen{'large read-write, CPU us per transaction'}{$side}}, (server_cpu() - $before) * 1e6 / $done;
			return $tps;
		});
	}
}

my @speeds = ('read-write TPS', 'read-only TPS', 'COPY rows/s', 'sequential scan, rows/s',
	'aggregate, rows/s', 'index lookups/s', 'sort of whole rows, rows/s', 'bulk UPDATE, rows/s',
	'narrow updates beside a long reader, TPS', pairkeys(@cold), 'large read-write TPS');

# The name, the limit, and whether less is better.  A single speed varies by up to half, so the median of all
# speeds has the closer limit.
my @wanted = (
	[ 'pages of pgbench_accounts', 0.82, 1 ], [ 'pages of history', 0.67, 1 ], [ 'pages of ints', 0.67, 1 ],
	[ 'pages of pgbench_accounts after the runs', undef, 1 ],
	[ 'WAL per TPC-B transaction, full pages off', 0.92, 1 ], [ 'WAL per TPC-B transaction, full pages on', 1.2, 1 ],
	(map { [ $_, 0.4, 0 ] } @speeds),
	(map { [ $_, undef, 1 ] } sort grep { /CPU|MB read/ } keys %seen),
	(map { [ $_, undef, 1 ] } 'COPY WAL bytes/row', 'VACUUM after it, s', 'VACUUM FREEZE after a checkpoint, WAL MB'));

printf "%-45s %12s %12s %7s %s\n", "scale $scale, medians of $runs runs", 'heap', $subject, 'ratio', 'limit';
my %ratio_of;
for (grep { $seen{$_->[0]} } @wanted)
{
	my ($name, $limit, $less) = @$_;
	my ($h, $s) = map { median(@{$seen{$name}{$_}}) } @sides;
	my $ratio = $ratio_of{$name} = $h > 0 ? $s / $h : 0;
	my $relation = $less ? '<=' : '>=';
	my $wanted = defined $limit ? sprintf('%s %.2f', $relation, $limit) : '';
	printf "%-45s %12s %12s %7.2f %s\n", $name, (map { $_ < 1000 ? sprintf('%.2f', $_) : sprintf('%.0f', $_) } $h, $s), $ratio, $wanted;
	ok($h > 0 && $s >= 0, "measured: $name");
	cmp_ok($ratio, $relation, $limit, "$name over heap $wanted") if defined $limit;
}
target('all speeds over heap', '>=', 0.85, grep { defined } @ratio_of{@speeds}) if $part{warm};
done_testing();
