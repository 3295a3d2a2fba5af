# On XFS, a branch of a running member needs almost no space, and its writes do not change the original.
use strict;
use warnings;
use QuantaNet;
use List::Util qw(sum);
use QuantaBackup;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time);

plan skip_all => 'XFS or loop devices are not available'
  unless -x '/usr/sbin/mkfs.xfs' && -e '/dev/loop-control' && QuantaCluster::slurp('/proc/filesystems') =~ /\bxfs$/m;
my $c = QuantaCluster->new(n => 2, conf => "autovacuum = off\n");
my $dir = $c->{dir};
my $backups = QuantaBackup->new($c);
$c->{conf} .= "archive_mode = off\n";

sub start_branch
{
	QuantaCluster::append_file($c->node(2)->{data} . '/postgresql.conf',
		"unix_socket_directories = '$dir'\nhba_file = '" . $c->node(1)->{data} . "/pg_hba.conf'\n");
	return $c->start(2);
}

# The free space would also show the WAL that the original removes meanwhile.
sub unshared_mb
{
	my ($directory) = @_;
	my $extents = QuantaCluster::run_long('find', $directory, qw(-type f -exec /usr/sbin/filefrag -v -b1024 {} +));
	return sum(map { /^ *\d+: *(\d+)[.][.] *(\d+):/ ? $2 - $1 + 1 : 0 } grep { !/shared/ } split /\n/, $extents) / 1024;
}

QuantaCluster::run_ok(@$_) for [ qw(truncate -s 4G), "$dir/image" ], [ qw(/usr/sbin/mkfs.xfs -q -m reflink=1), "$dir/image" ],
  [ 'mkdir', "$dir/xfs" ], [ qw(mount -o loop), "$dir/image", "$dir/xfs" ], [ 'chown', 'postgres:', "$dir/xfs" ];
$c->node($_)->{data} = "$dir/xfs/n$_" for $c->all;
$c->node(2)->{sql} = 9000;
$c->create_first(1);
$c->init(1);
$c->sql(1, $_, timeout => 900) for 'CREATE EXTENSION amcheck', 'CREATE TABLE t (n int PRIMARY KEY, v text)', 'ALTER TABLE t ALTER v SET STORAGE plain',
  q{INSERT INTO t SELECT g, repeat(md5(g::text), 240) FROM generate_series(1, 65000) g}, 'CHECKPOINT';
my $rows = $c->fingerprint(1);

my ($began, $cpu) = (time, sum((times)[ 2, 3 ]));
my $said = $backups->run([ 'branch', $c->node(1)->{data}, $c->node(2)->{data}, 9000 ]);
my @cost = (time - $began, sum((times)[ 2, 3 ]) - $cpu);
my $mb = unshared_mb($c->node(2)->{data});
like($said, qr/^0 /, 'the member is branched');
unlike($said, qr/cannot share blocks/, 'with shared blocks');
ok($mb > 0 && $mb < 50, 'the branch of 500 MB needs less than 50 MB');
note(sprintf('%.1f s, %.1f s of CPU and %d MB for %s', @cost, $mb, $c->sql(1, q{SELECT pg_size_pretty(pg_database_size('postgres'))})));

my $data = $c->node(2)->{data};
start_branch();
is($c->fingerprint(2), $rows, 'it has all rows');
$c->sql(2, $_) for 'DELETE FROM t WHERE n < 1000', 'CHECKPOINT';
is($c->fingerprint(1), $rows, 'its changes leave the original as it was');
is($c->amcheck(2), '', 'amcheck finds nothing in the branch');
$c->stop(2);

# A snapshot of a running server has the files of one that crashed.
$c->sql(1, 'DELETE FROM t WHERE n % 1000 = 0');
$rows = $c->fingerprint(1);
$c->kill_all(1);
QuantaCluster::run_ok('rm', '-rf', $data, $c->node(1)->{data} . '/postmaster.pid');
like($backups->run([ 'branch', $c->node(1)->{data}, $data, 9000 ]), qr/^0 /, 'the files of a crashed primary are branched');
start_branch();
is($c->fingerprint(2), $rows, 'with all commits');
$c->stop(2);
$c->teardown;
QuantaCluster::run_ok(qw(umount --lazy), "$dir/xfs");
done_testing();
