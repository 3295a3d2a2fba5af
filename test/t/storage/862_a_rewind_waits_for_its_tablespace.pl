# A machine that fails while it applies a rewind can come back without a tablespace.  The rest of the plan must not
# go below the mount point: the member would serve zeros, and after a mount the rows that it should have discarded.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
my $node = $c->node(1);
my $space = "$c->{dir}/space";
QuantaCluster::run_ok(@{ $node->{enter} }, 'mkdir', $space);
$c->sql(1, $_)
  for "CREATE TABLESPACE space LOCATION '$space'", 'CREATE TABLE far (k int, v int) TABLESPACE space',
  'INSERT INTO far SELECT generate_series(1, 2000), 1', 'VACUUM FREEZE far', 'CHECKPOINT';
$c->wait_replayed($_, 1) for 2, 3;
$c->diverge(1, 'DELETE FROM far WHERE k < 100', 'VACUUM far', 'CHECKPOINT');

sub stop_at { return QuantaCluster::append_file("$node->{data}/node.conf", "quantadb.debug_apply_stop = $_[0]\n") }

stop_at(0);
$c->pg_ctl(1, '-W', '-l', $node->{log}, 'start') or die 'could not start n1';
$c->wait_for(sub { $c->log_of(1) =~ /applying \d+ steps/ && !$c->postmaster(1) }, 120, 'n1 dies before the first step');
stop_at(-1);

my ($version) = glob("$space/PG_*");
rename($version, "$c->{dir}/unmounted") or die "rename: $!";
ok(!$c->pg_ctl(1, '-w', '-l', $node->{log}, 'start'), 'the member does not start without the tablespace');
ok(!-e $version, 'and writes nothing below the mount point');
rename("$c->{dir}/unmounted", $version) or die "rename: $!";
$c->start(1);
$c->wait_complete;
is($c->sql(1, 'SELECT sum(v) FROM far'), 2000, 'the rewind is completed when the tablespace is back');

done_testing();
