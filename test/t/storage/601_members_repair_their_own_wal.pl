# Replay, the archiver and the scrub find damaged WAL, and the member repairs it from another one.
use strict;
use warnings;
use QuantaWalDamage;
use Test::More;

my $c = QuantaWalDamage->new_cluster(conf => "archive_mode = on\narchive_command = 'cp %p ../archive/%f'\n");
mkdir "$c->{dir}/archive" or die "mkdir: $!";

# ---- the scrub, on both sides of a timeline switch ----
my $old = $c->write_segment(1, 'old');
$c->sql(1, "INSERT INTO t VALUES ('before-switch')");
$c->promote(2);
$c->wait_complete;
$c->sql(2, "INSERT INTO t VALUES ('after-switch')");
my $first = $c->sql(2, 'SELECT pg_walfile_name(pg_switch_wal())');
$c->write_segment(2, 'new');
$c->wait_replayed($_, 2) for 1, 3;
$c->flip(3, $old, 'xxxxxxxx');
unlink($c->segment_path(3, $first)) or die "unlink: $!";
$c->sql(3, $_) for "ALTER SYSTEM SET quantadb.scrub_rate = '500MB'", 'SELECT pg_reload_conf()';
for my $segment ($old, $first)
{
	$c->becomes(sub { $c->digest(3, $segment) }, $c->digest(2, $segment), "the scrub restores $segment");
}
$c->sql(3, $_) for 'ALTER SYSTEM SET quantadb.scrub_rate = 0', 'SELECT pg_reload_conf()';

# ---- replay ----
$c->sql(3, 'SELECT pg_wal_replay_pause()');
$c->sql_becomes(3, 'SELECT pg_get_wal_replay_pause_state()', 'paused', 'replay lags');
my (undef, $flipped, $short) = map { $c->write_segment(2, $_) } qw(sound flipped short);
$c->wait_flushed(3, 2);
$c->flip(3, $flipped, 'flipped');
truncate($c->segment_path(3, $short), 5000) or die "truncate: $!";
$c->sql(3, 'SELECT pg_wal_replay_resume()');
$c->wait_replayed(3, 2);
is($c->marks(3), $c->marks(2), 'replay passes damage in flushed WAL');
$c->becomes(sub { scalar $c->log_of(3) =~ /damage repaired: .*$flipped/ }, 1, 'and the repair is reported');

# ---- the archiver ----
my $archiver = $c->stop_idle_process(2, 'archiver');
my $segment = $c->write_segment(2, 'archived');
my $original = QuantaCluster::slurp($c->segment_path(2, $segment));
$c->wait_flushed($_, 2) for 1, 3;
$c->flip(2, $segment, 'archived');
kill 'CONT', $archiver;
$c->wait_for(sub { $c->sql(2, 'SELECT pg_reload_conf()'); -e $c->segment_path(2, "archive_status/$segment.done") }, 60,
	'the segment is archived');
ok(QuantaCluster::slurp("$c->{dir}/archive/$segment") eq $original, 'the archive gets the repaired segment');

done_testing();
