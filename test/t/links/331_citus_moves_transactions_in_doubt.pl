# What test 330 shows with a stand-in, with the real Citus: a moved or split shard includes a transaction that was
# prepared on its source and whose coordinator holds no lock any more.
use strict;
use warnings;
use QuantaNet;
use QuantaCitus qw(require_citus new_groups add_shard on_primary start_process stop_processes);
use Test::More;

require_citus();
my $net = QuantaNet->new(6);
my ($c, $w) = new_groups($net, qw(coordinator w1));
add_shard($c, $w);
on_primary($c, $_) for 'CREATE TABLE t (i int PRIMARY KEY)', q{SELECT create_distributed_table('t', 'i', shard_count => 1)};
my ($shard, $own_port) = split(/\|/, on_primary($c, 'SELECT shardid, nodeport FROM pg_dist_shard, pg_dist_node WHERE groupid = 0'));
on_primary($c, "SELECT citus_set_node_property('localhost', $own_port, 'shouldhaveshards', true)");
$c->{port} = $own_port;

my $row = 0;
for my $case ([ force_logical => $w, $c, 'pg_current_wal_lsn' ], [ block_writes => $c, $w, 'worker_copy_table_to_node' ],
	[ block_writes => $w, $w, 'worker_split_copy' ])
{
	my ($mode, $from, $to, $statement) = @$case;
	my $sessions = 'SELECT count(*) FROM pg_stat_activity WHERE';

	# This lock stops the move where it begins to block writes.
	my $holder = start_process(sub { $c->sql_try($c->await_primary, "SELECT lock_shard_metadata(5, '{$shard}'), pg_sleep(600)", timeout => 600) });
	$c->becomes(sub { on_primary($c, "$sessions wait_event = 'PgSleep'") }, 1, "$mode: a transaction holds the shard's lock");
	my $transfer = $from == $to ? "isolate_tenant_to_new_shard('t', 1, shard_transfer_mode => '$mode')"
	  : "citus_move_shard_placement($shard, 'localhost', $from->{port}, 'localhost', $to->{port}, '$mode')";
	my $mover = start_process(sub { on_primary($c, "SELECT $transfer") });
	$c->becomes(sub { on_primary($c, "$sessions wait_event = 'advisory'") }, 1, 'the move waits for it');
	$row++;
	on_primary($from, "BEGIN; SET LOCAL citus.enable_manual_changes_to_shards = on; INSERT INTO t_$shard VALUES ($row); PREPARE TRANSACTION 'p'");
	on_primary($c, q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'});
	$c->becomes(sub { on_primary($from, "$sessions query LIKE '%$statement(%' AND wait_event_type = 'Extension' AND state = 'active'") },
		1, 'and then for the prepared transaction');
	on_primary($from, q{COMMIT PREPARED 'p'});
	stop_processes($holder, $mover);
	is(on_primary($c, 'SELECT count(*) FROM t'), $row, 'the new shard has its row');
	is(on_primary($c, 'SELECT DISTINCT nodeport FROM pg_dist_shard_placement'), $to->{port}, 'and is in the target group');
}

done_testing();
