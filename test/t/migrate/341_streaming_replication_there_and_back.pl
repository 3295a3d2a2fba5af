# A primary with a synchronous and an asynchronous standby becomes a cluster, and then ordinary
# servers again.  It is under load throughout, and is killed after each step.
use strict;
use warnings;
use QuantaCluster;
use QuantaFiles;
use QuantaMigration qw(await_writes crash_keeps_commits plain_servers run_step slots_of steps_of);
use Test::More;

my $c = plain_servers(3, 'n2');
$c->sql(1, q{SELECT pg_create_physical_replication_slot('backup', true)});
$c->start_writers(2, 'w');
await_writes($c);

my $peer = '127.0.0.1:' . $c->node(1)->{http};
is($c->sql(1, q{SELECT step, standby, slot, statement FROM quantadb_adopt('test', dry_run => true)}),
	"1|n3|s3|SELECT quantadb_join('$peer', 'TOKEN');\n2|n2|s2|SELECT quantadb_join('$peer', 'TOKEN');",
	'the dry run lists the standbys, the synchronous one last');
is($c->state_now(1) . $c->sql(1, 'SHOW synchronous_standby_names'), 'inertn2', 'and changes nothing');

my $processes = q{SELECT pid FROM pg_stat_activity WHERE backend_type IN ('checkpointer', 'walsender') ORDER BY 1};
my $before = $c->sql(1, $processes);
my @joins = steps_of($c, 1, q{SELECT standby, statement FROM quantadb_adopt('test')});
await_writes($c);
is($c->sql(1, $processes), $before, 'adoption restarts nothing');
$c->be_patient(1);
crash_keeps_commits($c, 1, 'adopted');
is($c->sql(1, 'SHOW quantadb.awaited_standbys'), '"n2"', 'the wait survives a restart');

my $wait_file = $c->node(1)->{data} . '/quantadb/standby_wait';
my $wait = contents($wait_file);
like($wait, qr/\Aformat=1\nvoters=1\ndissolving=0\n"n2"\0.*"\z/s, 'its file has the format that 0.5.0 reads');
$c->kill_all(1);
overwrite($wait_file, $wait =~ s/n2/n3/r);
ok(!$c->starts(1), 'a wrong bit in that file is not believed');
overwrite($wait_file, $wait =~ s/\0.*//sr);
$c->start(1);
await_writes($c);
is($c->sql(1, 'SHOW quantadb.awaited_standbys'), '"n2"', 'the file of 0.4.0 is read');

$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'}, 2, 'the standbys follow the restarted primary');
like(run_step($c, $joins[0], 'replica'), qr/NOTICE: .*the primary drops replication slot "s3"/, 'a join says what becomes of its slot');
$c->becomes(sub { slots_of($c, 1) }, 'backup:false s2:true', 'only that slot is dropped');
crash_keeps_commits($c, 1, 'one standby has joined');

$c->sql_becomes(1, q{SELECT state FROM pg_stat_replication WHERE usename = 'replicator'}, 'streaming', 'the other one still streams');
run_step($c, $joins[1], 'replica');
$c->wait_complete;
$c->becomes(sub { slots_of($c, $_) }, 'backup:false', "n$_ has no slot of a standby") for $c->all;
is($c->sql(1, 'SHOW quantadb.awaited_standbys'), '', 'the quorum has replaced the wait');
is($c->sql(1, q{SELECT count(*) FROM quantadb_journal WHERE event ~ 'clone|rewind'}), 0, 'no data was copied');
crash_keeps_commits($c, 1, 'complete');
$c->wait_complete;

my $p = $c->await_primary;
my $dissolve = q{SELECT node, statement FROM quantadb_dissolve('user=replicator'};
my @planned = steps_of($c, $p, "$dissolve, dry_run => true)");
my ($first, $second) = map { $_->[0] } @planned;
like(($c->sql_try($first, $planned[0][1]))[2], qr/the primary is not dissolving it/, 'after a dry run, no standby can leave');
my @steps = steps_of($c, $p, "$dissolve)");
is_deeply(\@steps, \@planned, 'the dry run has shown the steps');
crash_keeps_commits($c, $p, 'dissolving');
$c->wait_complete;

# The primary may be another node now.
$p = $c->await_primary;
@steps = steps_of($c, $p, "$dissolve)");
($first, $second) = map { $_->[0] } @steps;
run_step($c, $steps[0], 'inert');
crash_keeps_commits($c, $p, 'one standby has left');

# With two voters, either can win the election.
if ($c->await_primary != $p)
{
	$c->wait_for(sub { $c->state($p) eq 'replica' }, 60, "n$p streams");
	$c->promote($p);
}
$c->wait_for(sub { $c->state($second) eq 'replica' }, 60, "n$second streams");
run_step($c, $steps[1], 'inert');
crash_keeps_commits($c, $p, 'both standbys have left');
run_step($c, $steps[2], 'inert');
is($c->sql($p, 'SHOW synchronous_standby_names'), qq{ANY 1 ("n$first", "n$second")}, 'PostgreSQL takes over the wait');
crash_keeps_commits($c, $p, 'dissolved');

$c->becomes(sub { slots_of($c, $p) }, join(' ', 'backup:false', map { "n$_:true" } $c->all_but($p)), 'each standby streams through its slot');
is(slots_of($c, $_), '', "n$_ has no copies of slots") for $first, $second;
$c->stop($first);
$c->start($first);
$c->stop_writers;
for my $i ($c->all)
{
	$c->wait_replayed($i, $p) if $i != $p;
	is(scalar($c->missing_numbers($i, 'w')), 0, "n$i has every acknowledged row");
}

done_testing();
