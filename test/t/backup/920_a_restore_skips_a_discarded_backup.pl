# The newest backup is of WAL that a forced promotion discards, and no member remembers how far the archive is.
# Restores and seeds use the backup before it, and the store's contents make another one due.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 5, conf => "autovacuum = off\n");
my $backups = QuantaBackup->new(
	$c,
	QUANTADB_BACKUP_ENV => '/dev/null',
	QUANTADB_BACKUP_FULL_DAYS => 0,
	PGBACKREST_REPO1_CIPHER_TYPE => 'aes-256-cbc',
	PGBACKREST_REPO1_CIPHER_PASS => 'secret');
my $rows = 'SELECT array_agg(n ORDER BY n) FROM t';
$c->{n} = 3;
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$backups->take(1);
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 3) AS n');
$c->wait_replayed(3, 1);
$c->stop(3);
$c->sql(1, 'UPDATE t SET n = -n');
$backups->take(1);
my ($kept, $discarded) = $backups->run(['list']) =~ /full +(\S+)/g;

$c->sql(1, 'SELECT quantadb_pause()');
$c->kill_all($_) for 1, 2;
$c->start($_) for 2, 3;
$c->wait_for(sub { $c->sql(3, 'SELECT raft_leader IS NOT NULL FROM quantadb_status()') eq 't' },
	60, 'Raft has a leader');
$c->sql(3, 'SELECT quantadb_promote(force => true)', timeout => 120);
$c->wait_for(sub { $c->write_ok(3) }, 60, 'n3 accepts writes');
$c->sql(3, 'INSERT INTO t VALUES (4)');
$backups->archive(3);
like($c->log_of(3), qr/needs a backup, because the newest one ended in WAL that/, 'another backup is requested');

my $restore = [ 'restore', $c->node(4)->{data} ];
like($backups->run($restore), qr/^0 .*skipping backup $discarded.*restoring backup $kept/s, 'a restore skips it')
  or BAIL_OUT('nothing was restored');
like($backups->seed(5, 3), qr/^0 /, 'so does a seed');
$c->{conf} = '';
for my $i (4, 5)
{
	$c->write_settings($i);
	$c->start($i);
	$c->sql_becomes($i, $rows, '{1,2,3,4}', "n$i has the rows of the new primary");
	$c->stop($i, 'immediate');
}

# Status 3 would let a container start with an empty database.
my $primary = $c->node(3)->{data};
like($backups->run([ qw(pgbackrest expire), "--set=$kept" ], PGDATA => $primary), qr/^0 /, 'the older backup expires');
like($backups->run([ 'restore', "$c->{dir}/none" ]), qr/^1 .*no backup leads to timeline 2/s, 'a restore then fails');

$c->sql(3, $_) for q{ALTER SYSTEM SET quantadb.backup_interval = '1d'}, 'SELECT pg_reload_conf()';
$c->wait_for(sub { $c->sql(3, 'SELECT last_success_node FROM quantadb_backups') eq 'n3' }, 300, 'n3 takes a backup');
like($backups->run(['list']), qr/$discarded.* full /s, 'until the schedule has added a backup');
done_testing();
