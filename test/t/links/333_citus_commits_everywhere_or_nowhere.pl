# With the real Citus, no worker commits ahead of the coordinator's decision or of its sequences, and a read
# writes nothing on a worker.
use strict;
use warnings;
use QuantaCitus qw(require_citus);
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

require_citus();

my $conf = "shared_preload_libraries = 'citus, quantadb'\ncitus.shard_count = 2\ncitus.recover_2pc_interval = -1\nmax_connections = 100";
my $c = QuantaCluster->new_cluster(n => 3, conf => $conf);
my $workers = QuantaCluster->new(n => 2, conf => $conf);
$c->sql(1, 'CREATE EXTENSION citus');
$c->sql(1, q{SELECT citus_set_coordinator_host('127.0.0.1', } . $c->node(1)->{sql} . ')');
for my $i ($workers->all)
{
	$workers->create_first($i);
	$workers->sql($i, 'CREATE EXTENSION citus; CREATE TABLE log (x text)');
	$c->sql(1, q{SELECT citus_add_node('127.0.0.1', } . $workers->node($i)->{sql} . ')');
}

# Keys 1 and 2 are on different workers.  A worker refuses to commit the value "refuse", and any DELETE.
$c->sql(1, $_) for (
	'CREATE TABLE t (k int, x text, serial bigserial)',
	'CREATE TABLE numbered (k int, id bigint GENERATED ALWAYS AS IDENTITY)',
	'CREATE TABLE reference (x text)',
	'CREATE TABLE plain (x text)',
	'CREATE TABLE triggering (x text)',
	q{SELECT create_distributed_table('t', 'k'), create_distributed_table('numbered', 'k'), create_reference_table('reference')},
	q{INSERT INTO t VALUES (1, 'base'), (2, 'base')},
	'CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE serialization_failure; END $$',
	q{SELECT run_command_on_placements('t', $$CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON %s INITIALLY DEFERRED
		FOR EACH ROW WHEN (NEW.x = 'refuse') EXECUTE FUNCTION public.refuse()$$)},
	q{SELECT run_command_on_placements('t', 'CREATE TRIGGER keep BEFORE DELETE ON %s EXECUTE FUNCTION public.refuse()')},
	'CREATE FUNCTION forward() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t VALUES (1, NEW.x); RETURN NULL; END $$',
	'CREATE TRIGGER a AFTER INSERT ON triggering FOR EACH ROW EXECUTE FUNCTION forward()',
	'CREATE TRIGGER b AFTER INSERT ON triggering FOR EACH ROW EXECUTE FUNCTION refuse()',
	'CREATE ROLE app LOGIN',
	'GRANT SELECT, INSERT ON t, plain, reference, triggering TO app',
	'GRANT USAGE ON t_serial_seq TO app');
$c->await_routers;

sub rows { return $c->sql(1, "SELECT count(*) FROM t WHERE x = '$_[0]'") }
sub prepared { return $c->sql(1, 'SELECT count(*) FROM pg_dist_transaction') }

my $app = QuantaSession->new($c, 3, user => 'app');
my $read = 'SELECT count(*) FROM t WHERE k = 1';
like($app->ask("BEGIN; $read; INSERT INTO t SELECT * FROM unnest(ARRAY[1, 2], ARRAY['refuse', 'half']); COMMIT"), qr/E:40001 Z:I$/,
	'INSERT ... SELECT after a read');
$app->sql("BEGIN; $read");
$app->put(query('COPY t (k, x) FROM STDIN'), message('d', "1\trefuse\n2\thalf\n"), message('c', ''))->answer;
is($app->ask('COMMIT'), 'E:40001 Z:I', 'COPY after a read');
is($app->ask(q{INSERT INTO t SELECT 3 - k, CASE k WHEN 2 THEN 'refuse' ELSE 'half' END FROM t WHERE x = 'base' LIMIT 2}), 'E:40001 Z:I',
	'a statement that reads and copies');
is($app->ask(q{INSERT INTO triggering VALUES ('half')}), 'E:40001 Z:I', 'a write in an AFTER trigger');
like($app->put(parse('', 'INSERT INTO t VALUES ($1, $2)'), execute('', 2, 'half'), execute('', 1, 'refuse'), sync())->answer, qr/E:40001 Z:I$/,
	'a pipeline');
is(rows('half'), 0, 'none of these is half applied');

# Fields: name, request, number of transactions that are prepared on workers.
for my $case (
	[ 'a copy after a read', query("BEGIN; $read; INSERT INTO t SELECT * FROM unnest(ARRAY[1, 2], ARRAY['', '']); COMMIT"), 2 ],
	[ 'into a reference table', query(q{BEGIN; TABLE reference; INSERT INTO reference SELECT generate_series(1, 2); COMMIT}), 2 ],
	[ 'a write to a local table and a worker', query(q{BEGIN; INSERT INTO t VALUES (1, '', 0); INSERT INTO plain VALUES (''); COMMIT}), 1 ],
	[ 'a write to one worker', query("BEGIN; $read; INSERT INTO t VALUES (1, '', 0); COMMIT"), 0 ],
	[ 'with the extended protocol', parse('', q{INSERT INTO t VALUES (1, '', 0)}) . execute('') . sync(), 0 ])
{
	my ($name, $request, $expected) = @$case;
	my $before = prepared();
	like($app->put($request)->answer, qr/C:(COMMIT|INSERT 0 1) Z:I$/, "$name commits") or diag($app->{error});
	is(prepared() - $before, $expected, "and prepares on $expected workers");
}

$c->sql(1, $_) for (
	'CREATE FUNCTION put(k int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t VALUES (k, $x$put$x$); RETURN 0; END $$',
	'CREATE FUNCTION get(key int) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT max(x) FROM t WHERE k = key); END $$',
	'CREATE PROCEDURE call_put(k int) LANGUAGE plpgsql AS $$ BEGIN COMMIT; PERFORM put(k); END $$',
	(map { "SELECT create_distributed_function('$_(int)', '\$1', colocate_with => 't')" } qw(put get call_put)),
	'CREATE FUNCTION note(k int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.log VALUES (k); RETURN 0; END $$',
	'CREATE FUNCTION stable_note(k int) RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN RETURN public.note(k); END $$');
my $session = QuantaSession->new($c, 3);
like($session->ask($_), qr/E:25006 Z:I$/, "a worker refuses the write in $_")
  for 'SELECT note(k) FROM t', 'SELECT stable_note(k) FROM t WHERE k = 1', 'EXPLAIN ANALYZE SELECT stable_note(k) FROM t';

for my $i (1, 2)
{
	my $replica = $c->conninfo($i) . ' options=-cquantadb.route=replica';
	$c->wait_replayed(2, 1);
	like((QuantaCluster::psql($replica, $_))[2], qr/25006/, "with route=replica, n$i refuses $_")
	  for 'SELECT put(1)', 'SELECT * FROM put(1)', 'CALL call_put(1)';
	like((QuantaCluster::psql($replica, 'SELECT get(1)'))[1], qr/^base/, 'a distributed function can still read');
}
is(rows('put'), 0, 'and nothing is written');
$session->sql('PREPARE p AS SELECT put(1)');
$session->sql($_) for 'EXECUTE p', 'CALL call_put(1)', 'SET default_transaction_read_only = on';
like($session->ask('EXECUTE p'), qr/E:25006 Z:I$/, 'nor by a plan that was delegated earlier');
is(rows('put'), 2, 'other sessions write');

# After a checkpoint, the first nextval() writes the sequence's record.  The others take values that it covers.
my @requests = (q{INSERT INTO t VALUES (1, 'serial')}, q{INSERT INTO t VALUES (2, 'serial')}, 'INSERT INTO numbered VALUES (1)',
	q{INSERT INTO t VALUES (1, 'serial')}, 'INSERT INTO numbered VALUES (2)');
my @writers = map { QuantaSession->new($c, 3) } @requests;
$_->sql('SELECT') for @writers;
$writers[3]->sql(q{BEGIN; INSERT INTO t VALUES (1, 'open', 0)});
$writers[4]->sql(q{BEGIN; INSERT INTO t VALUES (2, 'open', 0)});
$c->sql(1, 'CHECKPOINT');
$c->signal_receivers('STOP', 1);
$writers[$_]->put(query($requests[$_])) for 0 .. $#requests;
$writers[$_]->put(query('COMMIT')) for 3, 4;
my $direct = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-q', '-d', $c->conninfo(1), '-c', $requests[0] ], '>', '/dev/null');
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query ~ '^(INSERT|COMMIT)'
	AND now() - query_start > '0.5 s'}, 6, 'writes with generated values wait');
my $stored = q{SELECT (SELECT count(*) FROM t WHERE x = 'serial') + (SELECT count(*) FROM numbered)};
is($c->sql(1, $stored), 0, 'no worker has a value that is not on a quorum');
$c->signal_receivers('CONT', 1);
$direct->finish;
$c->sql_becomes(1, $stored, 6, 'they continue when it is');

done_testing();
