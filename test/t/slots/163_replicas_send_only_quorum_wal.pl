# A non-voting replica has WAL that no quorum has.  None of that WAL reaches a standby that streams from the
# replica or a slot that decodes there, so the standby can follow the next primary.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use Test::More;

my ($replica, $outside) = (4, 5);
my $c = QuantaCluster->new(n => 5, conf => "wal_level = logical\nwal_retrieve_retry_interval = 200ms\n");
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;
$c->join_copy($replica, 1, role => 'replica');
$c->sql(1, 'CREATE TABLE t (x int)');
$c->copy_node($outside, $replica);
$c->sql($outside, "ALTER SYSTEM SET primary_conninfo = '" . $c->conninfo($replica) . "'; SELECT pg_reload_conf()");

my $decodes = QuantaCluster::server_version() >= 16;
my $changes = q{SELECT count(*) FROM pg_logical_slot_peek_changes('near', NULL, NULL) WHERE data LIKE 'table%'};
if ($decodes)
{
	my $create = IPC::Run::start([ "$ENV{PG_BINDIR}/pg_recvlogical", '-d', $c->conninfo($replica), '-S', 'near', '--create-slot' ]);
	$c->wait_for(sub { $c->sql(1, 'SELECT pg_log_standby_snapshot()'); !$create->pumpable }, 60, 'a slot on the replica');
}
$c->sql(1, 'INSERT INTO t VALUES (1)');
$c->sql_becomes($outside, 'SELECT sum(x) FROM t', 1, 'the standby gets what a quorum has');
$c->sql_becomes($replica, $changes, 1, 'so does the slot') if $decodes;

$c->signal_receivers('STOP', 1);
$c->sql(1, 'SET synchronous_commit = local; INSERT INTO t VALUES (2)');
$c->sql_becomes($replica, 'SELECT sum(x) FROM t', 3, 'the replica has more');
$c->sql_becomes($replica, q{SELECT wait_event_type FROM pg_stat_activity WHERE backend_type = 'walsender'}, 'Extension', 'its walsender waits');
like(($c->sql_try($replica, "SET statement_timeout = '1s'; $changes"))[2], qr/57014/, 'so does the slot') if $decodes;

$c->sql($c->diverge(1), 'INSERT INTO t VALUES (4)');
$c->sql_becomes($outside, 'SELECT sum(x) FROM t', 5, 'the standby follows the next primary, without the row that was taken back');

$c->kill_all($_) for $c->all, $replica;
truncate($c->node($replica)->{log}, 0);
$c->start($replica);
$c->becomes(sub { QuantaCluster::slurp($c->node($replica)->{log}) }, qr/cannot send more WAL.*fetch/s, 'a consumer that waits for a primary gets a warning');
QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_basebackup", '-d', $c->conninfo($replica), '-D', "$c->{dir}/last", qw(-N -c fast -X fetch));
ok(-s "$c->{dir}/last/backup_manifest", 'the last node that is left can be backed up');
done_testing();
