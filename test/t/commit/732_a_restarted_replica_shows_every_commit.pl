# A replica starts from a checkpoint that began while a commit waited for its quorum.  It shows that commit,
# including its subtransactions, and hides a transaction that is still open.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
$c->await_routers;
my ($open, $writer) = map { QuantaSession->new($c, 1) } 1 .. 2;
$c->sql(1, 'CREATE TABLE t (x text)');

# The second round has more subtransactions than the primary can list.
for my $subtransactions (1, 70)
{
	$c->sql(1, 'DELETE FROM t');
	$open->sql(q{BEGIN; INSERT INTO t VALUES ('open')}) if $subtransactions == 1;
	my @receivers = map { $c->sql($_, 'SELECT pid FROM pg_stat_wal_receiver') } 2, 3;
	$c->signal('STOP', @receivers);
	$writer->put(query('BEGIN;' . q{SAVEPOINT s; INSERT INTO t VALUES ('waited');} x $subtransactions . 'COMMIT'));
	$c->wait_for(sub { $c->sql(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'}) },
		30, 'the commit waits');
	$c->sql(1, 'CHECKPOINT');
	kill 'CONT', @receivers;
	like($writer->answer, qr/C:COMMIT Z:I$/, 'the commit is acknowledged');

	my $redo = $c->sql(1, 'SELECT redo_lsn FROM pg_control_checkpoint()');
	$c->wait_replayed(3, 1);
	$c->sql(3, 'CHECKPOINT');
	is($c->sql(3, 'SELECT redo_lsn FROM pg_control_checkpoint()'), $redo, 'the replica has that restartpoint');
	$c->stop(3);

	# After an incomplete list of transactions, a standby needs another one before it accepts sessions.
	$c->sql(1, 'CHECKPOINT') if $subtransactions > 1;
	$c->start(3);
	$c->wait_complete;
	$c->wait_replayed(3, 1);
	is($c->sql(3, 'SELECT x, count(*) FROM t GROUP BY x'), "waited|$subtransactions",
		"it shows the commit with $subtransactions subtransactions, and nothing else");
	$open->sql('ROLLBACK');
}
done_testing();
