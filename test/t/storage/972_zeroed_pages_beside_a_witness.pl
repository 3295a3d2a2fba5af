# With two data nodes, the other one may be unable to answer, or be about to lose its copy in a clone.
use strict;
use warnings;
use QuantaPages qw(page_cluster make_table file_of evict read_page overwrite damage count_logged);
use Test::More;

my $zeros = "\0" x 8192;
my $c = page_cluster(witnesses => 1);
make_table($c, $_) for qw(frozen zeroed damaged changed);
$c->sql(1, "CREATE TABLE $_ AS SELECT generate_series(1, 2000) AS k, 1 AS v") for qw(fresh unused);

sub settle { $c->sql(1, 'CHECKPOINT'); $c->wait_replayed(2, 1); return $c->sql(2, 'CHECKPOINT') }
sub zero { my ($name) = @_; evict($c, 1); return overwrite(file_of($c, 1, $name), 8192, $zeros) }
sub sum_of { my ($i, $name) = @_; return join '', ($c->ask($i, "SELECT sum(v) FROM $name"))[ 1, 2 ] }

sub pause
{
	$c->sql(2, 'SELECT pg_wal_replay_pause()');
	return $c->wait_for(sub { $c->sql(2, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 30, 'a pause');
}

sub reclone
{
	truncate($c->node(2)->{log}, 0) or die "truncate: $!";
	$c->sql(2, q{SELECT quantadb_reclone('n2')});
	return $c->wait_for(sub { $c->log_of(2) =~ /applying \d+ steps.*Stream connected|Clone was abandoned/s },
		60, 'the clone ends');
}

settle();
$c->stop(2);
QuantaCluster::append_file(file_of($c, 1, 'unused'), $zeros x 20);
is(sum_of(1, 'unused'), 2000, 'unused pages are read while no member can answer');
zero($_) for qw(frozen fresh);
like(sum_of(1, 'frozen'), qr/invalid page/, 'the visibility map proves a loss');
$c->sql(1, q{SELECT pg_prewarm('fresh')});
$c->start(2);
for my $name (qw(frozen fresh))
{
	my $file = file_of($c, 1, $name);
	$c->becomes(sub { read_page($file, 1) eq $zeros ? 'zeros' : 'rows' }, 'rows',
		"table $name is repaired when the standby returns, without another read");
	is(sum_of(1, $name), 2000, 'and has all rows');
}
is(count_logged($c, 1, qr/damage found/), 2, 'nothing else is reported');

# The standby misses one change.
settle();
pause();
$c->sql(1, $_) for q{DELETE FROM changed WHERE ctid = '(1,1)'}, 'CHECKPOINT';
my $old = read_page(file_of($c, 2, 'changed'), 1);
zero($_) for qw(zeroed changed);
damage($c, 1, 'damaged', 1);
reclone();
is(count_logged($c, 2, qr/own page is used/), 2, 'a clone uses the own pages that have not changed');
for my $name (qw(zeroed damaged))
{
	$c->becomes(sub { sum_of(2, $name) }, 2000, "the clone has the rows of table $name");
	$c->becomes(sub { sum_of(1, $name) }, 2000, 'and the primary gets them back');
}
is(count_logged($c, 2, qr/is all zeros on node "n1", but has contents/), 1, 'it reports the page that has changed');
ok((grep { QuantaCluster::slurp($_) eq $old } glob($c->node(2)->{data} . '/quantadb/damaged/old-*')),
	'and saves it');

# Without the WAL since the standby's redo point, nothing proves that its page is current.
$c->wait_complete;
settle();
pause();
my $segment = $c->sql(1, 'SELECT redo_wal_file FROM pg_control_checkpoint()');
$c->sql(1, $_) for 'SELECT pg_switch_wal()', 'INSERT INTO unused VALUES (0, 0)', 'CHECKPOINT';
zero('zeroed');

# A primary that is still sending the segment would notice its loss, and fetch it from another member.
my $end = $c->sql(1, 'SELECT pg_current_wal_flush_lsn()');
$c->sql_becomes(1, "SELECT count(*) FROM quantadb_replication WHERE flush_lsn >= '$end'", 2, 'all have the segment');
unlink $c->node(1)->{data} . "/pg_wal/$segment" or die "unlink: $!";
reclone();
like($c->log_of(2), qr/is all zeros on node "n1", but has contents.*It is saved.*Clone is complete/s,
	'a clone whose source lacks that WAL saves the page, and goes on');
done_testing();
