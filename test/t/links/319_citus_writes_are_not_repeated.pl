# What tests 325 and 326 show with a stand-in, with the real Citus and in the plans that only it makes.
use strict;
use warnings;
use QuantaCitus qw(require_citus);
use QuantaCluster;
use QuantaSession qw(query parse execute sync);
use Test::More;

require_citus();

my $conf = "shared_preload_libraries = 'citus, quantadb'\nquantadb.router_timeout = 2min\ncitus.shard_count = 2\nmax_connections = 100";
my $c = QuantaCluster->new_cluster(n => 3, conf => $conf);
my $workers = QuantaCluster->new(n => 2, conf => $conf);
$c->sql(1, 'CREATE EXTENSION citus');
$c->sql(1, q{SELECT citus_set_coordinator_host('127.0.0.1', } . $c->node(1)->{sql} . ')');
for my $i ($workers->all)
{
	$workers->create_first($i);
	$workers->sql($i, 'CREATE EXTENSION citus');
	$c->sql(1, q{SELECT citus_add_node('127.0.0.1', } . $workers->node($i)->{sql} . ')');
}

# Keys 1 and 2 are on different workers.  A commit there waits for an advisory lock.
$c->sql(1, $_) for (
	'CREATE TABLE t (k int, x text)',
	q{SELECT create_distributed_table('t', 'k')},
	q{INSERT INTO t VALUES (1, 'base'), (1, 'debit'), (1, 'doomed')},
	'CREATE FUNCTION stall(int) RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN 0; END $$',
	'CREATE FUNCTION put(k int, x text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t VALUES (k, x); RETURN 0; END $$',
	'CREATE PROCEDURE call_put(k int, x text) LANGUAGE plpgsql AS $$ BEGIN INSERT INTO t VALUES (k, x); END $$',
	'CREATE FUNCTION stable_put(k int, x text) RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN RETURN put(k, x); END $$',
	q{SELECT create_distributed_function('stable_put(int, text)', 'k', colocate_with => 't')},
	q{SELECT create_distributed_function('put(int, text)', 'k', colocate_with => 't')},
	q{SELECT create_distributed_function('call_put(int, text)', 'k', colocate_with => 't')},
	'CREATE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NULL; END $$',
	q{SELECT run_command_on_placements('t',
		'CREATE CONSTRAINT TRIGGER stall AFTER INSERT OR UPDATE OR DELETE ON %s INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.at_commit()')});
$c->await_routers;

# Citus alone reports an internal error for the first of these commits, and success for the second.
$c->sql(1, $_) for (
	'CREATE TABLE refusing (k int, x text)',
	q{SELECT create_distributed_table('refusing', 'k', colocate_with => 't')},
	'CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE serialization_failure; END $$',
	q{SELECT run_command_on_placements('refusing',
		'CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON %s INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.refuse()')});
my $writer = QuantaSession->new($c, 3);
like($writer->ask(q{BEGIN; INSERT INTO refusing VALUES (1, 'x'); COMMIT}), qr/N E:40001 Z:I$/, 'a worker refuses a commit in one phase');
like($writer->ask('INSERT INTO refusing SELECT k, random() FROM t WHERE k = 1'), qr/^E:40001 Z:I$/, 'or in two');

my @lockers = map { IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-q', '-d', $workers->conninfo($_), '-c', 'SELECT pg_advisory_lock(1), pg_sleep(600)' ],
		'>', '/dev/null', '2>', '/dev/null') } $workers->all;

sub waiting
{
	my ($event) = @_;
	my $sum = 0;
	$sum += $workers->sql($_, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = '$event'") for $workers->all;
	return $sum;
}
$c->becomes(sub { waiting('PgSleep') }, 2, 'commits on the workers are blocked');

my $canceled = QuantaSession->new($c, 3);
$canceled->sql(q{BEGIN; INSERT INTO t VALUES (1, 'canceled'), (2, 'canceled')});
$canceled->put(query('COMMIT'));
$c->becomes(sub { waiting('advisory') }, 2, 'a COMMIT waits for two workers to prepare');
$canceled->cancel;
is($canceled->answer('E'), 'E:57014', 'and can be canceled');
$workers->sql($_, q{SELECT count(pg_terminate_backend(pid, 30000)) FROM pg_stat_activity WHERE wait_event = 'advisory'}) for $workers->all;
like($canceled->answer, qr/Z:I$/, 'Citus ends the transaction when the workers have answered');

my $unknown = qr/FATAL:08007 closed$/;
my @cases = (
	[ 'INSERT', 'SELECT', query(q{INSERT INTO t VALUES (1, 'insert')}), $unknown ],
	[ 'WITH', 'SELECT', query(q{WITH w AS (INSERT INTO t VALUES (1, 'with') RETURNING k) SELECT count(*) FROM w}), $unknown ],
	[ 'UPDATE in WITH', 'SELECT', query(q{WITH w AS (UPDATE t SET x = x || '+' WHERE k = 1 AND x ~ '^debit' RETURNING k) TABLE w}), $unknown ],
	[ 'DELETE in WITH', q{PREPARE d AS WITH w AS (DELETE FROM t WHERE k = 1 AND x = 'doomed' RETURNING k) TABLE w}, query('EXECUTE d'), $unknown ],
	[ 'a distributed function', 'SELECT', query(q{SELECT put(1, 'function')}), $unknown ],
	[ 'one that is declared stable', 'SELECT', query(q{SELECT * FROM stable_put(1, 'stable')}), $unknown ],
	[ 'EXPLAIN ANALYZE', 'SELECT', query(q{EXPLAIN ANALYZE INSERT INTO t VALUES (1, 'explain')}), $unknown ],
	[ 'COPY of a query', 'SELECT', query(q{COPY (INSERT INTO t VALUES (1, 'copy') RETURNING k) TO STDOUT}), $unknown ],
	[ 'with the extended protocol', 'SELECT', parse('', 'SELECT put(1, $1)') . execute('', 'extended') . sync(), $unknown ],
	[ 'a distributed procedure', 'SELECT', query(q{CALL call_put(1, 'procedure')}), $unknown ],
	[ 'a commit in one phase', q{BEGIN; INSERT INTO t VALUES (1, 'commit')}, query('COMMIT'), $unknown ],
	[ 'an open transaction', q{BEGIN; INSERT INTO t VALUES (1, 'open')}, query('SELECT stall(k) FROM t WHERE k = 1 LIMIT 1'), qr/E:40001 Z:E$/ ],
	[ 'a read', 'SELECT', query(q{SELECT stall(k) FROM t WHERE k = 1 AND x = 'base'}), qr/D:0 C:SELECT 1 Z:I$/ ]);

# Fields: name, request in a transaction block, response to COMMIT on the next primary.
my @blocks = (
	[ 'a block that has read', q{SELECT k FROM t WHERE k = 1 AND x = 'base'}, 'C:COMMIT Z:I' ],
	[ 'a block with UPDATE in WITH', q{WITH w AS (UPDATE t SET x = '' WHERE k = 2 RETURNING k) TABLE w}, 'E:40001 Z:I' ],
	[ 'a block with a row lock', q{SELECT k FROM t WHERE k = 2 FOR UPDATE}, 'E:40001 Z:I' ],
	[ 'a block with an advisory lock on a worker', q{SELECT pg_advisory_xact_lock(k + 1) FROM t WHERE k = 1 AND x = 'base'}, 'E:40001 Z:I' ]);
my %session = map { $_->[0] => QuantaSession->new($c, 3) } @cases, @blocks;
$session{ $_->[0] }->sql("BEGIN; $_->[1]") for @blocks;
$session{ $_->[0] }->sql($_->[1]) for @cases;
$session{ $_->[0] }->put($_->[2]) for @cases;
$c->becomes(sub { waiting('advisory') }, scalar @cases, 'the statements run on a worker');

# A backend that noticed the death of the postmaster before its own would cancel its statement on the worker.
$c->signal('STOP', split(/\n/, $c->sql(1, 'SELECT pid FROM quantadb_routed_sessions')));
$c->kill_all(1);
my $primary = $c->await_primary;
$workers->sql($_, q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}) for $workers->all;
$_->finish for @lockers;

like($session{ $_->[0] }->answer, $_->[3], $_->[0]) for @cases;
is($session{ $_->[0] }->ask('COMMIT'), $_->[2], $_->[0]) for @blocks;
$c->sql_becomes($primary, q{SELECT string_agg(x, ' ' ORDER BY x) FROM t}, 'base commit copy debit+ explain extended function insert procedure stable with',
	'each write took effect once');

# Citus raises an internal error when only the postmaster dies, and the worker goes on.
$c->start(1);
$c->wait_complete;
$primary = $c->await_primary;
$c->await_routers;
my $orphan = QuantaSession->new($c, ($c->all_but($primary))[0]);
$orphan->sql('SELECT');
$orphan->put(query(q{INSERT INTO t SELECT k, pg_sleep(600)::text FROM t WHERE k = 1}));
my $direct = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-v', 'VERBOSITY=sqlstate', '-d', $c->conninfo($primary), '-c',
		q{INSERT INTO t SELECT k, pg_sleep(600)::text FROM t WHERE k = 1} ], '>', '/dev/null', '2>', \my $direct_error);
$c->becomes(sub { waiting('PgSleep') }, 2, 'writes run on a worker');
$c->kill_postmaster($primary);
like($orphan->answer, $unknown, 'its outcome is unknown after the death of the postmaster');
$direct->finish;
like($direct_error, qr/ERROR:  08007/, 'also in a direct session');

done_testing();
