# When the primary archives to a place from which its WAL could not be restored, it takes a backup at once.
# Until then, a restore from there is an error, and not the status that allows an empty database.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 2, conf => "autovacuum = off\n");
my $dir = $c->{dir};
my $backups = QuantaBackup->new($c, QUANTADB_BACKUP_ENV => '/dev/null', PGBACKREST_COMPRESS_TYPE => 'none',
	PGBACKREST_PG1_DATABASE => 'template1');
my $data = $c->node(1)->{data};
push @{ $c->node(1)->{env} }, "QUANTADB_BACKUP_ENV=$dir/backup.env";

sub move_to
{
	my ($place) = @_;
	QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, qw(mkdir -p), "$dir/$place");
	QuantaCluster::append_file("$dir/next.env", "QUANTADB_BACKUP_PATH=$dir/$place\n");
	chmod 0644, "$dir/next.env";
	return rename("$dir/next.env", "$dir/backup.env") || die "could not rename: $!";
}

sub restore
{
	my ($place) = @_;
	return $backups->run([ 'restore', $c->node(2)->{data} ], QUANTADB_BACKUP_PATH => "$dir/$place");
}

sub starts { return scalar(() = $c->log_of(1) =~ /starting a backup/g) }
sub successes { return scalar(() = $c->log_of(1) =~ /backup completed in/g) }
sub await_successes { my ($n) = @_; return $c->wait_for(sub { successes() >= $n }, 300, "backup $n is complete") }

sub set_interval
{
	my ($value) = @_;
	$c->sql(1, $_) for "ALTER SYSTEM SET quantadb.backup_interval = '$value'", 'SELECT pg_reload_conf()';
	return;
}

# pgBackRest compares the path of the data directory as text.
move_to('old');
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->stop(1);
rename($data, "$data.moved") && symlink("$data.moved", $data) or die "could not move the data directory: $!";
$c->start(1);
$c->init(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS n');

# The restart begins a timeline, whose history file goes to the old place.
$c->stop(1);
$c->start(1);
$c->await_primary;

# Neither the timeouts that are meant for applications nor a mount point's directory keep a backup from succeeding.
$c->sql(1, "ALTER DATABASE template1 SET $_ = '1ms'") for qw(statement_timeout idle_session_timeout);
mkdir "$data/lost+found", 0 or die "could not create a directory: $!";
$backups->take(1);
rmdir "$data/lost+found" or die "could not remove the directory: $!";
my $started = starts();

move_to('new');
$backups->archive(1);
like(restore('new'), qr/^1 .*cannot be restored without a backup/s, 'WAL without a backup is an error');
is(starts(), $started, 'an interval of 0 takes backups only on request');
set_interval('1d');
await_successes(2);
like($backups->run(['list'], QUANTADB_BACKUP_PATH => "$dir/new"), qr/^0 .* full /s,
	'otherwise the new place gets a backup');
my $history = substr($c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())'), 0, 8) . '.history';
is_deeply([ map { QuantaCluster::slurp($_) } glob "$dir/new/shop/*/archive/db/*/$history" ],
	[ QuantaCluster::slurp("$data/pg_wal/$history") ], 'and the history file, which a seed needs');

# The first answers of this pgBackRest lack the backup, like those from just before the backup ended.
mkdir "$dir/bin" and chmod 0777, "$dir/bin" or die "could not create a directory: $!";
QuantaCluster::append_file("$dir/bin/pgbackrest", <<'END');
#!/bin/bash
[[ ${*: -1} == info && $(wc -l <"$0.calls") -lt $STALE_ANSWERS ]] || exec /usr/bin/pgbackrest "$@"
echo >>"$0.calls"
/usr/bin/pgbackrest "$@" | jq '.[0].backup = []'
END
chmod 0755, "$dir/bin/pgbackrest";

sub list_after
{
	my ($stale) = @_;
	QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, qw(truncate -s 0), "$dir/bin/pgbackrest.calls");
	return $backups->run(['list'], QUANTADB_BACKUP_PATH => "$dir/new", STALE_ANSWERS => $stale,
		PATH => "$dir/bin:$ENV{PG_BINDIR}:$ENV{PATH}");
}
like(list_after(1), qr/^0 .* full /s, 'a first backup may end while the store is being read');
like(list_after(2), qr/^1 .*its backup.info lists none/s, 'but a list that has lost it is an error');

# The old place has a backup, but lacks the segments in between.
$c->sql(1, 'INSERT INTO t VALUES (2)');
$backups->archive(1);
move_to('old');
$backups->archive(1);
await_successes(3);
like($c->log_of(1), qr/old\S+ needs a backup, because its archive has a gap/, 'so does one whose archive has a gap');

$c->sql(1, 'INSERT INTO t VALUES (3)');
my $last = $backups->archive(1);
$c->stop(1, 'immediate');
ok(successes() == 3 && !-e "$data/quantadb/backup_needed", 'no further backup is requested');

# Recovery would take this damage for the end of WAL.
my ($segment) = glob "$dir/old/shop/*/archive/db/*/*/$last-*";
my $intact = QuantaCluster::slurp($segment);

sub rewrite
{
	my ($bytes) = @_;
	truncate($segment, 0) or die "could not truncate: $!";
	return QuantaCluster::append_file($segment, $bytes);
}

rewrite(substr($intact, 0, 48) . ("\xff" x 16) . substr($intact, 64));
like(restore('old'), qr/^1 .*segment $last is damaged/s, 'damage in the last segment is an error');
rewrite($intact);
like(restore('old'), qr/^0 /, 'the intact archive is restored');
$c->{conf} = '';
$c->write_settings(2);
$c->start(2);
is($c->sql(2, 'SELECT array_agg(n ORDER BY n) FROM t'), '{1,2,3}', 'with all rows');
done_testing();
