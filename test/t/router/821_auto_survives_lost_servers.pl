# A session with the route auto survives a stalled or lost replica, its release, a full pool, and a failover.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "autovacuum = off\nquantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min");
$c->await_routers;
$c->sql(1, 'CREATE TABLE t (x int); CREATE TABLE late (x int); CREATE TABLE fixed AS SELECT 1 AS x');
my $s = QuantaAuto->new($c, 2, 'read_consistency=session');
my $marks = 0;

sub read_there
{
	my ($session, @before) = @_;
	$marks++;
	return $session->on_replica("m$marks", map { query($_) } @before, "TABLE fixed --m$marks");
}

sub set_pool_size
{
	my ($size) = @_;
	$c->sql(2, "ALTER SYSTEM SET quantadb.router_pool_size = $size");
	return $c->sql(2, 'SELECT pg_reload_conf()');
}

my $hasty = QuantaAuto->new($c, 2);
read_there($_) for $s, $hasty;
$hasty->sql('SET statement_timeout = 800');
$c->sql($_, 'SELECT pg_wal_replay_pause()') for 2, 3;
$c->sql(1, 'INSERT INTO late VALUES (7)');

# A stalled machine can exceed this timeout on any server.
$c->wait_for(sub { $hasty->ask('TABLE late') =~ /D:7 / }, 90, 'a read leaves a replica before its statement_timeout');
undef $hasty;
$s->sql('INSERT INTO t VALUES (1)');
is($s->sql('TABLE t'), 1, 'a read leaves a stalled replica');
$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;

read_there($s, 'BEGIN');
for my $i (2, 3)
{
	$c->stop($i);
	$c->start($i);
	$c->wait_complete;
}
$c->await_routers(2);
is($s->ask('INSERT INTO t VALUES (2)') . $s->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I',
	'a block survives its replica');

$s = QuantaAuto->new($c, 2);
$s->sql(q{SET application_name = 'kept'});
read_there($s);
$c->sql(2, q{ALTER SYSTEM SET quantadb.router_release_after = '100ms'});
$c->sql(2, 'SELECT pg_reload_conf()');
$c->sql_becomes($_, q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'kept'}, 0,
	"the pool releases it on n$_") for $c->all;
$c->sql(2, 'ALTER SYSTEM RESET quantadb.router_release_after');
$c->sql(2, 'SELECT pg_reload_conf()');
is($s->sql('SHOW application_name'), 'kept', 'a released session continues');

my ($reading, $writing) = map { QuantaAuto->new($c, 2) } 1 .. 2;
read_there($reading, 'BEGIN');
set_pool_size(1);
$c->sql_becomes(2, 'SELECT released FROM quantadb_router', 2, 'a block on a replica keeps its place in the pool');
$s->put(query('SELECT max(x) FROM t'));
$c->sql_becomes(2, 'SELECT queued FROM quantadb_router', 1, 'a request waits for it');
is($reading->ask('INSERT INTO t VALUES (3)') . $reading->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I',
	'the block continues on the primary without waiting');
is($s->answer, 'T D:3 C:SELECT 1 Z:I', 'and then the request has its turn');
set_pool_size(10);

read_there($s);
read_there($_, 'BEGIN') for $reading, $writing;
$writing->sql('INSERT INTO t VALUES (4)');

# The replay of these blocks runs on one server, and must give what two servers have given.
$c->sql(1, q{CREATE FUNCTION counts() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN count(*) FROM fixed; END'});
my $set = q{SELECT set_config('app.tenant', 'a', true)};
my @blocks = ([ 'BEGIN READ WRITE', $set ], [ 'BEGIN', $set ], [ 'BEGIN', 'SELECT counts()' ]);
my @tenants = map { QuantaAuto->new($c, 2) } @blocks;
for my $i (0 .. $#blocks)
{
	$marks++;
	$tenants[$i]->sql(q{SET app.tenant = ''});
	$tenants[$i]->on_replica("m$marks", query($blocks[$i][0]), query("$blocks[$i][1] --m$marks"));
	$tenants[$i]->sql($_) for 'INSERT INTO late VALUES (8)', $set;
}
my $idle = QuantaAuto->new($c, 2);
read_there($idle, 'BEGIN');
my $running = QuantaAuto->new($c, 2);
my $sleeps = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};

# Returns true if a replica has got the request.
sub begin_sleeping
{
	my @nodes;
	read_there($running);
	$running->put(query('BEGIN; SELECT pg_sleep(600)'));
	$c->wait_for(sub { @nodes = grep { $c->sql($_, $sleeps) } $c->all }, 90, 'the request sleeps');
	return 1 if $nodes[0] != 1;
	$running->cancel;
	$running->answer;
	return $running->sql('ROLLBACK');
}
$c->wait_for(\&begin_sleeping, 90, 'a replica gets the request');
my $killed = $c->sql(1, 'SELECT now()');
$c->kill_all(1);
$_->put(query('COMMIT')) for @tenants;
$reading->put(query('INSERT INTO t VALUES (5)'));
is($writing->ask('COMMIT'), 'C:COMMIT Z:I', 'a block that has used both servers survives a failover');
is($reading->answer . $reading->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I', 'so does one that was on a replica');
is($tenants[$_]->answer, 'C:COMMIT Z:I', "and one with @{ $blocks[$_] }") for 0 .. $#blocks;
is($s->ask('INSERT INTO t VALUES (6)'), 'C:INSERT 0 1 Z:I', 'a write finds the next primary');
like($s->ask('BEGIN; LOCK fixed NOWAIT'), qr/E:55P03/, 'which has the lock of a block that was idle on a replica');
$s->sql('ROLLBACK');
is($idle->ask('TABLE fixed') . $idle->ask('COMMIT'), 'T D:1 C:SELECT 1 Z:TC:COMMIT Z:I', 'and that block continues');
my $primary = $c->await_primary;
$c->sql_becomes($primary, "$sleeps AND query_start > '$killed'", 1, 'a request on a replica starts again there');
$running->cancel;
like($running->answer, qr/E:57014 Z:E$/, 'and can be canceled');
is(read_there($s), 'T D:1 C:SELECT 1 Z:I', 'and reads return to a replica');
is($c->sql($primary, 'SELECT array_agg(x ORDER BY x) FROM t'), '{1,2,3,4,5,6}', 'each row is stored once');
done_testing();
