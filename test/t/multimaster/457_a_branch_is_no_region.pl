# A branch of a region reaches no peer.  Its shared tables accept writes once it has removed the peers.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)]);
my $branch = QuantaCluster->new(n => 1);
my $data = $branch->node(1)->{data};
my $eu = $p->cluster('eu')->node(1)->{data};

$p->sql_all(q{CREATE TABLE t (k int PRIMARY KEY, v text); SELECT quantadb_share('t', 'latest')});
$p->converge;
$p->sql('us', q{INSERT INTO t VALUES (1, 'us')});
$p->converge;
$branch->node(1)->{sql} = 9000;
like(QuantaBackup->new($branch)->run([ 'branch', $eu, $data, 9000 ]), qr/^0 /, 'a region is branched');
QuantaCluster::append_file("$data/postgresql.conf", "unix_socket_directories = '$branch->{dir}'\nhba_file = '$eu/pg_hba.conf'\n");
$branch->start(1);

isnt(($branch->sql_try(1, q{SELECT quantadb_resync_peer('us')}))[0], 0, 'the branch cannot resynchronize with a peer');
like(($branch->sql_try(1, q{INSERT INTO t VALUES (2, 'branch')}))[2], qr/55000/, 'its shared table refuses writes');
$branch->sql(1, q{SELECT quantadb_remove_peer('us')});
is($branch->sql(1, q{UPDATE t SET v = 'branch' RETURNING k}), 1, 'until the peer is removed');

$p->sql('us', q{INSERT INTO t VALUES (3, 'us')});
$p->sql('eu', q{INSERT INTO t VALUES (4, 'eu')});
$p->converge;
$p->all_are(q{SELECT string_agg(k || v, ' ' ORDER BY k) FROM t}, '1us 3us 4eu', 'the regions still replicate, and have nothing of the branch');
is($branch->sql(1, 'SELECT count(*) FROM t'), 1, 'the branch receives nothing');
done_testing();
