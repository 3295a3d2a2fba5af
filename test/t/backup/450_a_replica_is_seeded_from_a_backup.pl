# A standby from "quantadb-backup restore --standby" joins without a clone and has the primary's data.
# An incomplete seed does not start, and a seed joins no other cluster than its own.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
my $c = QuantaCluster->new(n => 3, conf => "wal_level = logical\nautovacuum = off\n");
my $backups = QuantaBackup->new($c);
my $dir = $c->{dir};
my ($seed, $other) = map { $c->node($_)->{data} } 2, 3;

sub start_restored { my ($i) = @_; $c->write_settings($i); return $c->start($i) }

mkdir "$dir/$_" or die "could not create a directory: $!" for qw(early late);
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
like($backups->seed(2, 1), qr/^1 .*found no backup/s, 'a cluster without a backup is an error');
$c->sql(1, $_) for "CREATE TABLESPACE early LOCATION '$dir/early'", 'CREATE EXTENSION amcheck',
  'CREATE TABLE a (n int PRIMARY KEY, v text) TABLESPACE early', 'INSERT INTO a SELECT g, md5(g::text) FROM generate_series(1, 5000) g',
  q{SELECT pg_create_logical_replication_slot(name, 'pgoutput') FROM unnest('{consumer,dropped}'::name[]) name};

# A member ignores this, but a standby would stop there and promote itself.
QuantaCluster::append_file($c->node(1)->{data} . '/postgresql.conf', "recovery_target = immediate\nrecovery_target_action = promote\n");
$backups->take(1);

# A cluster that was restored from the same backup has the same system identifier and timeline numbers.
like($backups->run([ 'restore', $other ], PGBACKREST_TABLESPACE_MAP_ALL => "$other.spaces"), qr/^0 /, 'another cluster is restored');
start_restored(3);
$c->init(3);

# The seed replays these changes before it is a member.
$c->sql(1, $_) for q{SELECT pg_drop_replication_slot('dropped')},
  q{SELECT pg_create_logical_replication_slot('later', 'pgoutput')};

# The archive has a new timeline, and a tablespace that the seed replays again after its start.
$c->stop(1);
$c->start(1);
$c->await_primary;
my $middle = $backups->archive(1);
$c->sql(1, $_) for "CREATE TABLESPACE late LOCATION '$dir/late'", 'CREATE TABLE b TABLESPACE late AS SELECT * FROM a',
  'DELETE FROM a WHERE n % 3 = 0';
$backups->archive(1);

like($backups->seed(2, 1, QUANTADB_RESTORE_FROM => 'shop'), qr/^1 .*CLUSTER_ID/s, 'the cluster ID is required');
like($backups->seed(2, 1, QUANTADB_RESTORE_TIME => '2026-01-01 00:00'), qr/^1 .*must not be set/s, 'a target time is refused');
my ($segment) = glob "$dir/store/shop/*/archive/db/*/*/$middle-*";
rename($segment, "$dir/hidden") or die "could not hide $middle: $!";
like($backups->seed(2, 1), qr/^1 .*the archive has a gap/s, 'a gap in the archive is an error');
is(QuantaCluster::run_ok('find', $seed, "$seed.spaces", qw(-type f)), '', 'which leaves no file');
rename("$dir/hidden", $segment) or die "could not bring back $middle: $!";

like($backups->seed(2, 1), qr/^0 .*can join cluster/s, 'a standby is restored');
$c->write_settings(2);
rename("$seed/quantadb/seed", "$seed/quantadb/seeding") or die "could not rename: $!";
ok(!$c->starts(2), 'it does not start if the restore was interrupted before its last step');
like($c->log_of(2), qr/restore of this data directory was interrupted/, 'and says why');
rename("$seed/quantadb/seeding", "$seed/quantadb/seed") or die "could not rename: $!";
$c->start(2);
$c->sql_becomes(2, 'SELECT count(*) FROM b', 5000, 'it has replayed the archive');
like(readlink, qr/^\Q$seed.spaces\E/, 'a tablespace is in its own directory') for glob "$seed/pg_tblspc/*";
like(($c->ask_join(2, 3))[2], qr/restored from a backup of another cluster.*HINT/s, 'it does not join the other cluster');
is($c->sql(3, 'SELECT count(*) FROM quantadb_nodes'), 1, 'which has not added it');
$c->stop(3);

# The archive has only the history file of this timeline.
$c->sql(1, q{UPDATE b SET v = 'new' WHERE n < 10});
$c->stop(1, 'immediate');
$c->start(1);
$c->await_primary;
$backups->join_standby(2, 1);
is($c->fingerprint(2), $c->fingerprint(1), "it joins its own cluster, and has the primary's rows");
is($c->amcheck(2), '', 'amcheck finds nothing');
is($c->sql(1, q{SELECT count(*) FROM quantadb_journal WHERE event ~ '^(clone|rewind)'}), 0, 'without a clone or a rewind');
$c->sql_becomes(2,
	q{SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_type = 'logical'},
	'consumer later', "it has the cluster's slots, and not the one that was dropped after the backup");
done_testing();
