# A restore stops in a segment that belongs to the next timeline, and a transaction that was prepared in that segment is
# open (postgres.md 145).  For a standby, this happens if the archive grows during the restore.
use strict;
use warnings;
use QuantaBacklog qw(slow_replay_env write_wal);
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\nmax_prepared_transactions = 2\n");
my $backups = QuantaBackup->new($c);
my $dir = $c->{dir};
my ($seed, $copy) = map { $c->node($_)->{data} } 2, 3;
$c->create_first(1);
$c->init(1);
$backups->take(1);
$backups->archive(1);

$c->sql(1, $_) for q{BEGIN; CREATE TABLE t (); PREPARE TRANSACTION 'open'}, 'CHECKPOINT';
my $time = $c->sql(1, 'SELECT now()');
$c->sql(1, 'CREATE TABLE later ()');
my $later = $c->sql(1, q{SELECT pg_relation_filepath('later')});
write_wal($c, 1, 4_000_000);
$c->kill_all(1);
$c->start(1);
$c->await_primary;
my $segment = $backups->archive(1);

like($backups->run([ 'restore', $copy ], QUANTADB_RESTORE_TIME => $time), qr/^0 /, 'a restore to a time succeeds');
is_deeply([ glob "$copy/pg_wal/00000001" . substr($segment, 8) . '*' ], [], 'it leaves no copy of the segment');
$c->write_settings(3);
$c->start(3);
is($c->sql(3, q{SELECT gid, to_regclass('later') FROM pg_prepared_xacts}), 'open|', 'and has the state of that time');
$c->stop(3);

my ($late) = glob "$dir/store/shop/*/archive/db/*/" . substr($segment, 0, 16);
rename($late, "$dir/store/late") or die "could not rename: $!";

# The script is suspended until replay has passed the checkpoint.  The rest of that segment takes ten seconds.
mkdir "$dir/bin" or die "could not create a directory: $!";
QuantaCluster::append_file("$dir/bin/pgbackrest", <<"END");
#!/bin/sh
case "\$*" in
*' restore') mv $dir/store/late $late ;;
*"archive-get $segment"*)
	echo 20000 >$seed/slow_replay
	seeder=\$(cat $dir/quantadb-backup-*/*/seeder)
	kill -STOP \$seeder
	(while [ ! -e $seed/$later ] && kill -0 \$seeder; do sleep 0.1; done; kill -CONT \$seeder) >/dev/null 2>&1 &
esac
exec /usr/bin/pgbackrest "\$@"
END
chmod 0755, "$dir/bin/pgbackrest";
like($backups->seed(2, 1, PATH => "$dir/bin:$ENV{PG_BINDIR}:$ENV{PATH}", split(/=/, slow_replay_env($c), 2)), qr/^0 /,
	'a standby is restored');
$c->write_settings(2);
$c->start(2);
$backups->join_standby(2, 1);
$c->sql(1, q{COMMIT PREPARED 'open'});
$c->wait_replayed(2, 1);
is($c->fingerprint(2), $c->fingerprint(1), "it joins, and has the primary's data");
done_testing();
