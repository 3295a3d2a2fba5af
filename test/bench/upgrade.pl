# Upgrades two data nodes and a witness to PostgreSQL 18, and measures the longest time without a commit
# for a client of the router.  Compares it with "pg_upgrade --link" on a single server with the same data.
#
# QUANTADB_BENCH_SIZES lists the sizes of the table in megabytes (default "1024 10240").  The benchmark
# needs twice the largest size on disk.  The table has one row in each page, so it is quick to create.
use strict;
use warnings;
use File::Copy ();
use File::Path qw(remove_tree);
use List::Util qw(max);
use POSIX ();
use QuantaRounds qw(by_length target);
use QuantaSession;
use QuantaUpgrade qw(old_bindir new_bindir begin_upgrade end_upgrade upgrade);
use QuantaWitness;
use Test::More;
use Time::HiRes qw(time sleep);

my $new = new_bindir();
my $old = old_bindir();
my @sizes = split ' ', $ENV{QUANTADB_BENCH_SIZES} || by_length('1024 10240', '256');

sub flush_disk { my ($c) = @_; QuantaCluster::run_long('sync', '-f', $c->{dir}); return }

# pg_upgrade gets a copy of the stopped server that shares the table's files, which it does not write to.
sub time_pg_upgrade
{
	my ($c, $table) = @_;
	my ($data, $dir) = ($c->node(1)->{data}, "$c->{dir}/alone");
	mkdir $dir or die "$dir: $!";
	QuantaCluster::run_long('cp', '-al', $data, "$dir/old");
	for my $file (grep { !/^\Q$table\E(\.\d+|_\w+)?$/ } split /\n/, QuantaCluster::run_ok('find', "$dir/old", qw(-type f -printf %P\n)))
	{
		unlink "$dir/old/$file" or die "$file: $!";
		File::Copy::copy("$data/$file", "$dir/old/$file") or die "$file: $!";
	}
	QuantaCluster::run_long("$new/initdb", qw(-A trust -U postgres -N -E UTF8 --locale=C -k -D), "$dir/new");
	flush_disk($c);
	my $began = time;
	QuantaCluster::run_long('env', '-C', $dir, "$new/pg_upgrade", qw(--link -U postgres -d old -D new -b), $old);
	my $seconds = time - $began;
	remove_tree($dir);
	return $seconds;
}

# Updates random rows through the primary's router, and logs the time of each commit.
sub start_client
{
	my ($c, $rows) = @_;
	my $pid = fork() // die "fork: $!";
	return $pid if $pid;
	my $ok = eval {
		my $session = QuantaSession->new($c, 1);
		until (-e "$c->{dir}/finished")
		{
			my $answer = $session->ask('UPDATE big SET n = n + 1 WHERE id = ' . (1 + int rand $rows));
			die "$answer $session->{error}\n" if $answer ne 'C:UPDATE 1 Z:I';
			QuantaCluster::append_file("$c->{dir}/commits", time . "\n");
			sleep 0.01;
		}
		1;
	};
	print STDERR "the client failed: $@" if !$ok;
	return POSIX::_exit($ok ? 0 : 1);
}

sub commits { my ($c) = @_; return QuantaCluster::slurp("$c->{dir}/commits") =~ /^(.+)\n/mg }

sub time_pause
{
	my ($c, $rows) = @_;
	is((upgrade($c, 3))[0], 0, 'the witness is prepared');
	my $client = start_client($c, $rows);
	$c->wait_for(sub { commits($c) }, 60, 'the client writes');
	for my $run (map { begin_upgrade($c, $_) } 1, 2)
	{
		my ($status, $said) = end_upgrade($run);
		is($status, 0, 'the program succeeds') or BAIL_OUT($said);
	}
	$c->wait_complete;
	my $ended = time;
	$c->wait_for(sub { (commits($c))[-1] > $ended }, 60, 'the client continues');
	QuantaCluster::append_file("$c->{dir}/finished", '');
	waitpid($client, 0);
	is($?, 0, 'the client has seen no error');
	my @times = commits($c);
	return max map { $times[$_] - $times[ $_ - 1 ] } 1 .. $#times;
}

my @lines;
for my $megabytes (@sizes)
{
	my $rows = 128 * $megabytes;
	my $c = QuantaWitness->new(n => 3, witnesses => 1, quick => 1, conf => "shared_buffers = 128MB\n");
	$c->create_first;
	$c->sql(1, 'CREATE EXTENSION quantadb; CREATE TABLE big (id int, n int, pad text) WITH (fillfactor = 10, autovacuum_enabled = off)');
	$c->sql(1, "INSERT INTO big SELECT g, 0, repeat('x', 400) FROM generate_series(1, $rows) g; ALTER TABLE big ADD PRIMARY KEY (id)", timeout => 1800);
	my ($table, $size) = split /\|/, $c->sql(1, q{SELECT pg_relation_filepath('big'), pg_relation_size('big') >> 20});
	$c->stop(1);
	my $alone = time_pg_upgrade($c, $table);

	$c->start(1);
	$c->init(1);
	$c->join_member($_) for 2, 3;
	$c->wait_complete;
	flush_disk($c);
	my $pause = time_pause($c, $rows);
	target("$size MB: pause over pg_upgrade --link alone", '<=', 5, $pause / $alone);
	push @lines, sprintf("%d MB: writes paused for %.1f s; pg_upgrade --link alone took %.1f s; difference %+.1f s\n", $size, $pause, $alone, $pause - $alone);
	push @lines, $c->sql($c->await_primary, q{
		WITH start AS (SELECT max(time) AS began FROM quantadb_journal WHERE event = 'upgrade_start')
		SELECT format(E'\t%s s: %s %s', round(extract(epoch FROM time - began), 2), event, node) FROM quantadb_journal, start
		WHERE time >= began AND event IN ('release', 'upgrade_staged', 'upgraded', 'report', 'seat', 'gate_open', 'clone_done') ORDER BY time}) . "\n";
	$c->teardown;
	remove_tree(map { $c->node($_)->{data} } $c->all);
}
print @lines;
done_testing();
