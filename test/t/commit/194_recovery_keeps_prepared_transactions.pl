# Recovery starts at a checkpoint that is older than a state file in pg_twophase: after a clone, a rewind,
# and a crash during a restartpoint or checkpoint (postgres.md 86 and 87).  The node must start, and must
# have every acknowledged prepared transaction when it becomes the primary.
use strict;
use warnings;
use File::Copy qw(copy);
use QuantaClient;
use QuantaCluster;
use Test::More;

my $conf = "max_prepared_transactions = 5\nautovacuum = off\n";

# PostgreSQL handles the first transaction ID after a checkpoint correctly, so that ID is skipped.
sub prepare
{
	my ($cluster, $i, $gid) = @_;
	return $cluster->sql($i, "SELECT pg_current_xact_id(); BEGIN; INSERT INTO t VALUES ('$gid'); PREPARE TRANSACTION '$gid'");
}

sub checkpoint
{
	my ($cluster, $primary, @replicas) = @_;
	$cluster->sql($primary, 'CHECKPOINT');
	$cluster->wait_replayed($_, $primary) for @replicas;
	$cluster->sql($_, 'CHECKPOINT') for @replicas;
	return;
}

# Leaves node $i as a crash does after a checkpoint has written the state files, and before it updates pg_control.
sub crash_in_checkpoint
{
	my ($cluster, $i) = @_;
	my ($control, $saved) = ($cluster->node($i)->{data} . '/global/pg_control', "$cluster->{dir}/pg_control");
	copy($control, $saved) or die "$saved: $!";
	$cluster->sql($i, 'CHECKPOINT');
	$cluster->kill_all($i);
	copy($saved, $control) or die "$control: $!";
	return;
}

# Node $i, as the primary, has exactly these prepared transactions and can commit them.
sub commits_as_primary
{
	my ($cluster, $i, $case, @gids) = @_;
	is($cluster->sql($i, "SELECT string_agg(gid, ' ' ORDER BY gid) FROM pg_prepared_xacts"), "@gids", "$case: still prepared");
	is(($cluster->sql_try($i, "COMMIT PREPARED '$_'"))[2], '', "$case: '$_' commits") for @gids;
	for my $node ($cluster->all)
	{
		$cluster->wait_replayed($node, $i) if $node != $i;
		is($cluster->sql($node, "SELECT string_agg(x, ' ' ORDER BY x) FROM t"), "@gids", "$case: n$node has the rows");
	}
	$cluster->sql($i, 'DELETE FROM t');
	return;
}

my $c = QuantaCluster->new(n => 3, conf => $conf,
	env => sub { $_[1]{name} eq 'n3' ? $_[0]->killer_env('rename', 'clone.state', stop => 1) : () });
my $future = qr/removing future two-phase state file/;

sub promote
{
	my ($i) = @_;
	$c->wait_complete(120);
	$c->sql($i, 'SELECT quantadb_promote()');
	$c->wait_complete;
	return;
}

# ---- a clone that is interrupted keeps its checkpoint, and copies the state files of a later one ----
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
$c->sql(1, 'CREATE TABLE t (x text); CREATE TABLE ballast AS SELECT repeat(md5(g::text), 30) FROM generate_series(1, 20000) g');
prepare($c, 1, 'before');
checkpoint($c, 1, 2);
$c->create_first(3);
$c->sql(3, 'CREATE EXTENSION quantadb');
$c->arm_killer;
my ($code, undef, $error) = $c->ask_join(3, 1);
die "quantadb_join on n3: $error" if $code != 0;
$c->wait_for(sub { !-e "$c->{dir}/armed" }, 60, 'the clone has saved its progress');
QuantaCluster::append_file($c->node(3)->{data} . '/quantadb/stage/new/pg_twophase/earlier_attempt', '');
prepare($c, 1, 'during');
checkpoint($c, 1, 2);
for my $i (1, 2)
{
	$c->signal_children('TERM', $i, 'quantadb source');
	$c->sql($i, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'quantadb streamer'");
}
$c->signal_children('CONT', 3, 'quantadb resync');
promote(3);
like($c->log_of(3), qr/Resuming the clone at.*$future/s, 'clone: recovery has found a newer state file');
ok(!-e $c->node(3)->{data} . '/pg_twophase/earlier_attempt', 'clone: no state file of an earlier attempt remains');
commits_as_primary($c, 3, 'clone', qw(before during));

# ---- a rewind copies the state files of the new primary ----
prepare($c, 3, 'before');
checkpoint($c, 3, 1, 2);
my $primary = $c->diverge(3, "INSERT INTO t VALUES ('lost')");
prepare($c, $primary, 'after');
checkpoint($c, $primary);
my $offset = length $c->log_of(3);
$c->start(3);
promote(3);
like(substr($c->log_of(3), $offset), qr/Rewind is staged.*$future/s, 'rewind: recovery has found a newer state file');
commits_as_primary($c, 3, 'rewind', qw(after before));

# ---- a replica crashes in a restartpoint; the transaction began before the previous one ----
my $session = QuantaClient::connect_to(@{ $c->node(3) }{qw(host sql)}) or die 'could not connect to n3';
is(QuantaClient::query($session, "BEGIN; INSERT INTO t VALUES ('long')"), '', 'restartpoint: a transaction is open');
checkpoint($c, 3, 1);
is(QuantaClient::query($session, "PREPARE TRANSACTION 'long'"), '', 'restartpoint: it is prepared');
checkpoint($c, 3);
$c->wait_replayed(1, 3);
crash_in_checkpoint($c, 1);
$offset = length $c->log_of(1);
$c->start(1);
promote(1);
like(substr($c->log_of(1), $offset), qr/WARNING: +could not recover two-phase state file/, 'restartpoint: recovery has found it twice');
commits_as_primary($c, 1, 'restartpoint', 'long');

# ---- a server that is not a member crashes in a checkpoint ----
my $single = QuantaCluster->new(n => 1, conf => $conf);
$single->create_first(1);
$single->sql(1, 'CREATE TABLE t (x text); CHECKPOINT');
prepare($single, 1, 'single');
crash_in_checkpoint($single, 1);
$single->start(1);
like($single->log_of(1), $future, 'checkpoint: recovery has found a newer state file');
commits_as_primary($single, 1, 'checkpoint', 'single');
done_testing();
