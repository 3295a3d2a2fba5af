# A standby that could become the primary reads the primary's hot pages, and no others, into its cache.
use strict;
use warnings;
use QuantaBench qw(children_named);
use QuantaCluster;
use QuantaWarm qw(relation_file evict warmed_pages set_interval);
use Test::More;

plan skip_all => 'needs fincore' unless -x '/usr/bin/fincore';

my $c = QuantaCluster->new_cluster(n => 3, conf => "shared_buffers = 8MB\nautovacuum = off\nquantadb.warm_interval = 0",
	conf_of => sub { $_[0] == 3 ? "quantadb.priority = 0\n" : '' });

# Percent of the table that the operating system has cached.
sub cached
{
	my ($i, $table) = @_;
	my ($resident, $size) = split ' ', QuantaCluster::run_ok(qw(fincore -b -n -o), 'RES,SIZE', relation_file($c, $i, $table));
	return int(100 * $resident / $size);
}

sub warmers { my ($i) = @_; return scalar children_named($c, $i, qr/quantadb warmer/) }

# Only the last megabyte of a new table stays in shared buffers.
$c->sql(1, "CREATE TABLE $_->[0] AS SELECT repeat('x', 1000) FROM generate_series(1, $_->[1])") for [ hot => 1400 ], [ cold => 10_000 ];
$c->sql(1, 'CREATE UNLOGGED TABLE unlogged AS SELECT 1; SELECT count(*) FROM hot; CHECKPOINT');
for my $i (2, 3)
{
	$c->wait_replayed($i, 1);
	$c->sql($i, 'CHECKPOINT');
	evict(map { relation_file($c, $i, $_) } qw(hot cold));
}
plan skip_all => 'this file system keeps all files in memory' if cached(2, 'hot') == 100;

is(warmed_pages($c, 2), 0, 'an interval of 0 disables the passes');
set_interval($c, '100ms', $c->all);
$c->becomes(sub { cached(2, 'hot') }, 100, 'the successor reads a table that the primary has in its buffers');
cmp_ok(cached(2, 'cold'), '<', 25, 'and does not read the cold pages of another');
is(cached(3, 'hot'), 0, 'a standby that cannot become the primary reads nothing');
is(warmed_pages($c, $_), 0, "n$_ counts no pages") for 1, 3;

# The primary lists pages that the standby lacks, because their files are missing or shorter.
$c->sql(2, 'SELECT pg_wal_replay_pause()');
$c->sql(1, 'CREATE TABLE later AS SELECT * FROM hot; INSERT INTO hot SELECT * FROM hot');
my $before = warmed_pages($c, 2);
$c->wait_for(sub { warmed_pages($c, 2) > $before + 1500 }, 120, 'further passes');
$c->sql(2, 'SELECT pg_wal_replay_resume()');
$c->sql(1, $_) for 'DROP TABLE later', 'CREATE DATABASE brief', 'DROP DATABASE brief';
$c->wait_replayed(2, 1);
unlike($c->log_of(2), qr/could not read hot pages|quantadb warmer (ERROR|FATAL)|"quantadb warmer".* exited/, 'missing pages cause no error');

$c->sql(1, 'CREATE TABLE unreadable AS SELECT 1; CREATE TABLE readable AS SELECT * FROM hot LIMIT 100');
$c->wait_replayed(2, 1);
$c->sql(2, 'CHECKPOINT');
chmod(0, relation_file($c, 2, 'unreadable')) or die "chmod: $!";
$c->wait_for(sub { $c->log_of(2) =~ /could not read hot pages from file .*: Permission denied/ }, 60, 'the failure is logged');
evict(relation_file($c, 2, 'readable'));
$c->becomes(sub { cached(2, 'readable') }, 100, 'an unreadable file does not end the pass');
chmod(0600, relation_file($c, 2, 'unreadable')) or die "chmod: $!";

set_interval($c, 0, 2);
$c->sql(2, 'ALTER SYSTEM SET lock_timeout = 60000; SELECT pg_reload_conf()');
$c->becomes(sub { $c->sql(1, q{SELECT string_agg(DISTINCT setting, ' ') FROM quantadb_differences}) }, 'lock_timeout',
	'members may differ in the interval');
$c->wait_for(sub { warmers(2) == 0 }, 30, 'the last pass ends');
$before = warmed_pages($c, 2);
sleep 1;
is(warmed_pages($c, 2), $before, 'a reload stops warming');
set_interval($c, '100ms', 2);

$c->promote(2);
$c->wait_complete;
$c->becomes(sub { warmers(2) }, 0, 'the worker ends when its node becomes the primary');
$c->becomes(sub { warmed_pages($c, 1) > 0 }, 1, 'the former primary follows the new one');

set_interval($c, '1ms', 1);
$c->wait_for(sub { warmers(1) }, 60, 'a pass runs');
$c->sql(2, q{SELECT quantadb_remove('n1')});
$c->becomes(sub { warmers(1) }, 0, 'the worker ends when its node is removed');
done_testing();
