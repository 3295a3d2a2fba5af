# Counts.pm
#	The part "counts" of tableam.pl: pages, bytes of WAL and instructions of quantadb tables over those of
#	heap tables, with checksums.  None of them depends on the machine's load.
#
# QUANTADB_BENCH_ROWS      the size of the tables
# QUANTADB_BENCH_CASES     a regular expression that selects workloads by the names in @workloads
# QUANTADB_BENCH_PROFILES  directory in which to keep the profiles, for callgrind_annotate
package Storage::Counts;

use strict;
use warnings;
use DBI;
use File::Basename qw(dirname);
use List::Util qw(pairs pairkeys);
use QuantaCallgrind;
use QuantaCluster;
use QuantaRounds qw(setting);
use Test::More;

my $ROWS = setting(ROWS => 20000);
my @ams = qw(heap quantadb);
my ($c, $dbh, $reader);

# A narrow row has 16 bytes of values.  The workloads change narrow rows in subtransactions.
my %columns = (
	narrow => 'id int, n int DEFAULT 0, at timestamp DEFAULT now()',
	wide => q{id int, n int DEFAULT 0, m int DEFAULT 0, filler char(84) DEFAULT ''});
my @shapes = qw(wide narrow);

sub run_sql { my (@sql) = @_; $dbh->do($_, { pg_direct => 1 }) for @sql; return }
sub value { my ($sql) = @_; return ($dbh->selectrow_array($sql))[0] }
sub pages { my ($table) = @_; return value("SELECT pg_relation_size('$table') / 8192") }

sub log_in
{
	return DBI->connect('dbi:Pg:dbname=postgres;host=127.0.0.1;port=' . $c->node(1)->{sql},
		'postgres', '', { RaiseError => 1, PrintWarn => 0, PrintError => 0 });
}

sub new_session
{
	my ($am) = @_;
	$dbh = log_in();
	run_sql("SET search_path = $am", "SET default_table_access_method = $am", 'SELECT setseed(0.5)');
	return;
}

sub begin_reader
{
	$reader = log_in();
	$reader->do('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
	return;
}
sub end_reader { $reader->do('COMMIT'); undef $reader; return }

# A statement that runs $sql for i from 1 to $count, each time in a transaction of its own.
sub transactions
{
	my ($count, $sql, $nested) = @_;
	$sql = "BEGIN $sql; EXCEPTION WHEN division_by_zero THEN RAISE; END" if $nested;
	return "DO \$\$ BEGIN FOR i IN 1..$count LOOP $sql; COMMIT; END LOOP; END \$\$";
}

sub create_filled
{
	my ($table, $shape, $rows) = @_;
	run_sql("CREATE TABLE $table ($columns{$shape})", "INSERT INTO $table SELECT generate_series(1, $rows)",
		"ALTER TABLE $table ADD PRIMARY KEY (id)", "VACUUM ANALYZE $table");
	return;
}

# Each statement follows a checkpoint.
sub wal_of
{
	my (@sql) = @_;
	my $bytes = 0;
	for my $sql (@sql)
	{
		run_sql('CHECKPOINT');
		my $from = value('SELECT pg_current_wal_insert_lsn()');
		ref $sql ? $sql->() : run_sql($sql);
		$bytes += value("SELECT pg_current_wal_insert_lsn() - '$from'");
	}
	return $bytes;
}

sub instructions_of
{
	my ($profile, $sql) = @_;
	my $path = ($ENV{QUANTADB_BENCH_PROFILES} || $c->{dir}) . "/$profile." . value('SHOW search_path');
	QuantaCallgrind::control($dbh->{pg_pid}, @$_) for [qw(instrumentation on)], ['zero'];
	run_sql($sql);
	return (QuantaCallgrind::collect($c->{dir}, $dbh->{pg_pid}, $path))[0];
}

# ---- The workloads return a list of figures: [name, value, limit of the ratio]. ----

sub life_cycle
{
	my $file = "$c->{dir}/rows";
	my $rows = 2 * $ROWS;
	my $batches = transactions($rows / 100, 'INSERT INTO t SELECT generate_series(i * 100 - 99, i * 100)', 1);
	my $cycle = sub {
		my ($key, $load) = @_;
		run_sql('DROP TABLE IF EXISTS t', "CREATE TABLE t ($columns{narrow} $key)");
		return wal_of($load, 'SELECT count(n) FROM t', sub { end_reader() if $reader }, 'VACUUM t', 'VACUUM FREEZE t');
	};
	run_sql("COPY (SELECT i, i, timestamp '2025-01-01' + i * interval '1s' FROM generate_series(1, $rows) i)
		TO '$file'");

	# The first of these commands in a database also write WAL for the catalogs.
	$cycle->('', 'SELECT');
	return (
		[ 'WAL to load, read, vacuum and freeze', $cycle->('', "COPY t FROM '$file'"), 0.32 ],
		[ 'the same, with one index', $cycle->(', PRIMARY KEY (id)', "COPY t FROM '$file'"), 0.53 ],
		[ 'the same, no index, subtransactions, long reader',
			$cycle->('', sub { begin_reader(); run_sql($batches) }), 0.45 ]);
}

sub single_inserts
{
	my $insert = transactions($ROWS / 4, 'INSERT INTO appended VALUES (i)');
	run_sql("CREATE TABLE appended ($columns{narrow})", $insert);
	my $before = pages('appended');
	run_sql('VACUUM appended', $insert) for 1 .. 7;
	return ([ 'pages of narrow single-row inserts', $before, 1 ],
		[ 'the same, 8 times with VACUUM in between', pages('appended'), 0.7 ]);
}

sub random_updates
{
	my @figures;
	for my $shape (@shapes)
	{
		my ($table, $wal, $done) = ("random_$shape", 0, 0);
		my $update = "UPDATE $table SET n = n + 1 WHERE id = (SELECT 1 + floor(random() * $ROWS)::int)";
		create_filled($table, $shape, $ROWS);
		begin_reader();
		for my $share (0.1, 0.7, 3)
		{
			my $sql = transactions(int(($share - $done) * $ROWS), $update, $shape eq 'narrow');

			# There is one checkpoint, at the start.
			my $from = value('SELECT pg_current_wal_insert_lsn()');
			if ($done == 0) { $wal = wal_of($sql) }
			else { run_sql($sql); $wal += value("SELECT pg_current_wal_insert_lsn() - '$from'") }
			$done = $share;
			my $what = "$share random updates per row, $shape, long reader";
			my $limit = $share < 1 ? 1 : undef;
			push @figures, [ "pages, $what", pages($table), $limit ], [ "WAL, $what", $wal, $limit ];
		}
		end_reader();
	}
	return @figures;
}

sub counted_updates
{
	my @figures;
	for my $shape (@shapes)
	{
		my ($table, $rows) = ("updated_$shape", $ROWS / 5);
		my $update = "UPDATE $table SET n = n + 1 WHERE id = (SELECT 1 + floor(random() * $rows)::int)";
		create_filled($table, $shape, $rows);
		begin_reader();
		push @figures, [ "instructions of 0.7 random updates per row, $shape, long reader",
			instructions_of($table, transactions(int(0.7 * $rows), $update, $shape eq 'narrow')), 1.2 ];
		end_reader();
	}
	return @figures;
}

# The restart between these two evicts the pages.
sub read_once
{
	run_sql("CREATE TABLE $_ ($columns{narrow})") for qw(loaded logged);
	run_sql("INSERT INTO loaded SELECT generate_series(1, $ROWS)", transactions($ROWS, 'INSERT INTO logged VALUES (i)'),
		'CHECKPOINT', map { "SELECT count(n) FROM $_" } qw(loaded logged));
	return;
}

sub read_again
{
	my %how = (loaded => 'bulk load', logged => 'single-row inserts');
	run_sql(map { "EXPLAIN SELECT count(n) FROM $_" } keys %how);
	my @figures;
	for my $table (sort keys %how)
	{
		push @figures, [ "instructions of a scan before VACUUM, $how{$table}, $_",
			instructions_of("$table.$_", "SELECT count(n) FROM $table") ] for qw(evicted cached);
	}
	return @figures;
}

sub queue
{
	my @figures;
	my $jobs = $ROWS / 20;
	for my $shape (@shapes)
	{
		my $table = "queue_$shape";
		my $take = "UPDATE $table SET n = 1 WHERE id =
			(SELECT id FROM $table WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)";
		create_filled($table, $shape, 2 * $jobs);
		run_sql("CREATE INDEX ON $table (id) WHERE n = 0");
		begin_reader();
		run_sql(transactions($jobs, $take, $shape eq 'narrow'));
		push @figures, [ "instructions of a job queue, $shape, long reader",
			instructions_of($table, transactions(50, $take, $shape eq 'narrow')), 1 ];
		end_reader();
	}
	return @figures;
}

sub range_scans
{
	my @figures;
	run_sql('SET enable_bitmapscan = off', 'SET enable_seqscan = off');
	for my $shape (@shapes)
	{
		my $table = "ranges_$shape";
		my $scans = transactions($ROWS / 100, "PERFORM sum(n) FROM $table WHERE id BETWEEN i * 100 - 99 AND i * 100");
		create_filled($table, $shape, $ROWS);
		begin_reader();
		run_sql($shape eq 'wide' ? "UPDATE $table SET n = 1" :
			  transactions($ROWS / 20, "UPDATE $table SET n = 1 WHERE id BETWEEN i * 20 - 19 AND i * 20", 1), $scans);
		push @figures, [ "instructions of range scans after an update, $shape, long reader",
			instructions_of($table, $scans), 0.8 ];
		end_reader();
	}
	return @figures;
}

my $order_sizes = join ', ', $ROWS / 2, int($ROWS / 100);

sub load_orders
{
	run_sql(QuantaCluster::slurp(dirname(__FILE__) . '/orders.sql'), "CALL load($order_sizes)",
		'VACUUM ANALYZE warehouse, district, customer, item, stock, orders, new_order, order_line',
		transactions($ROWS / 10, "CALL transact(i, $order_sizes)"));
	return;
}

sub orders
{
	my ($plain, $nested) = map { transactions(200, "CALL transact(i, $order_sizes)", $_) } 0, 1;
	run_sql('SELECT setseed(0.25)', 'SET plan_cache_mode = force_generic_plan', $plain);
	my @figures = [ 'instructions of a TPC-C-like mix', instructions_of('orders', $plain), 1.02 ];
	begin_reader();
	run_sql($nested);
	push @figures, [ 'the same, subtransactions, long reader', instructions_of('orders_old', $nested), 1.1 ];
	end_reader();
	return @figures;
}

# By name: what runs on a plain server, and what runs after its restart under callgrind.
my @workloads = (
	life_cycle => [ \&life_cycle ],
	single_inserts => [ \&single_inserts ],
	random_updates => [ \&random_updates ],
	counted_updates => [ undef, \&counted_updates ],
	evicted => [ \&read_once, \&read_again ],
	queue => [ undef, \&queue ],
	range_scans => [ undef, \&range_scans ],
	orders => [ \&load_orders, \&orders ]);

sub compare
{
	my ($workload) = @_;
	my ($heap, $ours) = map { new_session($_); [ $workload->() ] } @ams;
	for my $i (0 .. $#$heap)
	{
		my ($name, $base, $limit) = @{ $heap->[$i] };
		my $ratio = $ours->[$i][1] / $base;
		printf "%-70s %11d %11d %6.3f %s\n", $name, $base, $ours->[$i][1], $ratio, $limit ? "<= $limit" : '';

		# Other versions have other baselines: heap's VACUUM and its scans differ.
		cmp_ok($ratio, '<=', $limit, "$name, over heap") if $limit && QuantaCluster::server_version() == 18;
	}
	undef $dbh;
	return;
}

sub run
{
	my @chosen = map { $_->value } grep { $_->key =~ ($ENV{QUANTADB_BENCH_CASES} || '.') } pairs @workloads;
	BAIL_OUT('there is no such workload; there are ' . join(', ', pairkeys @workloads)) if !@chosen;
	$c = QuantaCluster->new(n => 1, conf => "shared_buffers = 128MB\nmax_wal_size = 8GB\ncheckpoint_timeout = 1h
autovacuum = off\nfsync = off\njit = off\nmax_parallel_workers_per_gather = 0\n");
	$c->create_first(1);
	$c->sql(1, 'CREATE EXTENSION quantadb; ' . join '', map { "CREATE SCHEMA $_;" } @ams);
	is($c->sql(1, 'SHOW data_checksums'), 'on', 'pages have checksums');
	printf "%-70s %11s %11s %6s %s\n", "$ROWS rows", @ams, 'ratio', 'limit';
	compare($_) for grep { defined } map { $_->[0] } @chosen;
	$c->stop(1);

	my @counted = grep { defined } map { $_->[1] } @chosen or return;
  SKIP:
	{
		skip 'valgrind is not installed', 1 if !QuantaCallgrind::is_installed();
		QuantaCallgrind::wrap_servers($c);
		$c->start(1);
		compare($_) for @counted;
		$c->stop(1);
	}
	return;
}

1;
