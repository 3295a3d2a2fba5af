# "quantadb-backup verify" stops while its file system still has room, also if only replay makes the copy too large.
use strict;
use warnings;
use QuantaNet;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 1, conf => "autovacuum = off\n");
my $scratch = "$c->{dir}/scratch";
my $backups = QuantaBackup->new($c, QUANTADB_VERIFY_PATH => $scratch);
mkdir $scratch or die "could not create a directory: $!";
QuantaNet::run(qw(mount -t tmpfs -o), 'size=400m,mode=1777', 'tmpfs', $scratch);

sub verify
{
	my ($room) = @_;
	return $backups->run(['verify'], QUANTADB_VERIFY_RESERVE_MB => 400 - $room);
}

$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$backups->take(1);

# These rows take 100 MB in the table, and little in WAL.
$c->sql(1, $_) for 'CREATE TABLE t (pad text) WITH (fillfactor = 10)',
	q{INSERT INTO t SELECT repeat('x', 500) FROM generate_series(1, 12500)};
$backups->archive(1);

like(verify(10), qr/^1 .*has room for only \d+ MB/s, 'it does not begin if the backup does not fit');
like(verify(50), qr/^1 .*redo starts.*stopped before the copy fills/s, 'it stops if replay exceeds the room');
is(QuantaCluster::run_ok('find', $scratch, qw(-type f)), '', 'and leaves no file');
like(verify(300), qr/^0 .*verified backup/s, 'with enough room, it succeeds');

# A verification is killed if its standby is promoted.
my ($place) = glob "$scratch/*";
QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, qw(mkdir -p), "$place/data/base");
$backups->take(1);
ok(!-e "$place/data", 'a backup removes the copy that a killed verification has left');
QuantaNet::run('umount', $scratch);
done_testing();
