# What the scrub at its default rate costs the commits of four clients, and how long the repair of one page takes.
#
# QUANTADB_BENCH_RUNS     number of rounds (default 21)
# QUANTADB_BENCH_SECONDS  length of each pgbench run (default 2)
# QUANTADB_BENCH_GROWTH   MB by which the database grows before the second series of repairs (default 500)
use strict;
use warnings;
use List::Util qw(sum0);
use QuantaCommits;
use QuantaPages qw(file_of metric overwrite settle);
use QuantaRounds qw(setting alternate column ratios median summary target);
use Test::More;
use Time::HiRes qw(time);

my $load = QuantaCommits->quantadb(conf => "quantadb.scrub_interval = 1s\n");
my ($c, $p) = @$load{qw(cluster primary)};

sub scrubbed { return sum0(map { metric($c, $_, 'scrubbed_pages_total') } $c->all) }

sub set_rate
{
	my ($rate) = @_;
	for my $i ($c->all)
	{
		$c->sql($i, $_) for "ALTER SYSTEM SET quantadb.scrub_rate = $rate", 'SELECT pg_reload_conf()';
	}
	return;
}

# At the lowest rate, the workers keep running but read next to nothing.
sub round_at
{
	my ($rate) = @_;
	set_rate($rate);
	my ($pages, $began) = (scrubbed(), time);
	my $result = $load->round(4, setting(SECONDS => 2));
	my $kinds = $result->{kinds};
	$result->{share} = sum0(map { $kinds->{$_} } grep { /quantadb (?:pages|wal)$/ } keys %$kinds) / $result->{cpu};
	$result->{megabytes} = (scrubbed() - $pages) / 128 / (time - $began) / $c->{n};
	return $result;
}

my $results = alternate(setting(RUNS => 21, 9), on => sub { round_at('DEFAULT') }, off => sub { round_at(1) });
printf "Each member scrubs %.1f MB of pages per second, which takes %.1f%% of the servers' CPU time\n",
  median(column($results->{on}, 'megabytes')), 100 * median(column($results->{on}, 'share'));
printf "CPU time per commit with the scrub over that without: %s\n", summary(ratios(@$results{qw(on off)}, 'cpu'));
target('commits per second with the scrub over those without', '>=', 0.8, ratios(@$results{qw(on off)}, 'rate'));

# CREATE DATABASE copies the files, so that none of their pages is in the buffers.
sub time_repairs
{
	my ($name) = @_;
	$c->sql($p, "CREATE DATABASE $name STRATEGY file_copy");
	settle($c);
	my $database = $c->sql($p, "SELECT oid FROM pg_database WHERE datname = '$name'");
	my $description = file_of($c, $p, 'pg_description') =~ s{.*/}{}r;
	my @seconds;
	for my $i ($c->all)
	{
		for my $block (10 * $i .. 10 * $i + 4)
		{
			my @query = ("$ENV{PG_BINDIR}/psql", '-XAtc', "SELECT count(*) FROM pg_description WHERE ctid = '($block,1)'",
				$c->conninfo($i) . " dbname=$name");
			overwrite($c->node($i)->{data} . "/base/$database/$description", 8192 * $block + 8100, 'damage');
			my $began = time;
			die "block $block of n$i is not damaged\n" if eval { QuantaCluster::run_ok(@query); 1 };
			QuantaCluster::run_ok(@query);
			push @seconds, time - $began;
		}
	}
	my $size = $c->sql($p, 'SELECT pg_size_pretty(sum(pg_database_size(oid))) FROM pg_database');
	return target("with $size, seconds for a failed query and its retry", '<=', 0.5, @seconds);
}

set_rate('DEFAULT');
time_repairs('small');
$c->sql($p, 'CREATE TABLE growth WITH (fillfactor = 10) AS SELECT repeat(g::text, 100)::char(700) FROM generate_series(1, '
	  . 128 * setting(GROWTH => 500, 100) . ') g', timeout => 900);
time_repairs('large');
done_testing();
