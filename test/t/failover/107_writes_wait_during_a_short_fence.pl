# When a primary briefly cannot reach a majority, writes wait instead of failing, even in sessions that start
# during that time.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
$c->sql(1, 'CREATE TABLE t (x int)');
$c->sql(1, q{SELECT quantadb_set('failover_timeout', '1min')});

$c->sql(1, q{SELECT quantadb_set('lease_duration', '5s')});
$c->becomes(sub { $c->status(1)->{lease_ms} > 4000 }, 1, 'a longer lease_duration needs no new primary');

sub begin_psql
{
	my ($sql) = @_;
	my $said = '';
	my $run = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-XAtq', '-d', $c->conninfo(1), '-c', $sql ], '<', \undef, '>&', \$said);
	return sub { $run->finish; return $said };
}

$c->freeze($_) for 2, 3;
$c->wait_for(sub { $c->state(1) eq 'fenced' }, 30, 'n1 is fenced');
is($c->sql(1, 'SHOW transaction_read_only'), 'on', 'a new session is told to look elsewhere');
my %writers = map { $_ => begin_psql($_) }
  'INSERT INTO t VALUES (1)', 'CREATE TABLE u ()', 'BEGIN; INSERT INTO t VALUES (2); COMMIT';
my $reader = begin_psql('BEGIN READ ONLY; INSERT INTO t VALUES (4); COMMIT');
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'psql' AND wait_event_type = 'Extension'},
	'4', 'those that stay wait');
$c->thaw($_) for 2, 3;
is($writers{$_}->(), '', "no error: $_") for sort keys %writers;
like($reader->(), qr/read-only transaction/, 'who asked for READ ONLY keeps it');
is($c->sql(1, 'SELECT sum(x) FROM t'), '3', 'the rows are there');
done_testing();
