# The replicated state has the last 64 grants.  A restarted voter that is still replaying an older timeline
# must not report that position, because a voter that lacks acknowledged commits would win.
# With QUANTADB_WAL_GAP, replay cannot leave that timeline, and the voter must be cloned.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

# A written page, a restartpoint or a changed parameter would advance the minimum recovery point of n3.
my $c = QuantaCluster->new_cluster(n => 3, initdb => ['--wal-segsize=1'],
	conf => "autovacuum = off\nbgwriter_lru_maxpages = 0\nmax_wal_senders = 32\nwal_log_hints = on\n"
	  . "checkpoint_timeout = 1h\nmax_wal_size = 1GB\n",
	conf_of => sub { $_[0] == 3 ? "quantadb.priority = 1\n" : '' });
$c->sql(1, 'CREATE TABLE t (x int)');
$c->sql(1, q{SELECT pg_logical_emit_message(false, 'x', 'x'), pg_switch_wal();} x 2);
my $segment = $c->sql(1, q{SELECT pg_walfile_name(pg_logical_emit_message(false, 'x', 'x') - 1)});
$c->sql(1, 'SELECT pg_switch_wal()');

for my $i ((2, 1) x 33)
{
	$c->promote($i);
	$c->wait_complete;
}
$c->wait_replayed(2, 1);
$c->stop(2);
$c->sql(1, 'INSERT INTO t VALUES (1)');
$c->kill_all($_) for 1, 3;

my $offset = length $c->log_of(3);
if ($ENV{QUANTADB_WAL_GAP})
{
	unlink $c->wal_folder(3) . "/$segment" or die "unlink: $!";
	$c->start($_) for $c->all;
	$c->wait_complete(300);
	like(substr($c->log_of(3), $offset), qr/waiting for replay to reach.*Cloning/s, 'n3 waits, and is then cloned');
	$c->sql_becomes(3, 'TABLE t', 1, 'n3 has the commit');
}
else
{
	$c->arm_killer;
	$c->start_with_killer(3, 'pread', $segment, stop => 1);
	$c->wait_for(sub { !-e "$c->{dir}/armed" }, 60, 'n3 stops replay on timeline 1');
	$c->start(2);
	$c->wait_for(sub { $c->log_of(2) =~ /reporting WAL position .* of timeline 67\b/ }, 60, 'n2 reports');
	$c->wait_for(sub { substr($c->log_of(3), $offset) =~ /reporting WAL position|waiting for replay to reach/ }, 60, 'n3 scans its WAL');
	$c->signal_children('CONT', 3, 'startup');
	is($c->sql($c->await_primary, 'TABLE t'), 1, 'the commit survives');
	unlike(substr($c->log_of(3), $offset), qr/needs a rewind/, 'n3 needs no rewind');
}
done_testing();
