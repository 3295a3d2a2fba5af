# A branch keeps out of both stores of its original.  If the first store is lost, archiving and backups go on in the
# second, with the variables that the manual gives.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\n");
my $dir = $c->{dir};
my ($data, $branch, $restored) = map { $c->node($_)->{data} } $c->all;

sub configure
{
	my (@lines) = @_;
	QuantaCluster::append_file("$dir/next.env", join '', map { "$_\n" } @lines);
	chmod(0644, "$dir/next.env") && rename("$dir/next.env", "$dir/backup.env") || die "backup.env: $!";
	return;
}

my @cipher = qw(CIPHER_TYPE=aes-256-cbc CIPHER_PASS=two);
my @both = map { "PGBACKREST_REPO2_$_" } "PATH=$dir/second", @cipher;
my @only_second = ("QUANTADB_BACKUP_PATH=$dir/second", map { "PGBACKREST_REPO1_$_" } @cipher);
configure(@both);
my $backups = QuantaBackup->new($c, QUANTADB_BACKUP_ENV => "$dir/backup.env");
QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, 'mkdir', "$dir/second");
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS n');
$backups->take(1);

# ---- a branch, which is given an identity as if it had become a cluster ----
like($backups->run([ 'branch', $data, $branch, 9020 ]), qr/^0 /, 'a branch is made');
is(QuantaCluster::slurp("$branch/cloned_from"), "$dir/store/shop\n$dir/second/shop\n", 'and records both places');
QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, qw(install -D),
	"$data/quantadb/identity", "$branch/quantadb/identity");
for ([ 'both stores', @both ], ['the first store'], [ 'the second store', @only_second ])
{
	my ($stores, @lines) = @$_;
	QuantaCluster::append_file("$dir/$stores.env", join '', map { "$_\n" } @lines, '');
	like($backups->run([qw(pgbackrest info)], PGDATA => $branch, QUANTADB_BACKUP_ENV => "$dir/$stores.env"),
		qr/^1 .*is a clone of "shop"/, "it does not use its original's name in $stores");
}
like($backups->run([qw(pgbackrest info)], PGDATA => $branch, QUANTADB_CLUSTER_NAME => 'own'), qr/^0 /, 'but another');

# ---- the first store is lost ----
$backups->archive(1);
rename("$dir/store", "$dir/lost") or die "store: $!";
$c->sql(1, 'INSERT INTO t VALUES (2)');
my $segment = $c->sql(1, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');
$c->becomes(sub { $c->sql(1, "SELECT last_failed_wal = '$segment' FROM pg_stat_archiver") }, 't', 'archiving stops');
configure(@only_second);
$c->sql(1, 'INSERT INTO t VALUES (3)');
$backups->archive(1);
like($backups->run([ 'restore', $restored ]), qr/^0 /, 'the second store has WAL without a gap');
QuantaCluster::run_ok('rm', '-r', $restored);

$backups->take(1);
like($backups->run(['list']), qr/\A0 shop\S+\n.* full .*\n.* incr .*\n\z/, 'and the next backup builds on its first');
$c->sql(1, 'INSERT INTO t VALUES (4)');
$backups->archive(1);
$c->kill_all(1);
like($backups->run([ 'restore', $restored ]), qr/^0 .*restoring backup \S+I /s, 'that backup is restored');
$c->{conf} = '';
$c->write_settings(3);
$c->start(3);
is($c->sql(3, 'SELECT array_agg(n ORDER BY n) FROM t'), '{1,2,3,4}', 'with all commits');
done_testing();
