# A standby that joins without a clone gets the slots that were created before, even if they never change again.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
my $c = QuantaCluster->new(n => 2, conf => "wal_level = logical\nautovacuum = off\n");
my $backups = QuantaBackup->new($c);
my $list = $c->node(2)->{data} . '/pg_logical/quantadb.slots';

$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$backups->take(1);
$c->sql(1, $_) for q{SELECT pg_create_logical_replication_slot('idle', 'pgoutput')}, 'CHECKPOINT', 'CREATE TABLE t ()';
$backups->archive(1);

like($backups->seed(2, 1), qr/^0 /, 'a standby is restored from a backup without slots');
$c->write_settings(2);
$c->start(2);
$c->sql_becomes(2, q{SELECT to_regclass('t')}, 't', 'it has replayed the archive');
is($c->sql(2, 'SELECT count(*) FROM pg_replication_slots'), 0, 'without creating a slot');

# Now it is like a standby that has replayed the list without QuantaDB, and will not replay it again.
$c->sql(2, 'CHECKPOINT');
is(unlink($list), 1, 'it has stored the list');
$backups->join_standby(2, 1);
$c->sql_becomes(2, q{SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'},
	'idle', 'as a member it has the slot');
done_testing();
