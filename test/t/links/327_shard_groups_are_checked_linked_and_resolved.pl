# quantadb_add_shard(), quantadb_remove_shard(), quantadb_shards and the resolver, without Citus.  Tables and
# functions with Citus's names stand in for it and record their calls, and a placeholder is its version.
use strict;
use warnings;
use QuantaCluster;
use QuantaLinks qw(new_linked_cluster link_sql sql_address);
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time);

my $stand_in = <<'SQL';
SET allow_system_table_mods = on;
CREATE TABLE pg_catalog.pg_dist_node (nodeid int, groupid int, nodename text, nodeport int, noderole text DEFAULT 'primary',
	hasmetadata bool DEFAULT true);
CREATE TABLE pg_catalog.pg_dist_transaction ();
CREATE TABLE pg_catalog.pg_dist_local_group AS SELECT 0 AS groupid;
CREATE TABLE pg_catalog.pg_dist_authinfo (nodeid int, rolename name, authinfo text);
CREATE TABLE pg_catalog.pg_dist_placement (shardid bigint, groupid int);
CREATE TABLE pg_catalog.pg_dist_shard AS SELECT 1::bigint AS shardid, 1::oid AS logicalrelid;
CREATE TABLE pg_catalog.pg_dist_partition AS SELECT 1::oid AS logicalrelid, 's'::"char" AS repmodel;
CREATE TABLE public.calls (n serial, call text CONSTRAINT allowed CHECK (true), at timestamptz DEFAULT clock_timestamp());
CREATE FUNCTION pg_catalog.citus_set_coordinator_host(text, int) RETURNS void LANGUAGE sql AS $$
	INSERT INTO public.calls (call) VALUES ('set_coordinator');
	INSERT INTO pg_dist_node VALUES (1, 0, $1, $2) $$;
CREATE FUNCTION pg_catalog.citus_add_node(text, int) RETURNS int LANGUAGE sql AS $$
	INSERT INTO public.calls (call) VALUES ('add');
	INSERT INTO pg_dist_node SELECT max(nodeid) + 1, max(groupid) + 1, $1, $2 FROM pg_dist_node HAVING every(nodeport <> $2);
	SELECT nodeid FROM pg_dist_node WHERE nodeport = $2 $$;
CREATE FUNCTION pg_catalog.stop_metadata_sync_to_node(text, int) RETURNS void LANGUAGE sql AS $$
	INSERT INTO public.calls (call) VALUES ('stop_sync') $$;
CREATE FUNCTION pg_catalog.citus_remove_node(text, int) RETURNS void LANGUAGE sql AS $$
	INSERT INTO public.calls (call) VALUES ('remove');
	DELETE FROM pg_dist_node WHERE nodeport = $2 $$;
CREATE PROCEDURE pg_catalog.citus_cleanup_orphaned_resources() LANGUAGE sql AS $$
	INSERT INTO public.calls (call) VALUES ('cleanup') $$;
CREATE TABLE public.recoveries (epoch bigint, at timestamptz DEFAULT clock_timestamp());
CREATE FUNCTION pg_catalog.recover_prepared_transactions() RETURNS int LANGUAGE sql AS $$
	INSERT INTO public.recoveries SELECT epoch FROM public.quantadb_status() RETURNING 1 $$;
SQL

my $conf = "citus.version = '14.0.1'\nwal_level = logical\nmax_prepared_transactions = 10";
my ($c, $w1, $w2) = map { new_linked_cluster(n => $_, conf => $conf) } 3, 3, 1;
my %name_of = ($c => 'coordinator', $w1 => 'w1', $w2 => 'w2');
my %token = map { $_ => $_->sql(1, 'SELECT quantadb_link_token()') } $c, $w1, $w2;

sub run_script
{
	my ($group, $script, $options) = @_;
	my ($code, $out, $err) = QuantaCluster::psql($group->conninfo($group->await_primary) . ' ' . ($options // ''), $script);
	die "$script: $err" if $code != 0;
	return $out;
}

# The result, or the error.
sub call
{
	my ($sql) = @_;
	my ($code, $out, $err) = $c->sql_try($c->await_primary, $sql);
	return $code == 0 ? $out : $err;
}

sub add
{
	my ($group, $name, $port) = @_;
	$name = ($name // $name_of{$group}) =~ s/'/''/gr;
	return call("SELECT quantadb_add_shard('$name', '" . sql_address($group, 1) . "', '$token{$group}', " . ($port // 'NULL') . ')');
}

sub links_of { return run_script($_[0], q{SELECT string_agg(name || ':' || port, ' ' ORDER BY name) FROM quantadb_links}) }
sub calls { return run_script($c, q{WITH d AS (DELETE FROM calls RETURNING *) SELECT string_agg(call, ' ' ORDER BY n) FROM d}) }
sub metric { return ($c->http($c->await_primary, '/metrics'))[1] =~ /^quantadb_shard_$_[0] (\d+)$/m ? $1 : '' }

# Changes the settings of one member, and waits until the group's check says $verdict.
sub configure
{
	my ($group, $i, $lines, $verdict, $restart) = @_;
	local $group->{conf} = "$conf\n$lines";
	$group->write_settings($i);
	if ($restart) { $group->stop($i); $group->start($i) }
	else { $group->sql($i, 'SELECT pg_reload_conf()') }
	$group->wait_for(sub { $group->sql($group->primary, q{SELECT quantadb_check_shard('14.0.1')}) =~ $verdict }, 60, "the check says $verdict");
	return;
}

like(add($w1), qr/55000.*CREATE EXTENSION citus/s, 'a database without Citus is refused');
is(call('SELECT count(*) FROM quantadb_shards'), 0, 'and has no groups');
run_script($_, $stand_in) for $c, $w1, $w2;
$_->sql_becomes(1, 'SELECT quantadb_check_shard() IS NULL', 't', "$name_of{$_} is fit") for $c, $w1, $w2;

like(call(q{SELECT quantadb_add_shard('w1', NULL, 'x')}), qr/22004/, 'a null argument');
like(call(q{SELECT quantadb_add_shard('w1', '127.0.0.1:1', 'x')}), qr/invalid link token/, 'a malformed token');
like(add($w1, 'coordinator'), qr/is reserved/, 'the name of the coordinator group');
like(add($c, 'w1'), qr/leads to the coordinator group/, 'the coordinator group itself');
like(call("BEGIN; SELECT quantadb_add_shard('w1', '" . sql_address($w1, 1) . "', '$token{$w1}')"), qr/25001/, 'a transaction block');

for my $group ($c, $w1)
{
	my $closes = q{SELECT count(*) FROM quantadb_journal WHERE event = 'membership_close'};
	my $before = $group->sql(1, $closes);
	$group->sql(1, q{SELECT quantadb_set('durability', 'async')});
	$group->wait_for(sub { $group->sql(1, $closes) > $before }, 60, 'the change is complete');
	like(add($w1), qr/cannot add group "w1".*'durability'/s, "asynchronous durability in $name_of{$group}");
	$group->sql(1, q{SELECT quantadb_set('durability', 'quorum')});
	$group->wait_for(sub { $group->sql(1, 'SELECT quantadb_check_shard() IS NULL') eq 't' }, 60, 'the group is fit again');
}
configure($w1, 3, "citus.version = '13.2.0'", qr/13/);
like(add($w1), qr/node "n3" has Citus 13.2.0 instead of 14.0.1/, 'a standby with another version');
configure($w1, 3, "citus.node_conninfo = 'sslmode=require'", qr/ssl/);
like(add($w1), qr/node "n3" has ssl = off/, 'a standby on which Citus could not connect');
configure($w1, 3, '', qr/^$/);
configure($w2, 1, 'wal_level = replica', qr/wal_level/, 'restart');
like(add($w2), qr/node "n1" cannot move shards; set wal_level = logical/, 'too low a wal_level');
configure($w2, 1, '', qr/^$/, 'restart');
run_script($w2, 'ALTER DATABASE postgres SET synchronous_commit = local');
like(add($w2), qr/\A[^\n]*ERROR.*reset synchronous_commit with ALTER DATABASE/s, 'a database that does not wait for a quorum');
run_script($w2, 'ALTER DATABASE postgres RESET synchronous_commit');
run_script($w2, q{INSERT INTO pg_dist_node VALUES (1, 0, 'elsewhere', 5432)});
like(add($w2), qr/belongs to another Citus cluster/, 'a node of another Citus cluster');
run_script($w2, 'DELETE FROM pg_dist_node');
is(links_of($c) . links_of($w1) . links_of($w2) . calls(), '', 'the refusals left no link, and did not call Citus');

run_script($c, q{ALTER TABLE calls ADD CONSTRAINT fails CHECK (call <> 'add')});
like(add($w1), qr/"fails"/, 'an error of Citus ends the call');
run_script($c, 'ALTER TABLE calls DROP CONSTRAINT fails');
is(add($w1), 2, 'the repeated call succeeds');
is(calls(), 'set_coordinator add', 'Citus is told of the coordinator and of the worker');
run_script($w1, 'UPDATE pg_dist_local_group SET groupid = 1');
like(add($w1, 'again'), qr/leads to group "w1"/, 'a group cannot have two names');
like(add($w2, 'w1'), qr/leads to a different cluster/, 'nor a name two groups');
unlike(add($w2, 'w1'), qr/CONTEXT.*qdblink/s, 'the error does not repeat the token');

run_script($c, 'UPDATE pg_dist_node SET nodeport = -nodeport');	# hides that the link is in use
run_script($c, q{SELECT quantadb_drop_link('w1')});
run_script($c, 'UPDATE pg_dist_node SET nodeport = -nodeport');
like(add($w1), qr/with port => 9501/, 'a dropped link needs its former port');
like(add($w2, 'w1', 9501), qr/port 9501 belongs to group 1/, 'which no other cluster gets');
is(add($w1, 'w1', 9501), 2, 'and is restored with it');

$name_of{$w2} = q{w'2};
is(add($w2), 3, 'a second group, with a quote in its name');
run_script($w2, 'UPDATE pg_dist_local_group SET groupid = 2');
my $all = q{coordinator:9502 w'2:9503 w1:9501};
is(links_of($_), $all, "$name_of{$_} has a link to every group, on the same ports") for $c, $w1, $w2;
is((link_sql($w2, 1, 9501, 'SELECT inet_server_port()'))[1], $w1->node(1)->{sql}, 'one worker reaches the other');

my $view = 'SELECT name, group_id, port, primary_node, can_lose, shards, in_doubt, why_not FROM quantadb_shards ORDER BY 2';
my $fit = "coordinator|0|9502|n1|1|0|0|\nw1|1|9501|n1|1|0|0|\nw'2|2|9503|n1|0|0|0|";
run_script($c, 'CREATE ROLE watcher IN ROLE pg_monitor');
$c->becomes(sub { call("SET ROLE watcher; $view") }, $fit, 'pg_monitor sees all groups');
like(call(q{SET ROLE watcher; SELECT quantadb_remove_shard('w1')}), qr/42501/, 'but cannot change them');
run_script($w1, q{SELECT quantadb_drop_link('w''2')});
$c->becomes(sub { call($view) }, qr/^w1.*no link to group "w'2"/m, 'the view names a missing link');
$c->becomes(sub { metric('unfit_groups') }, 1, 'and a metric counts the group');
is(add($w2) . ' ' . links_of($w1), "3 $all", 'repeating the call restores the link');

run_script($w1, q{BEGIN; PREPARE TRANSACTION 'citus_0_1_1_0'; BEGIN; PREPARE TRANSACTION 'not of citus'});
$c->becomes(sub { call($view) }, qr/^w1\|.*\|1\|$/m, 'the view counts a transaction in doubt');
$c->becomes(sub { metric('in_doubt_transactions') . ' of ' . metric('groups') }, '1 of 3', 'and so does /metrics');
like(call(q{SELECT quantadb_remove_shard('w''2')}), qr/while group "w1" has transactions in doubt/, 'no group is removed meanwhile');
run_script($w1, q{ROLLBACK PREPARED 'citus_0_1_1_0'; ROLLBACK PREPARED 'not of citus'});

# A worker group calls Citus only after an event, so the next call in w2 is due to the switchover.
run_script($w2, q{INSERT INTO pg_dist_node VALUES (2, 1, 'localhost', 9501);
	CREATE OR REPLACE FUNCTION pg_catalog.recover_prepared_transactions() RETURNS int LANGUAGE sql AS $$
		INSERT INTO public.recoveries SELECT epoch FROM public.quantadb_links WHERE name = 'w1' RETURNING 0 $$});
like(($w2->sql_try(1, q{SELECT quantadb_remove_shard('w1')}))[2], qr/cannot run in a worker group/, 'a worker changes no groups');
for my $case ([ $w1, $w2, 'a linked group has a new primary' ], [ $c, $c, 'the coordinator has a new primary' ])
{
	my ($switched, $resolving, $event) = @$case;
	my $epoch = $switched->promote(2);
	my $opened = time;
	my $first = "SELECT extract(epoch FROM min(at)) FROM recoveries WHERE epoch = $epoch";
	$resolving->becomes(sub { run_script($resolving, $first) }, qr/\d/, "Citus's recovery runs when $event");
	timing_ok(run_script($resolving, $first) - $opened, '<', 2, 'seconds until then');
}
$c->becomes(sub { metric('resolved_total') }, qr/^[1-9]/, 'what Citus resolved is counted');

calls();
like(call(q{SELECT quantadb_remove_shard('w3')}), qr/does not exist/, 'an unknown group is not removed');
like(call(q{SELECT quantadb_remove_shard('coordinator')}), qr/does not exist/, 'nor the coordinator');
run_script($c, 'INSERT INTO pg_dist_placement VALUES (1, 1)');
like(call(q{SELECT quantadb_remove_shard('w1')}), qr/still has shards.*citus_drain_node\('localhost', 9501\)/s, 'nor a group with shards');
run_script($c, 'DELETE FROM pg_dist_placement; CREATE DATABASE other');
run_script($c, "CREATE EXTENSION quantadb; $stand_in INSERT INTO pg_dist_node VALUES (2, 1, 'localhost', 9501)", 'dbname=other');
is(call(q{SELECT quantadb_remove_shard('w1')}) . calls(), 'cleanup stop_sync remove', 'a drained group is removed from Citus');
is(links_of($c), $all, 'its links stay while another database needs them');
run_script($c, 'DELETE FROM pg_dist_node', 'dbname=other');
is(call(q{SELECT quantadb_remove_shard('w1')}), '', 'a later call');
is(join(', ', map { links_of($_) } $c, $w2, $w1), q{coordinator:9502 w'2:9503, coordinator:9502 w'2:9503, }, 'drops them everywhere');

$w2->kill_all(1);
like(call($view), qr/^w'2\|.*\|\|could not connect/m, 'the view names a group that is down');
is(call(q{SELECT quantadb_remove_shard('w''2')}) . calls() . ' ' . links_of($c), 'remove coordinator:9502', 'which can be removed');

done_testing();
