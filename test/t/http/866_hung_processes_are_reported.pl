# While one of QuantaDB's processes hangs, no check says that all is well, and a replaced primary accepts no writes.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => 'max_prepared_transactions = 1');
$c->sql(1, $_) for 'CREATE TABLE t (x int)', q{SELECT quantadb_set('durability', 'async')};
$c->becomes(sub { ($c->http($_, '/readiness'))[0] }, 200, "n$_ is ready") for $c->all;

sub answer { return join ' ', $c->http(@_) }
sub causes { return $c->sql(1, "SELECT string_agg(cause, '; ' ORDER BY cause) FROM quantadb_problems WHERE $_[0]") }

subtest 'the router, the HTTP server and the streamer' => sub {
	$c->await_routers(2);
	my @hung = ($c->hang($c->routers(2)), $c->hang_worker(1, 'http'), $c->hang_worker(3, 'streamer'));
	$c->becomes(sub { answer(2, '/readiness') }, qr/^503 .*router is not responding/, 'its node is not ready');
	is(($c->http(2, '/replica'))[0], 200, 'but still a replica');
	$c->becomes(sub { causes(q{name IN ('router_down', 'worker_stuck')}) },
		qr/n1 .*quantadb http; .*n3 .*quantadb streamer; the router of node n2 is not responding$/, 'all are listed');
	kill 'CONT', @hung;
	$c->becomes(sub { causes(q{name IN ('router_down', 'worker_stuck')}) }, '', 'the problems leave');
	$c->becomes(sub { ($c->http(2, '/readiness'))[0] }, 200, 'and the node is ready');
};

subtest 'the coordinator of a standby' => sub {
	my $hung = $c->hang_worker(2, 'coordinator');
	$c->becomes(sub { ($c->http(2, '/liveness'))[0] }, 503, '/liveness fails');
	like(answer(2, $_), qr/^503 .*coordinator/, "so does $_") for qw(/replica /read-only /readiness /cluster/health);
	like(answer(2, '/metrics'), qr/^quantadb_healthy 0$/m, 'the node does not silence the alert about the primary');
	is($c->sql(2, 'SELECT "primary", can_lose FROM quantadb_status()'), '|0', 'it names no primary');
	is($c->sql(2, 'SELECT name FROM quantadb_nodes WHERE connected'), 'n2', 'and reaches no other member');
	kill 'CONT', $hung;
	$c->becomes(sub { ($c->http(2, '/replica'))[0] }, 200, 'until the coordinator runs again');
	$c->wait_complete;
};

subtest 'the coordinator of the primary' => sub {
	$c->sql(1, q{BEGIN; INSERT INTO t VALUES (2); PREPARE TRANSACTION 'early'});
	my $hung = $c->hang_worker(1, 'coordinator');
	$c->wait_for(sub { grep { $c->state($_) eq 'primary' } 2, 3 }, 60, 'the others have a primary');
	$c->becomes(sub { ($c->http(1, '/liveness'))[0] }, 503, '/liveness fails');
	is($c->state_now(1), 'fenced', 'the former primary does not claim the role');
	like(($c->sql_try(1, 'INSERT INTO t VALUES (1)'))[2], qr/25006/, 'and acknowledges no asynchronous commit');
	like(($c->sql_try(1, q{COMMIT PREPARED 'early'}))[2], qr/25006/, 'not even that of a prepared transaction');
	kill 'CONT', $hung;
	$c->becomes(sub { $c->state(1) }, 'replica', 'it rejoins');
};
done_testing();
