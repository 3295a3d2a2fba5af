# A block that has begun on a replica continues on the primary, whatever has been locked and committed there meanwhile.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "autovacuum = off\nhot_standby_feedback = on\nmax_locks_per_transaction = 512\n"
	  . "quantadb.switchover_grace = 5s\nquantadb.router_timeout = 2min");
$c->await_routers;
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE log (x int)');
my $admin = QuantaSession->new($c, 3);
my $admin_pid = $admin->sql('SELECT pg_backend_pid()');
my $marks = 0;

sub read_there
{
	my ($session, $sql, @before) = @_;
	$marks++;
	return $session->on_replica("m$marks", map { query($_) } @before, "$sql --m$marks");
}

sub writes
{
	my ($session, $table, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is($session->ask("INSERT INTO $table VALUES (2)") . $session->ask('COMMIT'), 'C:INSERT 0 1 Z:TC:COMMIT Z:I',
		$what);
}

# A backend that is stopped holds no stand-in, so its block is like one that has just begun.
my $app = QuantaAuto->new($c, 3);
my $pid = unpack('N', $app->{key});
read_there($app, 'SELECT 1');
QuantaCluster::halt($pid);
$app->sql('BEGIN; TABLE t');
$admin->sql(q{DO $$BEGIN FOR i IN 1 .. 4200 LOOP
	EXECUTE format('CREATE TABLE restored_%s (x int) PARTITION BY LIST (x)', i); END LOOP; END$$});
kill 'CONT', $pid;
writes($app, 'log', 'a block survives a transaction that has locked thousands of other tables');
$c->wait_complete;
done_testing();
