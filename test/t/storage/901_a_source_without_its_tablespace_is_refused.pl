# A rewind removes the files that its source does not list.  If the source has lost the volume of a tablespace while it
# runs, those can be the last copy.
use strict;
use warnings;
use QuantaCluster;
use QuantaPages qw(await_lengths);
use Test::More;

# The primary stays although its volume is gone, as it does if no other node can take over.
my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nquantadb.stall_timeout = 0
	quantadb.scrub_rate = 0\nquantadb.warm_interval = 0\n");
my $node = $c->node(1);
QuantaCluster::run_ok(@{ $node->{enter} }, 'mkdir', "$c->{dir}/space");
$c->sql(1, $_)
  for "CREATE TABLESPACE space LOCATION '$c->{dir}/space'", 'CREATE TABLE far (k int, v int) TABLESPACE space',
  'INSERT INTO far SELECT generate_series(1, 2000), 1', 'VACUUM FREEZE far', 'CHECKPOINT';
my $file = "$node->{data}/" . $c->sql(1, q{SELECT pg_relation_filepath('far')});
$c->wait_replayed($_, 1) for 2, 3;
my $p = $c->diverge(1, 'CREATE TABLE lost ()', 'CHECKPOINT');
$c->sql($p, 'CHECKPOINT');
await_lengths($c, $p);

my ($version) = glob($c->node($p)->{data} . '/pg_tblspc/*/PG_*');
rename($version, "$c->{dir}/unmounted") or die "rename: $!";
$c->start(1);
$c->wait_for(sub { $c->log_of(1) =~ /Rewind failed: .*tablespace|applying \d+ steps.*Stream connected/s },
	120, 'n1 tries to rewind');
like($c->log_of(1), qr/Rewind failed: .*the data is damaged on .*directory "pg_tblspc\S+" of tablespace \d+ does not/,
	'the source refuses, and says why');
ok(-s $file, 'the former primary keeps its copy of the table');

rename("$c->{dir}/unmounted", $version) or die "rename: $!";
$c->wait_complete;
is($c->sql(1, 'SELECT sum(v) FROM far'), 2000, 'it rejoins with all rows');

done_testing();
