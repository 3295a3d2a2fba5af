# In a database with Citus, a write that a worker may have committed is neither resent nor reported as rolled back.
#
# A view whose trigger uses dblink stands for a distributed table.  dblink is declared safe, so that
# the router knows no more about it than about Citus.
use strict;
use warnings;
use QuantaCluster;
use QuantaCommitHooks qw(new_hooked_cluster);
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = new_hooked_cluster("quantadb.router_safe_libraries = 'dblink'\nmax_connections = 80");
my $worker = QuantaCluster->new(n => 1);
$worker->create_first(1);
$worker->sql(1, 'CREATE TABLE shard (x text)');
my ($host, $port) = @{ $worker->node(1) }{qw(host sql)};
$c->sql(1, 'CREATE DATABASE plain');
my $stall = q{CREATE TABLE t (x text); CREATE FUNCTION stall() RETURNS int LANGUAGE sql
	AS $$ SELECT 0 FROM pg_sleep(CASE current_setting('quantadb.node_name') WHEN 'n1' THEN 600 ELSE 0 END) $$};
is((QuantaCluster::psql($c->conninfo(1) . ' dbname=plain', $stall))[0], 0, 'a database without Citus');
$c->sql(1, qq{$stall; CREATE EXTENSION dblink; SET allow_system_table_mods = on; CREATE TABLE pg_catalog.pg_dist_transaction (gid text);
	CREATE FUNCTION commit_there(x text) RETURNS int LANGUAGE plpgsql AS \$\$ BEGIN
		PERFORM dblink_exec('host=$host port=$port dbname=postgres', format('INSERT INTO shard VALUES (%L)', x)); RETURN stall(); END \$\$;
	CREATE FUNCTION forward() RETURNS trigger LANGUAGE plpgsql AS \$\$ BEGIN
		IF NEW.x IS NOT NULL THEN PERFORM commit_there(NEW.x); END IF; RETURN NEW; END \$\$;
	CREATE VIEW far AS SELECT NULL::text AS x; CREATE TRIGGER forward INSTEAD OF INSERT ON far FOR EACH ROW EXECUTE FUNCTION forward();
	CREATE PROCEDURE delegated(x text) LANGUAGE sql AS 'SELECT commit_there(x)'});

# Opens a transaction that commits on the worker during its own COMMIT.
sub one_phase
{
	my ($x) = @_;
	return "BEGIN; INSERT INTO far VALUES (NULL); SET LOCAL commit_hooks.before = \$\$SELECT commit_there('$x')\$\$";
}

sub connect_with
{
	my ($setup, %parameters) = @_;
	my $session = QuantaSession->new($c, 3, %parameters);
	$session->sql($setup);
	return $session;
}
sub rows_there { return $worker->sql(1, q{SELECT string_agg(x, ' ' ORDER BY x) FROM shard}) }
my $waiting = 'SELECT count(*) FROM pg_stat_activity JOIN quantadb_routed_sessions USING (pid) WHERE wait_event = ';
my $unknown = qr/FATAL:08007 closed$/;

# Fields: name, setup SQL, request in flight when the primary dies, response, connection parameters.
my @with_quorum = (
	[ 'the first statement of a session', '', query(q{INSERT INTO far VALUES ('first')}), $unknown ],
	[ 'a write in WITH', 'SELECT', query(q{WITH w AS (INSERT INTO far VALUES ('with')) SELECT}), $unknown ],
	[ 'a write in a function', 'SELECT', query(q{DO $$ BEGIN INSERT INTO far VALUES ('nested'); END $$}), $unknown ],
	[ 'a whole transaction in one request', 'SELECT', query(one_phase('whole') . '; COMMIT'), $unknown ],
	[ 'COMMIT after another statement', one_phase('second'), query('SELECT; COMMIT'), $unknown ]);
my @without_quorum = (
	[ 'INSERT', 'SELECT', query(q{/* a comment */ insert INTO far VALUES ('insert')}), $unknown ],
	[ 'CALL', 'SELECT', query(q{CALL delegated('call')}), $unknown ],
	[ 'the extended protocol', 'SELECT', parse('', 'INSERT INTO far VALUES ($1)') . execute('', 'extended') . sync(), $unknown ],
	[ 'a prepared statement', 'SELECT', execute('add', 'prepared') . sync(), $unknown ],
	[ 'COMMIT', one_phase('commit'), query('COMMIT'), $unknown ],
	[ 'a portal that was bound earlier', one_phase('portal'), message('E', "p\0\0\0\0\0") . sync(), $unknown ],
	[ 'a statement in a transaction', one_phase('open'), query('SELECT stall()'), qr/E:40001 Z:E$/ ],
	[ 'a read', 'SELECT', query('SELECT stall()'), qr/D:0 C:SELECT 1 Z:I$/ ],
	[ 'a read with the extended protocol', 'SELECT', parse('', 'SELECT stall()') . execute('') . sync(), qr/D:0 C:SELECT 1 Z:I$/ ],
	[ 'a transaction that has only read', 'BEGIN; SELECT', query('SELECT stall()'), qr/D:0 C:SELECT 1 Z:T$/ ],
	[ 'a write of Citus on a worker', 'SELECT', query('INSERT INTO t SELECT stall()'), qr/^C:INSERT 0 1 Z:I$/, application_name => 'citus_internal gpid=1' ],
	[ 'a write in another database', 'SELECT', query('INSERT INTO t SELECT stall()'), qr/^C:INSERT 0 1 Z:I$/, database => 'plain' ]);
my @cases = (@with_quorum, @without_quorum);
my %session = map { $_->[0] => connect_with($_->[1], @{$_}[ 4 .. $#{$_} ]) } @cases;
$session{'a prepared statement'}->put(parse('add', 'INSERT INTO far VALUES ($1)'), sync())->answer;
$session{'a portal that was bound earlier'}->put(parse('', 'COMMIT'), message('B', "p\0\0\0\0\0\0\0\0"), sync())->answer;
my $idle = connect_with(one_phase('idle'));
my $between = connect_with('INSERT INTO far VALUES (NULL)');
$c->sql_becomes(1, q{SELECT quantadb_sessions_ended('n2')}, 0, 'none of this ties a session to its server');

# As with two-phase commit in Citus, the transaction ID is assigned only in the callback.
my $two_phase = connect_with(q{BEGIN; INSERT INTO far VALUES (NULL); SET LOCAL commit_hooks.before = $$INSERT INTO pg_dist_transaction VALUES ('g')$$});

$c->signal_receivers('STOP', 1);
$session{ $_->[0] }->put($_->[2]) for @cases;
$c->sql_becomes(1, "$waiting 'PgSleep'", scalar @without_quorum, 'ordinary writes do not wait for a quorum');
is(rows_there(), 'call commit extended insert portal prepared', 'the others do');
$two_phase->put(query('COMMIT'));
$c->sql_becomes(1, "$waiting 'SyncRep'", 1, 'a two-phase commit waits');
$c->signal('STOP', $c->sql(1, q{SELECT pid FROM pg_stat_activity JOIN quantadb_routed_sessions USING (pid) WHERE wait_event = 'SyncRep'}));
$c->signal_receivers('CONT', 1);
$c->sql_becomes(1, "$waiting 'PgSleep'", scalar @cases, 'all statements run');
$c->wait_replayed($_, 1) for 2, 3;
$c->kill_all(1);

like($session{ $_->[0] }->answer, $_->[3], $_->[0]) for @cases;
is($two_phase->answer, 'C:COMMIT Z:I', 'a two-phase commit that the next primary has is reported');
is($idle->ask('COMMIT'), 'E:40001 Z:I', 'a transaction that was idle is rolled back');
is($between->ask(q{INSERT INTO far VALUES ('later')}), 'C:INSERT 0 1 Z:I', 'an idle session moves');
is(rows_there(), 'call commit extended first insert later nested portal prepared second whole with', 'no write was repeated');

done_testing();
