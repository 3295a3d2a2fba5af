# A drained node loses its read sessions, the primary role and the clients of its router.  It is elected only if no
# other node can be.
use strict;
use warnings;
use JSON::PP;
use QuantaAuto;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "autovacuum = off\nquantadb.router_rebalance = off\nquantadb.router_drain_delay = 0");
$c->await_routers(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x; CREATE ROLE watcher LOGIN IN ROLE pg_monitor');
my $token = $c->sql(1, q{SELECT quantadb_api_token('admin')});

sub error_of { my ($sql) = @_; return ($c->sql_try(1, $sql))[2] }
sub program { my (@arguments) = @_; return join ' ', quantadb($c, @arguments) }
sub post { my ($to, $body) = @_; return $c->http(1, $to, '-m', 90, '-H', "Authorization: Bearer $token", '-d', $body) }
sub drain { my ($i) = @_; return $c->sql(1, "SELECT quantadb_drain('n$i', 100) IS NULL", timeout => 150) }

sub health
{
	my ($i) = @_;
	return join ' ', map { ($c->http($i, "/$_"))[0] } qw(replica read-only readiness liveness);
}

sub node_of
{
	my ($session) = @_;
	my $port = $session->sql('SHOW port');
	return (grep { $c->node($_)->{sql} == $port } $c->all)[0];
}

# Replicas take turns.
sub reader_on
{
	my ($i) = @_;
	my $session;
	$c->wait_for(sub { node_of($session = QuantaSession->new($c, 1, options => '-c quantadb.route=replica')) == $i },
		60, "a reader on n$i");
	return $session;
}

subtest 'bad requests' => sub {
	like(error_of(q{SELECT quantadb_drain('n9')}), qr/42704.*node "n9" does not exist/s, 'an unknown name');
	like(error_of('SELECT quantadb_drain(NULL)'), qr/22004/, 'no name');
	like(error_of(q{SELECT quantadb_drain('n2', -1)}), qr/22023/, 'a negative wait');
	like(error_of(q{BEGIN; SELECT quantadb_drain('n2')}), qr/25001/, 'a transaction block');
	like(program(1, qw(drain n2 -U watcher)), qr/^2 .*permission denied/s, 'a role that only monitors');
	is(($c->http(1, '/cluster/drain', '-d', '{"node": "n2"}'))[0], 401, 'no token');
	is((post('/cluster/drain', '{}'))[0] . ' ' . (post('/cluster/drain', '{"node": "n9"}'))[0], '400 404', 'bodies');
	like(program(1, qw(undrain n2)), qr/^0 Node n2 is in service/, 'a node that is not drained can be undrained');
	is($c->sql(1, q{SELECT count(*) FROM quantadb_journal WHERE event ~ 'drain'}), 0, 'nothing has changed');
};

subtest 'read sessions' => sub {
	my ($idle, $busy) = map { reader_on(2) } 1, 2;
	$idle->sql(q{SET work_mem = '7MB'});
	$busy->sql('BEGIN; SELECT 1');
	$c->sql(1, q{SELECT quantadb_drain(' N2 ', 0)});
	$c->sql_becomes(1, 'SELECT node, remaining FROM quantadb_drains', 'n2|it has 1 routed session', 'a block stays');
	like(program(1, qw(drain n2 --timeout=0.1)), qr/^1 .*incomplete: it has \d routed session/s, 'the program says so');
	like(program(1, 'status'), qr/^n2 .*the node is draining.*^node n2 is draining: it has \d routed session/ms,
		'and so does the status');
	is(node_of($busy) . $busy->ask('COMMIT'), '2C:COMMIT Z:I', 'it ends undisturbed');
	is(drain(2), 't', 'then the drain is complete');
	is($c->sql(2, 'SELECT count(*) FROM quantadb_routed_sessions'), 0, 'no session is left');
	is($idle->sql('SHOW work_mem'), '7MB', 'a session keeps its state');
	is(health(2), '503 503 503 200', 'load balancers move away');
	$c->wait_for(sub { ($c->http(2, '/readiness'))[1] =~ /"this node is drained"/ }, 60, 'and can tell why');

	my @auto = map { QuantaAuto->new($c, 1) } 1, 2;
	$auto[$_]->on_replica("m$_", query("SELECT 1 --m$_")) for 0, 1;
	$auto[1]->sql('UPDATE t SET x = 2');
	is(drain(3), 't', 'the last replica is drained, although the sessions with the route auto are idle');
	is(node_of($idle) . node_of($busy), '11', 'its readers are on the primary');
	is($_->sql('TABLE t'), 2, 'auto reads on') for @auto;
	is($c->sql(3, 'SELECT count(*) FROM quantadb_routed_sessions'), 0, 'but not on a drained node');
};

subtest 'with both standbys drained' => sub {
	like(error_of(q{SELECT quantadb_drain('n1')}), qr/55000.*only candidate/s, 'the primary cannot be drained');
	like(error_of("SELECT quantadb_promote('n2', $_)"), qr/"n2" is drained/, "no switchover with force $_")
	  for qw(false true);
	like(program(1, 'status'), qr/^n2 .*the node is drained.*^node n3 is drained/ms, 'status shows them');
	is(join(' ', map { $_->{node} } @{ $c->status(1)->{drains} }), 'n2 n3', 'so does HTTP');
	is(join('', ($c->http(1, '/metrics'))[1] =~ /^quantadb_member_drained\{.*\} (\d)$/mg), '011', 'and the metric');

	$c->sql(1, 'UPDATE t SET x = 3');
	$c->kill_all(1);
	my $p = $c->await_primary;
	is($c->sql($p, 'TABLE t'), 3, 'a drained node is elected, with the commit that it helped to acknowledge');
	$c->becomes(sub { health($p) }, '503 200 200 200', 'it takes clients');
	$c->sql_becomes($p, "SELECT remaining FROM quantadb_drains WHERE node = 'n$p'", qr/it is the primary: .*n1/,
		'and says why');
	$c->start(1);
	$c->becomes(sub { $c->state(1) }, 'primary', 'it hands over when it can');
	$c->wait_complete;
	is(health($p), '503 503 503 200', 'and is still drained after its restart');
};

subtest 'the primary' => sub {
	is((post('/cluster/undrain', '{"node": "n3"}'))[0], 200, 'n3 is undrained');
	$c->becomes(sub { health(3) }, '200 200 200 200', 'and takes clients');
	my $reader = reader_on(3);
	my ($writer, $idle, $busy) = map { QuantaSession->new($c, $_) } 3, 1, 1;
	$busy->sql('BEGIN; INSERT INTO t VALUES (0); DELETE FROM t WHERE x = 0');
	$c->sql_becomes(1, q{SELECT state, why_not FROM quantadb_nodes WHERE name = 'n3'}, 'replica|',
		'n1 sees a successor');
	$writer->sql('BEGIN; CREATE TABLE report ()');
	$c->sql(1, q{SELECT quantadb_drain('n1', 0)});
	$c->sql_becomes(1, q{SELECT remaining FROM quantadb_drains WHERE node = 'n1'}, qr/could not be replayed/,
		'the switchover waits for a transaction that it would abort');
	is($writer->ask('COMMIT'), 'C:COMMIT Z:I', 'which commits');
	is($idle->answer, 'FATAL:57P01 closed', 'an idle client of its router is closed');
	$c->sql_becomes(3, q{SELECT remaining FROM quantadb_drains WHERE node = 'n1'}, 'its router has 1 client',
		'the drain waits for a transaction');
	like((QuantaCluster::psql($c->conninfo_routed(1), 'SELECT 1'))[2], qr/node is drained/, 'a login is refused');
	is((QuantaCluster::psql($c->conninfo_routed(1, 3), 'SELECT 1'))[1], 1, 'so that a client tries its next host');
	is($busy->ask('COMMIT') . ' ' . $busy->answer, 'C:COMMIT Z:I FATAL:57P01 closed', 'the transaction ends first');
	like(program(1, qw(drain n1)), qr/^0 .*Node n1 is drained/s, 'then the drain is complete');
	$c->becomes(sub { $c->primary }, 3, 'the node that is not drained takes over');
	is($writer->sql('UPDATE t SET x = x + 1 RETURNING x'), 4, 'a routed session follows');
	$c->wait_complete;
	$c->becomes(sub { decode_json((post('/cluster/drain', '{"node": "n1"}'))[1])->{finished} }, 1,
		'a drain can be repeated');
	is($c->sql(3, q{SELECT string_agg(event || ' ' || node, ', ' ORDER BY number)
			FROM quantadb_journal WHERE event ~ 'drain'}),
		'drain n2, drain n3, undrain n3, drain n1', 'the journal has each change once');
};

done_testing();
