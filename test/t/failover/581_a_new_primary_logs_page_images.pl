# A standby recovers from a torn page, although the page was changed by a new primary that has an older
# restartpoint and has not begun its first checkpoint.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

plan skip_all => 'a promotion on PostgreSQL 19 waits for a stopped checkpointer' if QuantaCluster::server_version() >= 19;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\ncheckpoint_timeout = 1h\n");
$c->sql(1, 'CREATE TABLE t (n int)');
for my $i (2, 3)
{
	$c->sql(1, $_) for "INSERT INTO t VALUES ($i)", 'CHECKPOINT';
	$c->wait_replayed($i, 1);
	$c->sql($i, 'CHECKPOINT');
}
my $redo = 'SELECT redo_lsn FROM pg_control_checkpoint()';
isnt($c->sql(2, $redo), $c->sql(3, $redo), 'n3 has a later restartpoint than n2');
my $file = $c->node(3)->{data} . '/' . $c->sql(3, q{SELECT pg_relation_filepath('t')});

my $checkpointer = $c->stop_idle_process(2, 'checkpointer');
$c->promote(2);
$c->sql(2, 'INSERT INTO t VALUES (4)');
$c->wait_replayed(3, 2);
$c->kill_all(3);
kill 'CONT', $checkpointer;

# With an image in the WAL, recovery does not depend on what a write has left of the page.
open my $table, '+<', $file or die "$file: $!";
seek $table, 4096, 0 or die "$file: $!";
print {$table} "\0" x 4096;
close $table or die "$file: $!";

$c->start(3);
$c->wait_replayed(3, 2);
is($c->sql(3, 'SELECT array_agg(n ORDER BY n) FROM t'), '{2,3,4}', 'n3 recovers all rows of the page');
done_testing();
