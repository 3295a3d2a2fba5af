# quantadb-backup backs up to Azure Blob Storage, restores, seeds and verifies from it, and never takes a
# problem with the store for the absence of backups.
#
# The store is Azurite, Microsoft's emulator.  This test has only a loopback network, and with a shared
# key pgBackRest asks no other service for credentials.
use strict;
use warnings;
use QuantaNet;
use Digest::SHA qw(hmac_sha256);
use IPC::Run;
use MIME::Base64 qw(encode_base64);
use POSIX qw(strftime);
use QuantaBackup;
use QuantaCluster;
use Test::More;

my $azurite = $ENV{QUANTADB_AZURITE} or plan skip_all => 'Azurite is missing; "test/scripts/deps.sh long" installs it if npm is available';
my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\n");
my $dir = $c->{dir};
my $key = 'the key of the test account';
my %azure = (TYPE => 'azure', AZURE_ACCOUNT => 'test', AZURE_CONTAINER => 'backups', AZURE_KEY => encode_base64($key, ''),
	AZURE_KEY_TYPE => 'shared', AZURE_ENDPOINT => 'localhost', AZURE_URI_STYLE => 'path', STORAGE_PORT => 9900,
	STORAGE_CA_FILE => "$dir/azure.crt", CIPHER_TYPE => 'aes-256-cbc', CIPHER_PASS => 'passphrase');
my $backups = QuantaBackup->new($c, QUANTADB_BACKUP_PATH => '/quantadb', map { ("PGBACKREST_REPO1_$_" => $azure{$_}) } keys %azure);

sub create_container
{
	my @headers = ('x-ms-date:' . strftime('%a, %d %b %Y %H:%M:%S GMT', gmtime), 'x-ms-version:2019-12-12');
	my $signature = encode_base64(hmac_sha256(join("\n", 'PUT', ('') x 11, @headers, '/test/test/backups', 'restype:container'), $key), '');
	return QuantaCluster::run_ok(qw(curl -sSf --noproxy * -X PUT --cacert), "$dir/azure.crt",
		(map { ('-H', $_) } @headers, "Authorization: SharedKey test:$signature"), 'https://localhost:9900/test/backups?restype=container');
}

sub restore { my (@more) = @_; return $backups->run([ 'restore', $c->node(3)->{data} ], @more) }

QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost),
	qw(-addext subjectAltName=DNS:localhost -keyout), "$dir/azure.key", '-out', "$dir/azure.crt");
chmod 0644, "$dir/azure.crt";
my $store = IPC::Run::start([ 'env', "AZURITE_ACCOUNTS=test:$azure{AZURE_KEY}", 'node', "$azurite/dist/src/blob/main.js",
		qw(--blobHost 127.0.0.1 --blobPort 9900 --disableTelemetry --disableProductStyleUrl --silent --location), "$dir/store",
		'--cert', "$dir/azure.crt", '--key', "$dir/azure.key" ], '<', \undef, '>>', "$dir/azurite.log", '2>&1');
$c->wait_for(sub { create_container(); 1 }, 60, 'the container is created');

like(restore(PGBACKREST_REPO1_AZURE_KEY => encode_base64('wrong', '')), qr/^1 .*403/s, 'a wrong key is an error');
like(restore(PGBACKREST_REPO1_AZURE_CONTAINER => 'other'), qr/^1 .*404/s, 'a missing container is an error');
like(restore(), qr/^3 .*no backup/s, 'an empty container has no backup');

$c->create_first(1, initdb => [qw(--wal-segsize=1)]);
$c->init(1);
$c->sql(1, $_) for 'CREATE EXTENSION amcheck', 'CREATE TABLE t (n int PRIMARY KEY)', 'INSERT INTO t SELECT generate_series(1, 1000)';
$backups->take(1);
$c->kill_all(1);
$c->start(1);
$c->await_primary;
$c->sql(1, $_) for 'DELETE FROM t WHERE n % 2 = 0', 'CHECKPOINT';
$backups->take(1);
$c->sql(1, 'INSERT INTO t VALUES (0)');
$backups->archive(1);
like($backups->run(['list']), qr{^0 shop/\S+\n.* full .*\n.* incr .*\n\z}, 'the store has a full and an incremental backup');
like($backups->run(['verify']), qr/^0 .*verified backup/s, 'the newer one is verified');
like(restore(PGBACKREST_REPO1_CIPHER_PASS => 'wrong'), qr/^1 .*CIPHER_PASS/s, 'a wrong passphrase is an error');

like(restore(), qr/^0 /, 'the cluster is restored');
$c->write_settings(3);
$c->start(3);
is($c->fingerprint(3), $c->fingerprint(1), 'with all rows');
$c->stop(3);

like($backups->seed(2, 1), qr/^0 /, 'a standby is restored');
$c->write_settings(2);
$c->start(2);
$backups->join_standby(2, 1);
is($c->fingerprint(2), $c->fingerprint(1), 'and joins with all rows');
is($c->amcheck(2), '', 'amcheck finds nothing');

$store->kill_kill(grace => 0);
QuantaCluster::run_ok('rm', '-r', $c->node(3)->{data});
like($backups->seed(3, 1, PGBACKREST_IO_TIMEOUT => 1), qr/^1 .*store does not answer/s, 'a seed gives up if the store is down');
done_testing();
