# The speed of replay on a member, over that of a stock standby with the default settings and of one that is tuned.
# All three pause, receive the WAL of one workload, and then replay it in turns.  A time is the wall time without
# the startup process's waits for a core.  No checkpoint precedes a workload, except in the cases "images".
#
#	QUANTADB_BENCH_CASES	a pattern for their names; all by default
#	QUANTADB_BENCH_RUNS		rounds of each (default 5)
#	QUANTADB_BENCH_DISK_US	latency of a read in the cases "disk" (default 1000)
#	QUANTADB_BENCH_IOPS		reads per second that such a disk allows (default 40000)
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaBench qw(pgbench children_named);
use QuantaCluster;
use QuantaCompare;
use QuantaNetworkDisk qw(network_disk_env set_slow);
use QuantaRounds qw(setting alternate ratios median summary target);
use Test::More;
use Time::HiRes qw(time sleep);

my %NODES = (member => 2, stock => 3, tuned => 4);
my @STANDBYS = sort values %NODES;
my $TUNING = "maintenance_io_concurrency = 256\nbgwriter_delay = 10ms\nbgwriter_lru_maxpages = 100000\n"
  . "bgwriter_lru_multiplier = 10\nbgwriter_flush_after = 0\n";
my $TRANSACTIONS = q{CREATE PROCEDURE tpcb(n int, accounts int) LANGUAGE plpgsql AS $$
	DECLARE a int; t int;
	BEGIN FOR i IN 1..n LOOP
		a := 1 + floor(random() * accounts);
		t := 1 + floor(random() * 150);
		UPDATE pgbench_accounts SET abalance = abalance + i WHERE aid = a;
		UPDATE pgbench_tellers SET tbalance = i WHERE tid = t;
		UPDATE pgbench_branches SET bbalance = i WHERE bid = 1 + t % 15;
		INSERT INTO pgbench_history VALUES (t, 1, a, i, now());
		COMMIT;
	END LOOP; END $$};
my $LOAD = q{COPY c FROM PROGRAM 'seq -f ''%.0f,} . '0' x 200 . q{'' 400000' (FORMAT csv)};
my $THIN_OUT = 'DELETE FROM c WHERE random() < 0.1';
my $VACUUM = 'VACUUM (INDEX_CLEANUP on) c';
my $DROPS = q{DO $$ BEGIN FOR i IN 1..200 LOOP
	CREATE TABLE d (a int PRIMARY KEY, b text); INSERT INTO d VALUES (1, 'x'); COMMIT;
	TRUNCATE d; COMMIT; DROP TABLE d; COMMIT; END LOOP; END $$};

# The name, the least speed over the stock standby, the statements that prepare a round, and its workload.
my @CASES = (
	[ 'oltp-memory', 0.7, ['CALL tpcb(3000, 50000)'], 'CALL tpcb(25000, 50000)' ],
	[ 'oltp-cache', 0.8, [], 'CALL tpcb(15000, 1500000)' ],
	[ 'oltp-disk', 2.2, [], 'CALL tpcb(5000, 1500000)' ],
	[ 'copy', 1.0, ['TRUNCATE c'], $LOAD ],
	[ 'index', 1.0, ['DROP INDEX IF EXISTS i'], 'CREATE INDEX i ON c (a) INCLUDE (b)' ],
	[ 'vacuum', 1.0, [ 'DROP INDEX IF EXISTS i', $THIN_OUT ], $VACUUM ],
	[ 'vacuum-disk', 2.0, [$THIN_OUT], $VACUUM ],
	[ 'oltp-images-disk', 0.6, ['CHECKPOINT'], 'CALL tpcb(5000, 1500000)' ],
	[ 'vacuum-images-disk', 0.6, [ $THIN_OUT, 'SELECT count(*) FROM c', 'CHECKPOINT' ], $VACUUM ]);

sub run { my ($c, $sql) = @_; return $c->sql(1, $sql, timeout => 600) }

sub stock_standby
{
	my ($c, $i) = @_;
	my $node = $c->node($i);
	QuantaCluster::run_long(@{ $node->{enter} }, "$ENV{PG_BINDIR}/pg_basebackup", '-d', $c->conninfo(1),
		'-D', $node->{data}, qw(-c fast -N -R));
	QuantaCluster::run_ok('rm', '-r', "$node->{data}/quantadb");
	$c->write_settings($i, no_preload => 1);
	$c->start($i);
	return;
}

sub new_cluster
{
	my ($buffers, $scale) = @_;
	my $c = QuantaCluster->new(
		n => 4,
		env => \&network_disk_env,
		conf => "autovacuum = off\nmax_wal_size = 20GB\ncheckpoint_timeout = 1h\nmax_worker_processes = 16\n",
		conf_of => sub {
			my ($i) = @_;
			return 'shared_buffers = ' . ($i == 1 ? '256MB' : $buffers) . "\n" . ($i == $NODES{tuned} ? $TUNING : '');
		});
	$c->create_first;
	$c->init(1);
	$c->join_copy($NODES{member});
	stock_standby($c, $_) for @NODES{qw(stock tuned)};
	run($c, 'ALTER ROLE postgres SET synchronous_commit = off');
	pgbench($c, 1, qw(-i -q -s), $scale);
	run($c, $_) for $TRANSACTIONS, 'CREATE TABLE c (a int, b text)';
	return $c;
}

# Returns the end of WAL, when all standbys have reached it in that function.
sub await_standbys
{
	my ($c, $function) = @_;
	run($c, q{SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'end', '')});
	my $end = run($c, 'SELECT pg_current_wal_flush_lsn()');
	for my $i (@STANDBYS)
	{
		$c->wait_for(sub { $c->sql($i, "SELECT $function() >= '$end'") eq 't' }, 600, "$function() of n$i advances");
	}
	return $end;
}

sub waited_seconds { my ($pid) = @_; return (split ' ', QuantaCluster::slurp("/proc/$pid/schedstat"))[1] / 1e9 }

sub replay_seconds
{
	my ($c, $i, $end, $is_slow) = @_;
	my ($startup) = children_named($c, $i, qr/ startup/);
	my $session = QuantaAsyncSession->new(@{ $c->node($i) }{qw(host sql)});
	set_slow($c, $is_slow, $i);
	my $began = time - waited_seconds($startup);
	$session->sql('SELECT pg_wal_replay_resume()');
	sleep 0.002 until $session->sql("SELECT pg_last_wal_replay_lsn() >= '$end'") eq 't';
	my $seconds = time - waited_seconds($startup) - $began;
	set_slow($c, 0, $i);
	return $seconds;
}

sub measure
{
	my ($c, $name, $limit, $preparation, $workload) = @_;
	my ($end, $prepared_round) = (undef, 0);
	$limit = 0.7 if $name =~ /copy|index/ && run($c, 'SHOW server_version_num') < 160000;    # no bulk extension
	my $replay = sub {
		my ($i, $round) = @_;
		if ($round != $prepared_round)
		{
			run($c, $_) for @$preparation;
			await_standbys($c, 'pg_last_wal_replay_lsn');
			$c->sql($_, 'SELECT pg_wal_replay_pause()') for @STANDBYS;
			run($c, $workload);
			($end, $prepared_round) = (await_standbys($c, 'pg_last_wal_receive_lsn'), $round);
		}
		return replay_seconds($c, $i, $end, scalar($name =~ /disk/));
	};
	my @sides = map { my $i = $NODES{$_}; ($_ => sub { $replay->($i, @_) }) } sort keys %NODES;
	my $times = alternate(setting(RUNS => 5, 3), @sides);
	printf "%s: stock takes %d ms; the tuned standby's speed is %s, and the member's over that one %s\n", $name,
	  1000 * median(@{ $times->{stock} }), map { summary(ratios(@$times{@$_})) } [qw(stock tuned)], [qw(tuned member)];
	return target("$name: the member's speed over stock", '>=', $limit, ratios(@$times{qw(stock member)}));
}

sub measure_cases
{
	my ($buffers, $scale, @cases) = @_;
	@cases = grep { $_->[0] =~ ($ENV{QUANTADB_BENCH_CASES} || '.') } @cases or return;
	my $c = new_cluster($buffers, $scale);
	run($c, $LOAD) if $scale > 1;
	measure($c, @$_) for @cases;
	await_standbys($c, 'pg_last_wal_replay_lsn');
	is($c->fingerprint($NODES{member}), $c->fingerprint(1), 'the member has the rows of the primary');
	$c->teardown;
	return;
}

measure_cases('32MB', 15, @CASES);
measure_cases('4GB', 1, [ 'ddl', 2.0, [], $DROPS ]);
done_testing();
