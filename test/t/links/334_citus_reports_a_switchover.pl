# With the real Citus, what a worker's switchover interrupts fails promptly, with an error that clients retry.
use strict;
use warnings;
use QuantaNet;
use QuantaCitus qw(require_citus new_groups add_shard on_primary);
use QuantaSession qw(message query);
use Test::More;

require_citus();
my $net = QuantaNet->new(6);
my ($c, $w) = new_groups($net, qw(coordinator w1));
add_shard($c, $w);

# Only recent minor versions of PostgreSQL have this setting.
if (on_primary($w, q{SELECT count(*) FROM pg_settings WHERE name = 'output_plugin_libraries'}))
{
	$w->sql($_, 'ALTER SYSTEM SET output_plugin_libraries = pgoutput, citus'), $w->sql($_, 'SELECT pg_reload_conf()') for $w->all;
}
on_primary($c, $_) for 'CREATE TABLE t (k int, n int)', 'CREATE TABLE u (k int, n int)',
  q{SELECT create_distributed_table('t', 'k', shard_count => 2), create_distributed_table('u', 'k', colocate_with => 't')},
  'INSERT INTO t VALUES (1, 1), (2, 2); INSERT INTO u TABLE t',
  q{CREATE FUNCTION stall(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql COST 0.001 AS
	'BEGIN IF current_setting(''quantadb.node_name'') = ''n1'' THEN PERFORM pg_sleep(600); END IF; RETURN true; END'},
  map { ("CREATE TABLE $_ (k int PRIMARY KEY)", "SELECT create_distributed_table('$_', 'k', shard_count => 1, colocate_with => 'none')") } qw(a b whole);
$c->await_routers;
$w->await_primary == 1 or die 'n1 is not the primary of the worker';

sub session { return QuantaSession->new($c, 1) }
sub await_count
{
	my ($group, $sql, $count, $name) = @_;
	return $group->becomes(sub { on_primary($group, "SELECT count(*) FROM $sql") }, $count, $name);
}
sub splitting { return query("SELECT isolate_tenant_to_new_shard('$_[0]', 5, shard_transfer_mode => 'force_logical')") }

# The lock of a writer stops a split before it asks the source for its final position.
sub stop_split
{
	my ($table) = @_;
	my $writer = session();
	$writer->sql("BEGIN; SELECT lock_shard_metadata(5, array_agg(shardid)) FROM pg_dist_shard WHERE logicalrelid = '$table'::regclass");
	my $split = session()->put(splitting($table));
	await_count($c, q{pg_stat_activity WHERE wait_event = 'advisory'}, 1, "the split of $table waits for a writer");
	return ($writer, $split);
}

like(session()->put(splitting('whole'))->answer, qr/C:SELECT 1 Z:I$/, 'a split completes');

my ($writer, $split) = stop_split('a');
my $copy = session();
$copy->put(query('COPY t FROM STDIN'))->answer('G');
$copy->put(message('d', "3\t3\n" x 200000));
my $select = session()->put(query('SELECT count(*) FROM t WHERE k = 2 AND stall(n) AND n NOT IN (SELECT n + 5 FROM u)'));
await_count($w, q{pg_stat_activity WHERE state = 'active' AND (query ~ '^COPY public.t_' OR wait_event = 'PgSleep')}, 2, 'statements run on the worker');
$w->promote(2);
like($copy->put(message('c', ''))->answer, qr/E:40001 Z:I$/, 'COPY');
like($select->answer, qr/E:40001 Z:I$/, 'a query that reads an intermediate result');
$writer->sql('INSERT INTO a VALUES (5); COMMIT');
like($split->answer, qr/E:40001 Z:I$/, 'a split that has yet to ask for the position');
is(on_primary($c, 'INSERT INTO a VALUES (6); SELECT count(*) FROM a'), 2, 'its shard accepts writes');
like(session()->ask(q{SELECT count(*) FROM t, read_intermediate_result('gone', 'binary') r (n int)}), qr/E:40001 Z:I$/,
	'an intermediate result that the worker lacks');

# A subscription that cannot run stands for one whose source has a new primary.
on_primary($c, 'CALL citus_cleanup_orphaned_resources()');
($writer, $split) = stop_split('b');
my $subscription = on_primary($w, 'SELECT subname FROM pg_subscription ORDER BY oid DESC LIMIT 1');
on_primary($w, "ALTER SUBSCRIPTION $subscription DISABLE");
$writer->sql('INSERT INTO b VALUES (5); COMMIT');
like($split->answer, qr/E:40001 Z:I$/, 'a split that waits for its target');
is(on_primary($c, 'INSERT INTO b VALUES (6); SELECT count(*) FROM b'), 2, 'its shard accepts writes');

unlike(QuantaCluster::slurp($w->node(1)->{log}), qr/has been revoked/, 'the former primary has not taken a valid token for a revoked one');

done_testing();
