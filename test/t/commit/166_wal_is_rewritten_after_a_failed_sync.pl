# A WAL sync fails once.  Linux then serves the unwritten data from its cache, and the next sync succeeds, so
# the server must write that WAL again before it counts toward a quorum.
use strict;
use warnings;
use FindBin;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1);
my $dir = "$c->{dir}/sync";
mkdir $dir or die $!;
QuantaCluster::run_ok('cc', '-shared', '-fPIC', '-O1', '-Wall', '-o', "$c->{dir}/bad_sync.so", "$FindBin::RealBin/../../lib/c/bad_sync.c", '-ldl');
{
	local @ENV{qw(LD_PRELOAD QDB_SYNC_DIR)} = ("$c->{dir}/bad_sync.so", $dir);
	$c->create_first(1);
}
$c->init(1);
$c->sql(1, 'CREATE TABLE t (x int); INSERT INTO t VALUES (1)');
my $postmaster = $c->postmaster(1);

QuantaCluster::append_file("$dir/armed", '');
my ($code, undef, $err) = $c->sql_try(1, 'INSERT INTO t VALUES (2)', timeout => 30);
isnt($code, 0, 'the commit is not acknowledged');
ok(!-e "$dir/armed", 'since its sync has failed');
$c->wait_for(sub { $c->state(1) eq 'primary' && $c->write_ok(1) }, 60, 'n1 is primary again');
is($c->postmaster(1), $postmaster, 'in the same postmaster');
ok(-e "$dir/healed" && !-e "$dir/lost", 'which has written and synced that WAL again');
is($c->sql(1, 'SELECT min(x) FROM t'), '1', 'what was acknowledged is there');
done_testing();
