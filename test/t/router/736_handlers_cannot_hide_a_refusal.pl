# An exception handler cannot turn a server's refusal of a read or a write into success.  A routed session moves instead,
# and a direct one ends.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.router_timeout = 2min\nquantadb.router_rebalance = off");
$c->await_routers;
$c->sql(1, q{CREATE TABLE t AS SELECT 1 AS x;
	CREATE FUNCTION run(command text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN EXECUTE command INTO command; RETURN command; END $$;
	CREATE FUNCTION try(command text) RETURNS text LANGUAGE plpgsql
		AS $$ BEGIN RETURN run(command); EXCEPTION WHEN OTHERS THEN RETURN 'none'; END $$});
$c->wait_replayed($_, 1) for 2, 3;

sub direct
{
	my ($i, @parameters) = @_;
	local $c->node($i)->{router} = $c->node($i)->{sql};
	return QuantaSession->new($c, $i, @parameters);
}

my @limit = ('quantadb.max_replica_lag' => '1MB');
my ($read, $write) = (q{SELECT try('TABLE t')}, q{SELECT try('INSERT INTO t VALUES (2) RETURNING x')});
is(direct(2)->sql($write), 'none', 'a function can catch that its server is a standby');

my $routed;
$c->wait_for(sub { ($routed = QuantaSession->new($c, 1, 'quantadb.route' => 'replica', @limit))->sql('SELECT pg_is_in_recovery()') eq 't' },
	60, 'the router uses a replica');
for my $i (2, 3)
{
	$c->sql($i, 'SELECT pg_wal_replay_pause()');
	$c->wait_for(sub { $c->sql($i, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 60, "n$i pauses");
}
$c->sql(1, q{SELECT pg_logical_emit_message(true, 'filler', repeat('x', 2000000))});
for my $i (2, 3)
{
	$c->wait_for(sub { direct($i, @limit)->ask('TABLE t') =~ /E:55000/ }, 60, "n$i lags");
}
is($routed->ask($read), 'T D:1 C:SELECT 1 Z:I', 'a routed read leaves a replica that lags');
is(direct(2, @limit)->ask($read), 'T FATAL:55000 closed', 'a direct one ends its session');
is(direct(2, @limit)->ask(q{BEGIN; SAVEPOINT a; SELECT try('SELECT 1'); SELECT try('SELECT 1 / 0'); SELECT run('TABLE t')}),
	'C:BEGIN C:SAVEPOINT T D:1 C:SELECT 1 T D:none C:SELECT 1 T E:55000 Z:E', 'but not for a savepoint, or for handlers that have ended');

my ($writer, $plain) = (direct(1), direct(1));
$c->kill_all($_) for 2, 3;

# Until the fence, a statement that changes no row succeeds without a quorum.
my $empty = q{SELECT run('DELETE FROM t WHERE false RETURNING x')};
$c->wait_for(sub { $plain->ask($empty) eq 'T E:25006 Z:I' }, 90, 'the fenced primary refuses a write without a handler');
is($writer->ask($write), 'T FATAL:25006 closed', 'a write that it refuses within a handler is not skipped');
done_testing();
