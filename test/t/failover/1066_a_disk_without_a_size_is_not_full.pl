# A file system that reports no size, such as ramfs, is not taken for a full one.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2);
my $data = $c->node(2)->{data};
$c->create_first(1);
$c->init(1);
mkdir $data or die "could not create $data: $!";
QuantaNet::run(qw(mount -t ramfs -o mode=0700 ramfs), $data);
QuantaNet::run('chown', 'postgres:', $data);
$c->create_first(2);
$c->sql(2, 'CREATE EXTENSION quantadb');
unlike(($c->ask_join(2, 1))[2], qr/disk space/, 'a server on it can be cloned') or die;
$c->wait_for(sub { $c->state(2) eq 'replica' }, 120, 'n2 streams');
$c->sql(1, q{SELECT quantadb_set_role('n2', 'voter')});
$c->wait_complete;
$c->promote(2);
ok($c->write_ok(2), 'and become the primary');
is($c->sql(2, q{SELECT cause FROM quantadb_problems WHERE node = 'n2' AND cause ~ 'free'}), '', 'it has no problem');
unlike(($c->http(2, '/metrics'))[1], qr/^quantadb_disk_(?:free|size)_bytes/m, 'and no metric with a false size');
$c->stop(2, 'immediate');
system('umount', $data);
done_testing();
