# src/backup/quantadb-backup.sh takes encrypted backups across a failover, restores the right one, and
# never takes a problem with the store for the absence of backups.
#
# The store is SeaweedFS, which can reach only this test's loopback network.  If it is not
# installed, the store is a directory.
use strict;
use warnings;
use QuantaNet;
use File::Find;
use FindBin;
use IPC::Run;
use QuantaCluster;
use Test::More;

my $script = "$FindBin::RealBin/../../../quantadb-backup";
my $weed = $ENV{QUANTADB_WEED};
my $c = QuantaCluster->new(n => 5);
my $dir = $c->{dir};
my %env = (PATH => "$ENV{PG_BINDIR}:$ENV{PATH}", QUANTADB_CLUSTER_NAME => 'shop', QUANTADB_BACKUP_PATH => "$dir/store", POSTGRES_USER => 'the admin',
	PGBACKREST_REPO1_CIPHER_TYPE => 'aes-256-cbc', PGBACKREST_REPO1_CIPHER_PASS => 'passphrase', PGBACKREST_COMPRESS_TYPE => 'none');
my $store;

sub assignments { my (%all) = (%env, @_); return map { "$_=$all{$_}" } sort keys %all }

sub s3
{
	my ($method, $path, @more) = @_;
	return QuantaCluster::run_ok(qw(curl -sSf --noproxy * --aws-sigv4 aws:amz:us-east-1:s3 --user key:secret --cacert), "$dir/s3.crt",
		'-H', 'x-amz-content-sha256: UNSIGNED-PAYLOAD', '-X', $method, @more, "https://localhost:8333/$path");
}

sub start_store
{
	$store = IPC::Run::start([ $weed, qw(server -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.electionTimeout=1s),
			qw(-master.volumeSizeLimitMB=1024 -volume.max=100 -volume.minFreeSpace=0 -s3 -s3.port.iceberg=0), "-dir=$dir/store",
			"-s3.config=$dir/s3.json", "-s3.cert.file=$dir/s3.crt", "-s3.key.file=$dir/s3.key", "-s3.localSocket=$dir/s3.sock",
			"-filer.localSocket=$dir/filer.sock" ], '<', \undef, '>>', "$dir/weed.log", '2>&1');
	$c->wait_for(sub { s3('PUT', 'bucket'); 1 }, 60, 'the bucket is created');
	return;
}

# Starts the script as a user without an entry in /etc/passwd, unless it works on a server's files.
sub start_script
{
	my ($arguments, %more) = @_;
	my @user = delete $more{any_user} && $weed ? qw(--reuid=54321 --regid=54321) : qw(--reuid=postgres --regid=postgres);
	my $run = { said => '' };
	$run->{harness} = IPC::Run::start([ 'setpriv', @user, '--clear-groups', 'env', assignments(TMPDIR => "$dir/tmp", %more), $script, @$arguments ],
		'<', \undef, '>', \$run->{said}, '2>&1', IPC::Run::timeout(600));
	return $run;
}

sub finish { my ($run) = @_; $run->{harness}->finish; return ($run->{harness}->full_result(0) >> 8) . " $run->{said}" }
sub script { my ($arguments, @more) = @_; return finish(start_script($arguments, @more)) }
sub try_restore { my (@more) = @_; return script([ 'restore', "$dir/tmp/data" ], any_user => 1, @more) }

sub start_restored
{
	my ($i, $conf) = @_;
	local $c->{conf} = $conf;
	$c->write_settings($i);
	$c->start($i);
	return $c->sql($i, 'SELECT pg_is_in_recovery(), array_agg(x ORDER BY x) FROM t');
}

sub archive_all
{
	my ($i) = @_;
	return like(script([qw(pgbackrest check)], PGDATA => $c->node($i)->{data}), qr/^0 /, "n$i has archived all its WAL");
}

sub await_backup
{
	my ($i) = @_;
	return $c->sql_becomes($i, 'SELECT last_success_node, failures, running FROM quantadb_backups', "n$i|0|f", "n$i takes a backup");
}

QuantaCluster::run_ok(qw(install -d -m 1777), "$dir/tmp", "$dir/store");
chmod 0755, $dir;
if ($weed)
{
	QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost),
		'-keyout', "$dir/s3.key", '-out', "$dir/s3.crt");
	chmod 0644, "$dir/s3.crt";
	QuantaCluster::append_file("$dir/s3.json",
		'{"identities": [{"name": "test", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Admin", "Read", "Write", "List"]}]}');
	my %s3 = (TYPE => 's3', S3_BUCKET => 'bucket', S3_ENDPOINT => 'localhost', S3_REGION => 'us-east-1', S3_KEY => 'key', S3_KEY_SECRET => 'secret',
		S3_URI_STYLE => 'path', STORAGE_PORT => 8333, STORAGE_CA_FILE => "$dir/s3.crt");
	%env = (%env, QUANTADB_BACKUP_PATH => '/backups', map { ("PGBACKREST_REPO1_$_" => $s3{$_}) } keys %s3);
}

SKIP:
{
	skip 'SeaweedFS is not installed; "test/scripts/deps.sh test" installs it if micromamba is available', 4 unless $weed;
	my $run = start_script([ 'restore', "$dir/tmp/data" ], any_user => 1, PGBACKREST_IO_TIMEOUT => 1);
	$run->{harness}->pump until $run->{said} =~ /waiting for the backup store.*waiting for the backup store/s;
	pass('a restore waits while the store is down');
	$run->{harness}->signal('TERM');
	like(finish($run), qr/^143 /, 'until it is terminated');
	start_store();
	like(try_restore(PGBACKREST_REPO1_S3_KEY_SECRET => 'wrong'), qr/^1 .*403/s, 'wrong credentials are an error');
	like(try_restore(PGBACKREST_REPO1_S3_BUCKET => 'other'), qr/^1 .*404/s, 'a missing bucket is an error');
}
like(try_restore(PGBACKREST_REPO1_TYPE => 'posix', QUANTADB_BACKUP_PATH => "$dir/unmounted"), qr/^1 .*does not exist/s, 'a missing directory is an error');
like(try_restore(), qr/^3 .*no backup/s, 'an empty store has no backup');
like(try_restore(QUANTADB_RESTORE_FROM => 'other'), qr/^1 .*no backup/s, 'which is an error if a source was named');

my ($settings) = script(['settings']) =~ /^0 (.*)/s or die 'could not print the settings';
$c->node($_)->{env} = [ assignments(TMPDIR => "$dir/tmp") ] for $c->all;
@$c{qw(n conf)} = (3, $settings);
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->sql(1, 'CREATE ROLE "the admin" SUPERUSER LOGIN; CREATE TABLE t AS SELECT 1 AS x, \'a readable row\' AS y');
$c->sql(1, 'SELECT pg_switch_wal()');
$c->sql_becomes(1, 'SELECT archived_count, failed_count > 0 FROM pg_stat_archiver', '0|t', 'a server that is not a member archives nothing');
$c->init(1);
await_backup(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
is(QuantaCluster::run_ok(@{ $c->node(2)->{enter} }, 'env', '--chdir', $c->node(2)->{data},
		assignments(TMPDIR => "$dir/tmp"), 'sh', '-c', '"$0" check 2>&1; printf $?', $script), 0,
	'a standby can read and write the store');

# The target time is in a later second than the end of the first backup.
$c->sql_becomes(1, q{SELECT now() > last_success + '1s' FROM quantadb_backups}, 't', 'a second has passed');
$c->sql(1, 'INSERT INTO t VALUES (2)');
$c->kill_all(1);
my $p = $c->await_primary;
$c->sql($p, 'INSERT INTO t VALUES (3)');
my $time = $c->sql($p, 'SELECT now()');
$c->sql($p, 'INSERT INTO t VALUES (4)');
$c->sql($p, 'SELECT quantadb_backup()');
await_backup($p);
$c->sql($p, 'INSERT INTO t VALUES (5)');
archive_all($p);
$c->kill_all($_) for 2, 3;
my ($first) = script(['list']) =~ m{^0 (shop/\S+)\n.* full .*\n.* incr .*\n\z};
ok($first, 'the store has a full and an incremental backup');
QuantaCluster::append_file("$dir/name", "shop\n");
chmod 0644, "$dir/name";
like(script(['list'], QUANTADB_CLUSTER_NAME => '', QUANTADB_BACKUP_NAME_FILE => "$dir/name"), qr/^0 \Q$first\E\n/,
	"in the image, the script finds the server's cluster name");
my $readable = 0;
find(sub { $readable++ if -f && QuantaCluster::slurp($_) =~ /a readable row/ }, "$dir/store");
is($readable, 0, 'and no readable row');
like(try_restore(PGBACKREST_REPO1_CIPHER_PASS => 'wrong'), qr/^1 .*CIPHER_PASS/s, 'a wrong passphrase is an error');
like(try_restore(PGBACKREST_REPO1_CIPHER_PASS => '', PGBACKREST_REPO1_CIPHER_TYPE => ''), qr/^1 .*CIPHER_PASS/s, 'and so is a missing one');
like(try_restore(QUANTADB_RESTORE_TIME => '2999-01-01 00:00Z'),
	qr/^1 .*recovery failed/s, 'a time after the end of the archive is an error');
is(QuantaCluster::run_ok('ls', '-A', "$dir/tmp/data"), '', 'which leaves the directory empty');

like(try_restore(QUANTADB_CLUSTER_NAME => 'clone', QUANTADB_RESTORE_FROM => 'shop', QUANTADB_RESTORE_TIME => $time), qr/^0 /, 'a clone is restored');
rename("$dir/tmp/data", $c->node(4)->{data}) or die "could not rename: $!";
is(join(' ', grep { /quantadb|signal|label/ } split ' ', QuantaCluster::run_ok('ls', $c->node(4)->{data})), '', 'without identity, keys or recovery files');
is(start_restored(4, ''), 'f|{1,2,3}', 'to a time after the failover');
is($c->sql(4, q{SELECT count(*) FROM pg_file_settings WHERE name ~ '^(recovery|restore)_'}), '0', 'and has no recovery settings');
$c->stop(4);

like(script([ 'restore', $c->node(5)->{data} ]), qr/^0 /, 'the cluster is restored');
is(start_restored(5, "${settings}quantadb.backup_interval = 0\n"), 'f|{1,2,3,4,5}', 'to the end of the archive');
$c->init(5);
$c->sql(5, 'INSERT INTO t VALUES (6); SELECT pg_switch_wal()');
$c->sql_becomes(5, 'SELECT archived_count > 0 FROM pg_stat_archiver', 't', 'the archiver creates the new repository');
like(try_restore(), qr/^1 .*QUANTADB_RESTORE_FROM=\Q$first\E$/s, 'a newer cluster without a backup is not silently skipped');
$c->sql(5, 'SELECT quantadb_backup()');
await_backup(5);
$c->sql(5, 'INSERT INTO t VALUES (7)');
archive_all(5);
like(try_restore(), qr/^0 /, 'with a backup it is restored');
QuantaCluster::run_ok('rm', '-r', $c->node(4)->{data});
rename("$dir/tmp/data", $c->node(4)->{data}) or die "could not rename: $!";
is(start_restored(4, ''), 'f|{1,2,3,4,5,6,7}', 'instead of its parent');

# PostgreSQL takes a missing segment for the end of the archive.
my $lost = $c->sql(5, 'INSERT INTO t VALUES (8) RETURNING pg_walfile_name(pg_current_wal_insert_lsn())');
$c->sql(5, $_) for 'SELECT pg_switch_wal()', 'INSERT INTO t VALUES (9)';
archive_all(5);
my ($file) = script([qw(pgbackrest --recurse repo-ls archive)], PGDATA => $c->node(5)->{data}) =~ /^(\S+$lost-\S+)$/m or die "$lost is not archived";
my ($newest) = script(['list']) =~ m{.*^(shop/\S+)$}ms;
if ($weed) { s3('DELETE', "bucket/backups/$newest/archive/$file") }
else { unlink "$dir/store/$newest/archive/$file" or die "could not remove $file: $!" }
like(try_restore(), qr/^1 .*the archive has a gap/s, 'a gap in the archive is an error');
$c->kill_all($_) for 4, 5;
$store->kill_kill(grace => 0) if $store;
done_testing();
