# A session with the route auto survives a stalled or lost replica, its release, and a failover.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nquantadb.router_timeout = 2min");
$c->await_routers;
$c->sql(1, 'CREATE TABLE t (x int); CREATE TABLE fixed AS SELECT 1 AS x');
my $s = QuantaAuto->new($c, 2, 'read_consistency=session');
my $marks = 0;

sub read_there
{
	my (@before) = @_;
	$marks++;
	return $s->on_replica("m$marks", map { query($_) } @before, "TABLE fixed --m$marks");
}

read_there();
$c->sql($_, 'SELECT pg_wal_replay_pause()') for 2, 3;
$s->sql('INSERT INTO t VALUES (1)');
is($s->sql('TABLE t'), 1, 'a read leaves a stalled replica');
$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;

read_there('BEGIN');
for my $i (2, 3)
{
	$c->stop($i);
	$c->start($i);
	$c->wait_complete;
}
is($s->ask('INSERT INTO t VALUES (2)') . $s->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I',
	'a block survives its replica');

$s = QuantaAuto->new($c, 2);
$s->sql(q{SET application_name = 'kept'});
read_there();
$c->sql(2, q{ALTER SYSTEM SET quantadb.router_release_after = '100ms'});
$c->sql(2, 'SELECT pg_reload_conf()');
$c->sql_becomes($_, q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'kept'}, 0,
	"the pool releases it on n$_") for $c->all;
$c->sql(2, 'ALTER SYSTEM RESET quantadb.router_release_after');
$c->sql(2, 'SELECT pg_reload_conf()');
is($s->sql('SHOW application_name'), 'kept', 'a released session continues');

read_there();
$c->kill_all(1);
is($s->ask('INSERT INTO t VALUES (3)'), 'C:INSERT 0 1 Z:I', 'a write finds the next primary');
is(read_there(), 'T D:1 C:SELECT 1 Z:I', 'and reads return to a replica');
is($c->sql($c->await_primary, 'SELECT array_agg(x ORDER BY x) FROM t'), '{1,2,3}', 'each row is stored once');
done_testing();
