# A clone is refused if it could not rename a directory, and the server keeps its data.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2);
$c->create_first($_) for 1, 2;
$c->init(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1');
$c->sql(2, 'CREATE EXTENSION quantadb; CREATE TABLE t AS SELECT 2');
my $data = $c->node(2)->{data};

sub is_refused
{
	my ($directory, $what) = @_;
	$c->start(2);
	like(($c->ask_join(2, 1))[2], qr/cannot move directory "$directory".*HINT: +It must not be a mount point/s, "$what is refused");
	$c->stop(2);
	$c->start(2);
	is($c->sql(2, 'TABLE t'), 2, 'and the server starts with its own data');
	return $c->stop(2);
}

$c->stop(2);
QuantaCluster::run_ok(qw(mount --bind), "$data/pg_xact", "$data/pg_xact");
is_refused('pg_xact', 'a mount point');
QuantaCluster::run_ok('umount', "$data/pg_xact");

SKIP:
{
	my $upper = "$c->{dir}/upper";
	QuantaCluster::run_ok(qw(mount -t tmpfs -o X-mount.mkdir tmpfs), $upper);
	QuantaCluster::run_ok(qw(install -d -o postgres -m 700), "$upper/files", "$upper/work");
	my $mounted = system(qw(mount -t overlay overlay -o), "redirect_dir=off,lowerdir=$data,upperdir=$upper/files,workdir=$upper/work", $data) == 0;
	is_refused('base', 'a lower layer of an overlay') if $mounted;
	QuantaCluster::run_ok(qw(umount -l), $_) for $mounted ? $data : (), $upper;
	skip('needs the overlay file system', 2) if !$mounted;
}

$c->start(2);
$c->join_fresh(2, 1);
is($c->sql(2, 'TABLE t'), 1, 'with ordinary directories, the same server joins');
done_testing();
