# quantadb.clone_rate bounds what a clone takes a second, on the node that fetches and on the
# one that serves, and a new value counts while the clone runs.
use strict;
use warnings;
use QuantaCluster;
use Time::HiRes qw(time);
use QuantaTiming qw(timing timing_ok);
use Test::More;

my $c = QuantaCluster->new(n => 2, conf => "wal_compression = off\n");
$c->create_first(1);
$c->init(1);
$c->sql(1, q{CREATE TABLE big (x int PRIMARY KEY, t text);
	INSERT INTO big SELECT g, repeat(md5(g::text), 30) FROM generate_series(1, 40000) g}, timeout => 120);

sub set_rate { my ($i, $rate) = @_; $c->sql($i, "ALTER SYSTEM SET quantadb.clone_rate = '$rate'; SELECT pg_reload_conf()") }

# What has come, as the node itself says.
sub done
{
	my ($code, $out) = $c->sql_try(1, q{SELECT resync_done FROM quantadb_nodes WHERE name = 'n2'});
	return $code == 0 ? $out || 0 : 0;
}

# Bytes a second between two moments at which news came.
sub measure
{
	my @seen;
	my $last = done();
	$c->wait_for(sub {
			my $now = done();
			push @seen, [time, $now] if $now != $last;
			$last = $now;
			return @seen > 1 && $seen[-1][0] - $seen[0][0] > 3;
		}, 90, 'the clone goes on');
	return ($seen[-1][1] - $seen[0][1]) / ($seen[-1][0] - $seen[0][0]);
}

# A slow machine only makes a clone slower, so the upper bound holds everywhere.  It is checked from a
# moment and an amount that are both known, with room for what was under way then.
sub is_about
{
	my ($rate, $what, $since, $from) = @_;
	my ($more, $under_way) = (3 * $rate, 2 * 1024 * 1024);
	my $now;
	$c->wait_for(sub { ($now = done()) > $from + $more || $c->state(2) eq 'replica' }, 90, 'the clone goes on');
	isnt($c->state(2), 'replica', "$what: the clone is still running");
	cmp_ok($now - $from, '<', $under_way + 1.5 * $rate * (time - $since), "$what: no more than that");
	return if !timing();
	my $measured = measure();
	timing_ok($measured, '<', 1.5 * $rate, "$what: bytes a second");
	timing_ok($measured, '>', 0.25 * $rate, "$what: and not much less");
	return;
}

# Returns a moment, and an amount that is at least what had arrived by then.
sub fresh_start
{
	my ($since, $seen) = (time, done());
	# The first report after this one may have been written earlier.
	$c->wait_for(sub { my $now = done(); $now != $seen && ($seen = $now) }, 60, 'a report') for 1, 2;
	return ($since, $seen);
}

# At 256 kB/s it would take three minutes.
$c->create_first(2);
$c->sql(2, 'CREATE EXTENSION quantadb');
set_rate(2, '256kB');
$c->ask_join(2, 1);
$c->wait_for(sub { done() > 0 }, 60, 'data comes');
$c->sql(1, "SELECT quantadb_remove('n2')");
$c->wait_for(sub { QuantaCluster::slurp($c->node(2)->{log}) =~ /\[cluster\] could not join the cluster/ }, 30, 'a joiner that is removed gives up');
set_rate(2, '1MB');
my $began = time;
my ($code, undef, $err) = $c->ask_join(2, 1);
is($code, 0, 'it may join again at once, and the call returns while the data comes') or diag $err;
is_about(1024 * 1024, 'set where it is fetched', $began, 0);
set_rate(1, '256kB');
# The serving node has read its configuration before the other limit goes.
$c->sql_becomes(1, 'SHOW quantadb.clone_rate', '256kB', 'the limit is set on the serving node');
fresh_start();
set_rate(2, '0');
is_about(256 * 1024, 'set where it is served, while it runs', fresh_start());
set_rate(1, '2MB');
is_about(2 * 1024 * 1024, 'raised while it runs', fresh_start());
set_rate(1, '0');
$c->wait_for(sub { $c->state(2) eq 'replica' }, 90, 'without a bound it is soon there');
is($c->sql(2, 'SELECT count(*) FROM big'), '40000', 'all of it');
done_testing();
