# If no member has a valid copy of some WAL, the cluster still recovers without an operator.
use strict;
use warnings;
use QuantaWalDamage;
use Test::More;

my $c = QuantaWalDamage->new_cluster(n => 3, spare => 1, conf => "wal_keep_size = 16MB\nquantadb.stall_timeout = 0\n", env => sub {
	('LD_PRELOAD=' . $_[0]->preload_library('unreadable_inode'), "QDB_UNREADABLE=$_[0]{dir}/unreadable") });

sub damage_unsent
{
	my $streamer = $c->stop_streamer(1);
	$c->sql(1, "SELECT pg_logical_emit_message(false, 'test', repeat('unsent', 10))");
	$c->flip(1, $c->sql(1, 'SELECT pg_walfile_name(pg_switch_wal())'), 'unsent');
	return kill 'CONT', $streamer;
}

# ---- acknowledged WAL that only a lagging member needs ----
$c->stop(3);
my ($segment, undef, $third) = map { $c->write_segment(1, $_) } qw(flipped second third);
$c->wait_replayed(2, 1);
$c->flip($_, $segment, 'flipped') for 1, 2;
$c->start(3);
$c->sql_becomes(1, "SELECT node FROM quantadb_journal WHERE event = 'clone_done'", 'n3', 'the lagging member is cloned');
$c->wait_complete;
is($c->marks(3), 'flipped second third', 'and has all rows');
$c->becomes(sub { $c->sql($_, 'CHECKPOINT') for $c->all; $c->sql(1, 'SELECT bool_and(eligible) FROM quantadb_nodes') },
	't', 'damage that nobody needs any more is no obstacle');

# ---- the scrub passes that damage, and tries it again in its next pass ----
$c->flip(2, $third, 'third');
$c->sql(2, $_) for "ALTER SYSTEM SET quantadb.scrub_rate = '500MB'", 'SELECT pg_reload_conf()';
$c->becomes(sub { $c->digest(2, $third) }, $c->digest(1, $third), 'the scrub goes on behind damage without a copy');
$c->flip(1, $segment, 'glipped');
$c->becomes(sub { $c->digest(2, $segment) }, $c->digest(1, $segment), 'and repairs it once there is a copy');
$c->sql(2, $_) for 'ALTER SYSTEM SET quantadb.scrub_rate = 0', 'SELECT pg_reload_conf()';

# ---- unsent WAL, if a failover would lose commits or is paused: the others are cloned ----
for (['durability', 'async', 'quorum'], ['auto_failover', 'off', 'on'])
{
	my ($name, $value, $default) = @$_;
	$c->sql(1, "SELECT quantadb_set('$name', '$value')");
	$c->wait_complete;
	damage_unsent();
	$c->sql(1, "SET synchronous_commit = local; CREATE TABLE $name ()");
	$c->sql_becomes($_, "SELECT to_regclass('$name')", $name, "$name = $value: the next commit reaches n$_") for 2, 3;
	# Both have just restarted, so Raft may have no leader yet.
	$c->wait_complete;
	$c->sql(1, "SELECT quantadb_set('$name', '$default')");
	$c->wait_complete;
}

# ---- unsent WAL, while a member that cannot vote is down: the primary steps down ----
$c->join_copy(4, 1);
$c->stop(4);
$c->wait_complete;
damage_unsent();
$c->wait_logged(1, qr/WAL was damaged before any other member had received it/);
$c->wait_for(sub { $c->log_of(1) =~ /received it.*entering standby mode/s }, 60, 'n1 restarts');
$c->wait_complete(180);
my $primary = $c->await_primary;
$c->sql($primary, "INSERT INTO t VALUES ('later')");
$c->wait_replayed($_, $primary) for $c->all_but($primary);
is($c->marks($_), 'flipped second third later', "commits resume, and reach n$_") for $c->all;

# ---- unsent WAL before a checkpoint: the restarted primary lets the others win ----
{
	my ($first, $second) = $c->all_but($primary);
	$c->sql($primary, "SELECT quantadb_set('open_timeout', '10min')");
	$c->wait_complete;
	$c->kill_all($_) for $first, $second;
	$c->sql($primary, "SELECT pg_logical_emit_message(false, 'test', repeat('unsent', 10))");
	$c->flip($primary, $c->sql($primary, 'SELECT pg_walfile_name(pg_switch_wal())'), 'unsent');
	$c->sql($primary, 'CHECKPOINT');
	$c->kill_all($primary);
	$c->start($_) for $first, $primary;
	$c->wait_logged($primary, qr/the other voters go first/);
	$c->start($second);
	isnt($c->await_primary, $primary, 'a primary that cannot send its WAL is not elected again');
	$c->wait_complete(180);
	is($c->marks($primary), 'flipped second third later', 'and returns with all rows');
	$primary = $c->await_primary;
}

# ---- a standby that cannot read a file, and so cannot find the end of its WAL ----
my ($standby) = $c->all_but($primary);
$c->stop($standby);
link $c->node($standby)->{data} . '/quantadb/floor', "$c->{dir}/unreadable" or die "link: $!";
$c->sql($primary, 'CREATE TABLE newer ()');
$c->start($standby);
$c->sql_becomes($standby, "SELECT to_regclass('newer')", 'newer', 'a standby with a lasting read error streams again');

done_testing();
