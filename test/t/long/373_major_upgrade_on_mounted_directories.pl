# The rehearsal of a major upgrade refuses a data directory whose files could not be exchanged, and
# accepts an overlay file system whose layers are on different devices.
use strict;
use warnings;
use QuantaNet;
use IPC::Run;
use QuantaCluster;
use QuantaUpgrade qw(old_bindir new_bindir);
use Test::More;

my $new = new_bindir();
my $c = QuantaCluster->new(n => 1);
my $data = $c->node(1)->{data};
my ($lower, $upper) = map { "$c->{dir}/$_" } qw(lower upper);
QuantaCluster::run_ok(qw(mount -t tmpfs -o X-mount.mkdir tmpfs), $_) for $lower, $upper;
QuantaCluster::run_ok(qw(install -d -o postgres -m 700), $data, "$upper/files", "$upper/work");
plan skip_all => 'needs the overlay file system'
  if system(qw(mount -t overlay overlay -o), "xino=off,lowerdir=$lower,upperdir=$upper/files,workdir=$upper/work", $data) != 0;
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);

sub rehearse
{
	my $said = '';
	my @command = (old_bindir() . '/quantadb', qw(upgrade --to 18 --check -h 127.0.0.1 -p), $c->node(1)->{sql}, '--new-bindir', $new);
	IPC::Run::run([ qw(runuser -u postgres --), @command ], '<', \undef, '>&', \$said);
	return $said;
}

like(rehearse(), qr/The rehearsal succeeded/, 'an overlay is accepted');

# The device number does not reveal this mount point.
QuantaCluster::run_ok(qw(mount --bind), "$data/pg_twophase", "$data/pg_twophase");
like(rehearse(), qr/cannot move "\.\/pg_twophase"/, 'a mount point is refused');
$c->stop(1);
QuantaCluster::run_ok(qw(umount -l), $_) for $data, $lower, $upper;
done_testing();
