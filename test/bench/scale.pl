# A join, a failover, a rewind, a backup and a major upgrade of two data nodes and a witness, with many
# tables and with many databases.  Each is measured at two sizes, and its time and memory must grow no
# faster than the size.  pg_basebackup and "pg_upgrade --link" copy and upgrade the same data.
#
# QUANTADB_BENCH_TABLES (default "10000 100000") and QUANTADB_BENCH_DATABASES ("10 100") are the sizes;
# 0 leaves that half out.  A table has a primary key and one row, and a database one such table.
use strict;
use warnings;
use File::Path qw(remove_tree);
use List::Util qw(max min sum0);
use POSIX ();
use QuantaBackup;
use QuantaRounds qw(by_length);
use QuantaUpgrade qw(old_bindir new_bindir begin_upgrade output_of upgrade);
use QuantaWitness;
use Test::More;
use Time::HiRes qw(time sleep);

my $new = new_bindir();
my $old = old_bindir();
my %sizes = (
	tables => $ENV{QUANTADB_BENCH_TABLES} // by_length('10000 100000', '1000 10000'),
	databases => $ENV{QUANTADB_BENCH_DATABASES} // by_length('10 100', 0));
my @steps = ('pg_upgrade', 'pg_basebackup', 'join', 'failover', 'rewind', 'backup', 'major upgrade', 'its pause');
my $noise = 2.5;				# each size runs once, and quadratic growth would give a factor of 10
my $hours = 3 * 3600;

sub create_tables
{
	my ($c, $count) = @_;
	return $c->sql(1, qq{DO \$\$ BEGIN FOR i IN 1..$count LOOP
		EXECUTE format('CREATE TABLE t%s (x int PRIMARY KEY); INSERT INTO t%1\$s VALUES (%1\$s)', i);
		IF i % 100 = 0 THEN COMMIT; END IF; END LOOP; END \$\$}, timeout => $hours);
}

sub create_databases
{
	my ($c, $count) = @_;
	my $script = join '', map { "\\c postgres\nCREATE DATABASE d$_;\n\\c d$_\nCREATE TABLE t (x int PRIMARY KEY); INSERT INTO t VALUES ($_);\n" } 1 .. $count;
	return $c->sql(1, $script, timeout => $hours);
}

# The sum of all those rows, as node $i has them.
sub sum_of_rows
{
	my ($c, $i, $kind, $count) = @_;
	my @queries = map { $kind eq 'tables' ? "TABLE t$_;\n" : "\\c d$_\nTABLE t;\n" } 1 .. $count;
	return sum0(split /\n/, $c->sql($i, join('', @queries), timeout => $hours));
}

# Private memory of all processes that run in the cluster's directory.
sub memory_mb
{
	my ($c) = @_;
	my @processes = grep { index(readlink("$_/cwd") // '', $c->{dir}) == 0 } glob '/proc/[0-9]*';
	return sum0(map { QuantaCluster::slurp("$_/status") =~ /^RssAnon:\s*(\d+)/m } @processes) / 1024;
}

# Returns the seconds that the work takes, and the most memory meanwhile.
sub measure
{
	my ($c, $work) = @_;
	my $samples = "$c->{dir}/memory";
	QuantaCluster::run_long('sync', '-f', $c->{dir});
	unlink $samples;
	my $sampler = fork() // die "fork: $!";
	while (!$sampler)
	{
		eval { QuantaCluster::append_file($samples, memory_mb($c) . "\n"); 1 } or POSIX::_exit(1);
		sleep 0.2;
	}
	my $began = time;
	my $done = eval { $work->(); 1 };
	my $seconds = time - $began;
	kill 'KILL', $sampler;
	waitpid($sampler, 0);
	die $@ if !$done;
	return { seconds => $seconds, memory => max(memory_mb($c), split /\n/, QuantaCluster::slurp($samples)) };
}

sub run_in
{
	my ($directory, @command) = @_;
	return QuantaCluster::run_within($hours, 'env', '-C', $directory, @command);
}

sub stock_upgrade
{
	my ($c) = @_;
	my $directory = "$c->{dir}/alone";
	run_in($c->{dir}, 'sh', '-c', 'mkdir alone && cp -a n1 alone/old');
	run_in($directory, "$new/initdb", qw(-A trust -U postgres -N -E UTF8 --locale=C -k -D new));
	my $result = measure($c, sub { run_in($directory, "$new/pg_upgrade", qw(--link -U postgres -d old -D new -b), $old, '-O', '-c max_locks_per_transaction=2048') });
	remove_tree($directory);
	return $result;
}

sub stock_copy
{
	my ($c) = @_;
	my $result = measure($c, sub { run_in($c->{dir}, "$old/pg_basebackup", '-d', $c->conninfo(1), qw(-D copy -X stream -c fast)) });
	remove_tree("$c->{dir}/copy");
	return $result;
}

sub upgrade_cluster
{
	my ($c) = @_;
	for my $run (map { begin_upgrade($c, $_, [ '--max-pause', $hours ]) } 1, 2)
	{
		waitpid($run->{pid}, 0);
		die 'the upgrade failed: ' . output_of($run) if $? != 0;
	}
	return $c->wait_complete($hours);
}

sub longest_pause
{
	my ($c, $since) = @_;
	my $now = time;
	$c->wait_for(sub { grep { $_->[1] > $now } $c->acknowledged }, 60, 'the client continues');
	my @times = ($since, grep { $_ > $since } map { $_->[2] } $c->acknowledged);
	return max map { $times[$_] - $times[ $_ - 1 ] } 1 .. $#times;
}

sub measure_cluster
{
	my ($c, $backups) = @_;
	my %result = (pg_basebackup => stock_copy($c));
	$c->create_first(2);
	$result{join} = measure($c, sub { $c->join_fresh(2, 1, timeout => $hours) });
	$c->join_witness(3);
	$c->wait_complete;
	$c->wait_replayed(2, 1, $hours);
	$c->sql($_, 'CHECKPOINT', timeout => $hours) for 1, 2;

	# For one lease_duration after its start, the witness would not report in an election (I9).
	sleep 5;
	$result{failover} = measure($c, sub { $c->diverge(1, 'INSERT INTO written VALUES (-1); CHECKPOINT') });
	$result{rewind} = measure($c, sub { $c->start(1); $c->wait_complete($hours) });
	$c->sql_becomes(2, q{SELECT string_agg(event, ' ') FROM quantadb_journal WHERE node = 'n1' AND event IN ('rewind_done', 'clone_due')},
		'rewind_done', 'the old primary is rewound');
	$c->sql(2, 'CHECKPOINT', timeout => $hours);
	$result{backup} = measure($c, sub { $backups->take(2, $hours) });

	# The system's pgBackRest may not know the new version.
	$c->sql(2, q{SELECT quantadb_alter_system('archive_command', 'true')});
	is((upgrade($c, 3))[0], 0, 'the witness is prepared');
	$c->start_writers(1, 'written');
	my $began = time;
	$result{'major upgrade'} = measure($c, sub { upgrade_cluster($c) });
	$result{'its pause'} = { seconds => longest_pause($c, $began) };
	QuantaCluster::stop_writers();
	return %result;
}

sub measure_size
{
	my ($kind, $count) = @_;
	# pg_dump locks every table.
	my $c = QuantaWitness->new(n => 3, witnesses => 1, conf => "shared_buffers = 128MB\nmax_locks_per_transaction = 2048\n");
	my $backups = QuantaBackup->new($c);
	chdir $c->{dir} or die "$c->{dir}: $!";
	$c->create_first;
	$c->sql(1, 'CREATE TABLE written (x bigint)');
	$kind eq 'tables' ? create_tables($c, $count) : create_databases($c, $count);
	$c->sql(1, 'VACUUM (FREEZE, ANALYZE) pg_class, pg_attribute, pg_depend, pg_type, pg_index, pg_constraint; CHECKPOINT', timeout => $hours);
	my $megabytes = $c->sql(1, 'SELECT sum(pg_database_size(oid))::bigint >> 20 FROM pg_database');
	$c->stop(1);
	my %result = (pg_upgrade => stock_upgrade($c));
	$c->start(1);
	$c->init(1);
	%result = (%result, measure_cluster($c, $backups));
	is(sum_of_rows($c, $_, $kind, $count), $count * ($count + 1) / 2, "n$_ has all rows") for 1, 2;
	is(join(' ', $c->missing_numbers($c->await_primary, 'written')), '', 'and no commit is lost');
	printf "scale: %d %s, %d MB: %-14s %7.2f s%s\n", $count, $kind, $megabytes, $_, $result{$_}{seconds},
	  $result{$_}{memory} ? sprintf(' %6d MB', $result{$_}{memory}) : '' for @steps;
	$c->teardown;
	chdir '/' or die "/: $!";
	remove_tree(map { $c->node($_)->{data} } $c->all);
	return \%result;
}

STDOUT->autoflush(1);
for my $kind (grep { $sizes{$_} } sort keys %sizes)
{
	my @counts = split ' ', $sizes{$kind};
	my $factor = max(@counts) / min(@counts);
	my ($small, $large) = map { measure_size($kind, $_) } min(@counts), max(@counts);
	for my $step (grep { !/^pg_/ } @steps)
	{
		for my $what (grep { $small->{$step}{$_} } qw(seconds memory))
		{
			my $growth = $large->{$step}{$what} / $small->{$step}{$what};
			cmp_ok($growth, '<=', $noise * $factor, sprintf('%s: %.1f times the %s for %g times the %s', $step, $growth, $what, $factor, $kind));
		}
	}
}
done_testing();
