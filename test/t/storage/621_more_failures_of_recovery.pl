# Further causes of a failed recovery, on each kind of member.  Only damage leads to a clone.
use strict;
use warnings;
use QuantaCluster;
use QuantaBoot;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\nmax_prepared_transactions = 2\n");
$c->create_first(1);
$c->init(1);
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 5000) AS id');
$c->stop(1);
my $data = $c->node(1)->{data};
rename "$data/pg_twophase", "$data/away" or die $!;
ok(!$c->starts(1), 'the only member fails as PostgreSQL does');
rename "$data/away", "$data/pg_twophase" or die $!;
$c->start(1);
$c->await_primary;
$c->join_fresh(2, 1);
$c->join_witness(3, 1);
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 1, 'it starts once the cause is gone');

$data = $c->node(2)->{data};
$c->stop(2);
chmod 0, "$data/pg_twophase" or die $!;
ok(!$c->starts(2), 'a wrong permission ends the server');
rmdir "$data/$_" or die $! for qw(pg_twophase pg_tblspc pg_snapshots);
$c->start(2);
is_cloned($c, 2, qr/directory/, 'missing directories');

$c->sql(1, q{BEGIN; INSERT INTO t VALUES (0); PREPARE TRANSACTION 'p'});
checkpoint_all($c, 2);
$c->stop(2);
truncate((glob "$data/pg_twophase/*")[0], 100) or die $!;
$c->start(2);
is_cloned($c, 2, qr/pg_twophase/, 'a short two-phase file');
$c->sql(1, q{COMMIT PREPARED 'p'});

checkpoint_all($c, 2);
$c->stop(2);
flip_control_record($c, 2, q{checkpoint's REDO});
$c->start(2);
$c->sql(1, 'INSERT INTO t VALUES (0)');
$c->sql_becomes(2, 'SELECT count(*) FROM t', 5002, 'a node returns after damage at its redo point');
settle($c, 2);

$c->stop(2);
QuantaCluster::append_file("$data/quantadb/redo_failed", '');
$c->start(2);
is_cloned($c, 2, qr/could not be applied/, 'a failure of redo that a restart has hidden');
ok(!-e "$data/quantadb/redo_failed", 'the clone ends the suspicion');

$c->stop(3);
unlink glob($c->wal_folder(3) . '/' . '?' x 24) or die $!;
$c->start(3);
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_journal WHERE event = 'clone_due' AND node = 'n3'}, 1,
	'a witness without WAL is cloned');
$c->becomes(sub { $c->witness_state(3) }, qr/replica|witness/, 'and streams');
settle($c, 2);

$c->sql(1, 'INSERT INTO t VALUES (0)');
$c->kill_all(1);
unlink glob($c->wal_folder(1) . '/' . '?' x 24) or die $!;
$c->start(1);
is_cloned($c, 1, qr/checkpoint/, 'the loss of all WAL of a primary');
is($c->sql(1, 'SELECT count(*) FROM t'), 5003, 'no commit is lost');

my $p = $c->await_primary;
$c->sql($p, 'INSERT INTO t VALUES (0)');
my $segment = $c->wal_folder($p) . '/' . $c->sql($p, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
$c->kill_all($p);
link $segment, "$c->{dir}/unreadable" or die $!;
push @{$c->node($p)->{env}}, 'LD_PRELOAD=' . $c->preload_library('unreadable_inode'), "QDB_UNREADABLE=$c->{dir}/unreadable";
$c->start($p);
is_cloned($c, $p, qr{Input/output error}, 'read errors in the WAL of a primary');
is($c->sql($p, 'SELECT count(*) FROM t'), 5004, 'no commit is lost');
done_testing();
