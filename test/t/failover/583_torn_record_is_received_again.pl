# A power failure tears the beginning of a record that continues in the next segment.  The standby receives that
# beginning again, and so can read the commits that it acknowledges afterward.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\ncheckpoint_timeout = 1h\n");
my $size = $c->sql(1, q{SELECT setting FROM pg_settings WHERE name = 'wal_segment_size'});
$c->sql(1, 'CREATE TABLE t (n int)');

# The record covers the end of one segment, or also the whole next one.
for my $segments (1, 2)
{
	$c->sql(1, $_) for 'SELECT pg_switch_wal()', 'INSERT INTO t VALUES (0)';
	$c->wait_replayed(3, 1);
	$c->kill_all(3);
	my @names = map { $c->sql(1, "SELECT pg_walfile_name(pg_current_wal_lsn() + $_ * $size)") } 0 .. $segments - 1;
	$c->sql(1, "SELECT pg_logical_emit_message(true, 'p', repeat('x', $segments * $size))");

	# The last page keeps its header.
	for my $name (@names)
	{
		my ($from, $to) = map { $c->wal_folder($_) . "/$name" } 1, 3;
		QuantaCluster::run_ok('cp', '-p', $from, $to);
		next if $name ne $names[-1];
		truncate $to, $_ or die "$to: $!" for $size - 512, $size;
	}
	my $logged = length $c->log_of(3);
	$c->start(3);
	$c->sql(1, "INSERT INTO t VALUES ($segments)");
	$c->sql_becomes(3, 'SELECT max(n) FROM t', $segments, "n3 replays past a record that was torn in its segment $segments");
	my ($start) = substr($c->log_of(3), $logged) =~ m{timeline 1, from (\w+/\w+)};
	is($c->sql(1, "SELECT pg_walfile_name('$start'::pg_lsn + 1)"), $names[0], 'and receives the whole record again');
}
done_testing();
