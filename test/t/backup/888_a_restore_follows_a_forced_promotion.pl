# The newest backup of quantadb-backup is of WAL that a forced promotion discards.  Without any request, the store
# soon has a backup from which the new primary's rows are restored.
use strict;
use warnings;
use QuantaArchive;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 4, conf => "autovacuum = off\n");
my $backups = QuantaBackup->new($c, QUANTADB_BACKUP_ENV => '/dev/null');
$c->{n} = 3;
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 3) AS n');
$c->sql_becomes(3, 'SELECT count(*) FROM t', '3', 'n3 has the first rows');
$c->sql(3, q{ALTER SYSTEM SET quantadb.backup_interval = '1d'});
$c->stop(3);
$c->sql(1, 'UPDATE t SET n = -n');
$backups->take(1);
$backups->archive(1) for 1, 2;

QuantaArchive::force($c, 3, 1);
$c->wait_for(sub { $c->sql(3, 'SELECT last_success_node FROM quantadb_backups') eq 'n3' }, 300, 'n3 takes a backup');
$c->sql(3, 'INSERT INTO t VALUES (4)');
$backups->archive(3);
like($backups->run([ 'restore', $c->node(4)->{data} ]), qr/^0 /, 'the restore succeeds');
$c->{conf} = '';
$c->write_settings(4);
$c->start(4);
is($c->sql(4, 'SELECT array_agg(n ORDER BY n) FROM t'), '{1,2,3,4}', 'with the rows of the new primary');
done_testing();
