# A transaction that can have acted outside the database is neither sent again nor reported as rolled back.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.router_timeout = 2min\n");
my $other = QuantaCluster->new(n => 1);
$other->create_first(1);
$other->sql(1, 'CREATE TABLE calls (x text); CREATE TABLE written (x int)');
$c->await_routers;
my ($host, $port) = @{ $other->node(1) }{qw(host sql)};
my $there = "host=$host port=$port dbname=postgres";
my $runs = $c->node(1)->{data} . '/../runs';
$c->sql(1, qq{CREATE EXTENSION dblink; CREATE EXTENSION postgres_fdw; CREATE EXTENSION file_fdw; CREATE EXTENSION pgcrypto;
	CREATE EXTENSION moddatetime; CREATE USER tuner; GRANT ALTER SYSTEM ON PARAMETER work_mem TO tuner;
	CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '$host', port '$port', dbname 'postgres');
	CREATE USER MAPPING FOR postgres SERVER other; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
	CREATE TABLE parts (x int) PARTITION BY LIST (x); CREATE FOREIGN TABLE written PARTITION OF parts DEFAULT SERVER other;
	CREATE TABLE grown (x int) PARTITION BY RANGE (x); CREATE TABLE first PARTITION OF grown FOR VALUES FROM (0) TO (5);
	CREATE TABLE later PARTITION OF grown DEFAULT PARTITION BY LIST (x); INSERT INTO grown VALUES (3);
	CREATE TABLE local (x int) PARTITION BY LIST (x); CREATE TABLE rest PARTITION OF local DEFAULT;
	CREATE TABLE parent (x int);
	CREATE FOREIGN TABLE heir () INHERITS (parent) SERVER other OPTIONS (table_name 'written');
	CREATE FOREIGN TABLE program (x text) SERVER files OPTIONS (program 'echo scan >>$runs');
	CREATE TABLE t (x text); CREATE TABLE stamped (at timestamp); INSERT INTO stamped VALUES (now());
	CREATE TRIGGER stamp BEFORE UPDATE ON stamped FOR EACH ROW EXECUTE FUNCTION moddatetime(at);
	CREATE FUNCTION call_out(x text) RETURNS text LANGUAGE plpgsql
		AS \$\$ BEGIN RETURN dblink_exec('$there', format('INSERT INTO calls VALUES (%L)', x)); END \$\$;
	CREATE FUNCTION stall() RETURNS int LANGUAGE sql
		AS \$\$ SELECT 0 FROM pg_sleep(CASE current_setting('quantadb.node_name') WHEN 'n1' THEN 600 ELSE 0 END) \$\$});

sub block { my ($body) = @_; return "DO \$\$ BEGIN $body; PERFORM stall(); END \$\$" }

my $writer = QuantaSession->new($c, 3);
my $writes = q{INSERT INTO local VALUES (1); COPY local FROM '/dev/null'};
my $listings = q{SELECT pg_stat_get_xact_numscans('pg_inherits_parent_index'::regclass)};
$writer->sql("BEGIN; $writes");
my $listed = $writer->sql($listings);
$writer->sql($writes);
is($writer->sql($listings), $listed, 'further writes do not list the partitions of their table');
$writer->sql('ROLLBACK');

# A replica cannot write a receipt, so the router itself must know of the action before it happens.
$c->wait_replayed($_, 1) for 2, 3;
my $reader = QuantaSession->new($c, 3, options => '-c quantadb.route=replica');
my ($replica, $pid) = map { $reader->sql($_) } 'SHOW quantadb.node_name', 'SELECT pg_backend_pid()';
$replica =~ s/^n//;
my $activity = "SELECT state, wait_event FROM pg_stat_activity WHERE pid = $pid";
my ($go, $done) = map { "$runs.$_" } qw(go done);
$reader->put(query(qq{DO \$\$ BEGIN WHILE pg_stat_file('$go', true) IS NULL LOOP PERFORM pg_sleep(0.05); END LOOP;
	COPY (SELECT) TO PROGRAM 'cat >$done'; END \$\$}) . query('SELECT 1'));
$c->sql_becomes($replica, $activity, 'active|PgSleep', 'a statement runs on a replica');
my $router = $c->hang($c->routers(3));
QuantaCluster::append_file($go, '');
$c->sql_becomes($replica, $activity, 'active|ClientRead', 'it waits for the router');
ok(!-e $done, 'before its external effect');
kill 'CONT', $router;
is($reader->answer . ' ' . $reader->answer, 'C:DO Z:I T D:1 C:SELECT 1 Z:I', 'and then continues');

# Fields: name, setup SQL, SQL in flight when the primary dies, response.
my $unknown = qr/FATAL:08007 closed$/;
my $resent = qr/^C:DO Z:I$/;
my @cases = (
	[ 'dblink', '', block(q{PERFORM call_out('running')}), $unknown ],
	[ 'dblink in an earlier statement', q{BEGIN; SELECT call_out('idle')}, undef, $unknown ],
	[ 'synchronous_commit = off', 'SET synchronous_commit = off', block(q{PERFORM call_out('hasty')}), $unknown ],
	[ 'a program', '', block("COPY (SELECT 'copy') TO PROGRAM 'cat >>$runs'"), $unknown ],
	[ 'a scan that runs a program', '', block('PERFORM FROM program'), $unknown ],
	[ 'a foreign table', '', block('INSERT INTO written VALUES (1)'), $unknown ],
	[ 'a foreign partition', 'BEGIN; INSERT INTO parts VALUES (2)', 'SELECT stall()', $unknown ],
	[ 'a foreign partition that another session has added', 'BEGIN; INSERT INTO grown VALUES (1)',
		block('INSERT INTO grown VALUES (5)'), $unknown ],
	[ 'a row that moves to a foreign partition', '', block('UPDATE grown SET x = 5 WHERE x = 3'), $unknown ],
	[ 'a foreign child', '', block('DELETE FROM parent WHERE x = 0'), $unknown ],
	[ 'local partitions', 'INSERT INTO local VALUES (1)', block('INSERT INTO local VALUES (1)'), $resent ],
	[ 'a logical message', '', block(q{PERFORM pg_logical_emit_message(false, 'a', 'b')}), $unknown ],
	[ 'a trigger in C', q{SET quantadb.router_safe_libraries = 'lo, pgcrypto'}, block('UPDATE stamped SET at = NULL'), $unknown ],
	[ 'a safe library', '', block('PERFORM gen_random_bytes(1)'), $resent ],
	[ 'reading a foreign table', '', block('PERFORM FROM written'), $resent ],
	[ 'a foreign write that has committed', 'INSERT INTO written VALUES (3)', block('NULL'), $resent ],
	[ 'the state of an extension', qq{SELECT dblink_connect('$there')}, undef, qr/^FATAL:08006 closed$/ ],
	[ 'router_resend in the same request', '', block('SET LOCAL quantadb.router_resend = off'), qr/^E:40001 Z:I$/ ]);
my %session = map { $_->[0] => QuantaSession->new($c, 3) } @cases;
$session{ $_->[0] }->sql($_->[1]) for @cases;
$c->sql(1,
	q{CREATE FOREIGN TABLE added PARTITION OF later FOR VALUES IN (5) SERVER other OPTIONS (table_name 'written')});
my @running = grep { defined $_->[2] } @cases;
$session{ $_->[0] }->put(query($_->[2])) for @running;
my $waiting = 'SELECT count(*) FROM pg_stat_activity JOIN quantadb_routed_sessions USING (pid) WHERE wait_event = ';
$c->sql_becomes(1, "$waiting 'PgSleep'", scalar @running, 'the statements run');

# ALTER SYSTEM blocks in its privilege check.
my ($locker, $tuner) = map { QuantaSession->new($c, 3, user => $_) } qw(postgres tuner);
$locker->sql('BEGIN; LOCK pg_parameter_acl');
$tuner->put(query(q{ALTER SYSTEM SET work_mem = '5MB'}));
$c->sql_becomes(1, "$waiting 'relation'", 1, 'ALTER SYSTEM runs');

# The replicas get this commit, and its backend never learns of it.
my ($committer, $early) = map { QuantaSession->new($c, 3) } 1, 2;
$committer->sql(q{BEGIN; INSERT INTO written VALUES (4); INSERT INTO t VALUES ('both')});
$c->signal_receivers('STOP', 1);
$committer->put(query('COMMIT'));
$c->sql_becomes(1, "$waiting 'SyncRep'", 1, 'a commit waits');
$c->signal('STOP', $c->sql(1, q{SELECT pid FROM pg_stat_activity JOIN quantadb_routed_sessions USING (pid) WHERE wait_event = 'SyncRep'}));

my $early_pid = $early->sql('SELECT pg_backend_pid()');
$early->put(query(q{SELECT call_out('early')}));
$c->sql_becomes(1, "SELECT state FROM pg_stat_activity WHERE pid = $early_pid", 'active', 'another statement is about to call out');
$c->becomes(sub { $early->cancel; $c->sql(1, "SELECT state FROM pg_stat_activity WHERE pid = $early_pid") }, 'idle', 'it can be cancelled');
like($early->answer, qr/E:57014 Z:I$/, 'it does not go on before a majority knows of it');
$c->signal_receivers('CONT', 1);
$c->wait_replayed($_, 1) for 2, 3;
$c->kill_all(1);

like($session{ $_->[0] }->answer, $_->[3], $_->[0]) for @cases;
like($tuner->answer, $unknown, 'ALTER SYSTEM');
like($session{dblink}{error}, qr/external effects/, 'the error gives the reason');
is($committer->answer, 'C:COMMIT Z:I', 'a commit that the next primary has is reported');
is($committer->sql('TABLE t'), 'both', 'and its session goes on');
is($other->sql(1, q{SELECT string_agg(x, ' ' ORDER BY x) FROM calls}), 'hasty idle running', 'no call was repeated');
is(join(' ', sort split(/\n/, QuantaCluster::slurp($runs))), 'copy scan', 'and no program');
done_testing();
