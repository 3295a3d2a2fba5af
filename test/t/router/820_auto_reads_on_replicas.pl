# A session with the route auto reads on a replica, and does everything else on the primary without an error.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my ($port) = QuantaCluster::free_ports(1);
my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nhot_standby_feedback = on",
	conf_of => sub { $_[0] == 1 ? "quantadb.router_auto_port = $port" : '' });
$c->await_routers(1);
$c->sql(1, <<'SQL');
CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE log (x int); CREATE TABLE altered (x int); CREATE SEQUENCE s;
CREATE UNLOGGED TABLE u AS SELECT 5 AS x; CREATE ROLE reader;
CREATE FUNCTION writes() RETURNS int LANGUAGE sql AS 'INSERT INTO log VALUES (1) RETURNING x';
CREATE FUNCTION catches() RETURNS text LANGUAGE plpgsql AS
	'BEGIN PERFORM x FROM u; RETURN ''fine''; EXCEPTION WHEN OTHERS OR query_canceled THEN RETURN ''caught''; END';
SQL
my $s = QuantaAuto->on_port($c, 1, $port);
my $marks = 0;

# Returns the answer to the query.
sub read_there
{
	my ($sql, @before) = @_;
	$marks++;
	return $s->on_replica("m$marks", map { query($_) } @before, "$sql --m$marks");
}

sub extended { my ($name, $sql) = @_; return parse($name, $sql) . execute($name) . sync }

is(read_there('TABLE t'), 'T D:1 C:SELECT 1 Z:I', 'a replica answers a read on the port of the route');
$c->sql(1, 'UPDATE t SET x = 2');
is($s->sql('TABLE t'), 2, 'which sees the commit of another session');
is($s->ask('TABLE t; SELECT writes()'), 'T D:2 C:SELECT 1 T D:1 C:SELECT 1 Z:I', 'a writing SELECT is answered once');
is($s->sql('SELECT count(*) FROM log'), 1, 'and writes once');
is($s->sql(q{SELECT nextval('s')}) . $s->sql('SELECT last_value FROM s') . $s->sql('SELECT lastval()'), 111,
	'sequences are those of the primary');
is($s->sql('SELECT pg_is_in_recovery()'), 'f', 'so is the role of the server');
is($s->sql('SELECT pg_backend_pid()'), unpack('N', $s->{key}), 'and the process');
$c->sql(1, 'CREATE TABLE counted (x int); INSERT INTO counted VALUES (1)');
is($s->sql('SELECT cmin FROM counted'), $c->sql(1, 'SELECT cmin FROM counted'), 'and the command IDs');
my $seeded = QuantaAuto->new($c, 1);
$seeded->sql($_) for 'SELECT setseed(0.5)', 'DISCARD ALL';
is($seeded->sql('SELECT random()'), $c->sql(1, 'SELECT random() FROM setseed(0.5)'),
	'and the seed, even after DISCARD');
undef $seeded;
is($s->sql('TABLE u'), 5, 'an unlogged table can be read');
$s->sql('DISCARD ALL');
read_there('TABLE t');
is($s->sql('SELECT catches()'), 'fine', 'no handler sees an error of the replica');
$s->sql('DISCARD ALL');

read_there('TABLE t');
$s->sql(q{SET TimeZone = 'Asia/Tokyo'; SET ROLE reader});
like(read_there(q{SELECT current_user, 'epoch'::timestamptz}), qr/D:reader\|1970-01-01 09:/,
	'settings reach the replica');
$s->sql('RESET ROLE');
like(read_there('SELECT current_user'), qr/D:postgres /, 'and so does RESET');
is($s->{reported}{default_transaction_read_only}, 'off', 'reported parameters are those of the primary');

$c->sql(1, 'CREATE USER chooser; CREATE ROLE chosen ROLE chooser; ALTER ROLE chooser SET role = chosen');
my $chooser = QuantaSession->new($c, 1, user => 'chooser', options => '-c quantadb.route=auto');
$c->sql(1, 'ALTER ROLE chosen RENAME TO former; CREATE ROLE chosen ROLE chooser');
is($chooser->sql('SELECT current_user'), 'former', 'a replica does not take another role for the default one');
undef $chooser;

for my $i (2, 3)
{
	$c->sql($i, $_) for 'ALTER SYSTEM SET bytea_output = escape', 'SELECT pg_reload_conf()';
	$c->sql_becomes($i, 'SHOW bytea_output', 'escape', "n$i has another default");
}
like(read_there(q{SELECT 'a'::bytea}), qr/D:\\x61 /, 'which the session does not get');

$s->put(extended('a', 'SELECT 7'))->answer;
is($s->sql('EXECUTE a'), 7, 'the primary gets a statement');
$s->put(message('C', "Sa\0") . sync)->answer;
is($s->put(extended('a', 'SELECT 8'))->answer, '1 2 D:8 C:SELECT 1 Z:I', 'its name can be used again');
is($s->sql('EXECUTE a'), 8, 'on both servers');
$s->put(parse('', 'SELECT writes() AS unnamed') . sync)->answer;
is($s->put(execute('') . sync)->answer, '2 D:1 C:SELECT 1 Z:I', 'the unnamed statement follows its Bind');

my ($began) = read_there('SELECT now() FROM t', 'BEGIN READ WRITE') =~ /D:(.*) C:/;
$c->sql(1, 'UPDATE t SET x = 3');
is($s->ask('INSERT INTO log SELECT x FROM t RETURNING x, now()'), "T D:3|$began C:INSERT 0 1 Z:T",
	'a block continues on the primary, although a row that it has read has changed');
is($s->ask('COMMIT') . ' ' . $c->sql(1, 'SELECT sum(x) FROM log'), 'C:COMMIT Z:I 5', 'and commits');

read_there('TABLE altered', 'BEGIN READ ONLY');
is($s->sql(q{SELECT mode FROM pg_locks WHERE relation = 'altered'::regclass}), 'AccessShareLock', 'it keeps its locks');
is($s->ask('DELETE FROM t'), 'E:25006 Z:E', 'and its access mode');
$s->sql('ROLLBACK');

read_there('TABLE t', 'BEGIN');
is($s->ask('SELECT 1 / (x - x) FROM t') . $s->ask('TABLE t') . $s->ask('COMMIT'),
	'T E:22012 Z:EE:25P02 Z:EC:ROLLBACK Z:I', 'an error fails the block');

my $near = QuantaAuto->new($c, 1, 'read_consistency=session');
$near->on_replica('near', query('TABLE t --near'));
$s->sql('UPDATE t SET x = 4');
is($near->sql('TABLE t'), 4, 'the level session sees the commits of its router');

read_there('TABLE t');
$near->sql('BEGIN; LOCK t');
$s->put(query('SELECT x AS locked FROM t'));
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, 'a read waits for a lock on the primary');
$near->sql('UPDATE t SET x = 5; COMMIT');
is($s->answer, 'T D:5 C:SELECT 1 Z:I', 'and sees what its holder has written');

# Only the worker runs the query, and this function looks for the constraint when it is called.
my $parallel = QuantaAuto->new($c, 1);
my $forces = QuantaCluster::server_version() >= 16 ? 'debug_parallel_query' : 'force_parallel_mode';
$parallel->sql("SET $forces = on");
$parallel->on_replica('worker', query('TABLE t --worker'));
$c->sql(1, 'CREATE DOMAIN picky AS int CHECK (pg_is_in_recovery()); CREATE TYPE boxed AS (v picky)');
is($parallel->ask(q{SELECT jsonb_populate_record(NULL::boxed, jsonb_build_object('v', x)) FROM t}), 'T E:23514 Z:I',
	'a parallel query checks a domain as on the primary');
$c->sql(1, 'DROP TYPE boxed; DROP DOMAIN picky');
undef $parallel;

my $sleeps = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};

# Returns true if the query was on a replica.
sub cancels_on_replica
{
	my $node;
	$s->put(query('SELECT pg_sleep(600)'));
	$c->wait_for(sub { ($node) = grep { $c->sql($_, $sleeps) } $c->all }, 90, 'the query sleeps');
	$s->cancel;
	is($s->answer, 'T E:57014 Z:I', "a cancel request reaches n$node");
	return $node != 1;
}
read_there('TABLE t');
$c->wait_for(\&cancels_on_replica, 90, 'a replica gets the query');

# The WAL writer flushes only full pages, so the WAL of an open transaction reaches the replicas up to half a record.
my $open = QuantaSession->new($c, 1);
$open->sql('BEGIN; INSERT INTO log SELECT generate_series(1, 1000)');
my $page = $open->sql(q{SELECT '0/0'::pg_lsn + div(pg_current_wal_insert_lsn() - '0/0' - 41, 8192) * 8192});
$c->sql_becomes(1, "SELECT quorum_lsn >= '$page' FROM quantadb_status()", 't', 'a quorum has the full pages');
$s->sql('SHOW port');
is($c->sql(1, "SELECT pg_current_wal_flush_lsn() > '$page'"), 't', 'replicas can reach the position of the next read');
$open->sql('ROLLBACK');

# Returns a session whose query is running on a replica.
sub sleep_on_replica
{
	my (@settings) = @_;
	my $session = QuantaAuto->new($c, 1);
	$session->sql("SET $_") for @settings;
	$c->wait_for(
		sub {
			my $node;
			$session->on_replica('sleeper', query('TABLE t --sleeper'));
			$session->put(query('SELECT pg_sleep(600) AS abandoned'));
			$c->wait_for(sub { ($node) = grep { $c->sql($_, $sleeps) } $c->all }, 90, 'the query sleeps');
			return 1 if $node != 1;
			$session->cancel;
			$session->answer;
			return 0;
		},
		90, 'a replica gets the query');
	return $session;
}

sub sleepers { return join(' ', map { $c->sql($_, $sleeps) } $c->all) }

my $canceled = sleep_on_replica();
$c->sql(1, 'SELECT pg_cancel_backend(' . unpack('N', $canceled->{key}) . ')');
like($canceled->answer, qr/E:57014 Z:I$/, 'pg_cancel_backend() ends a query on a replica');
$c->becomes(\&sleepers, '0 0 0', 'which stops running there');
my $terminated = sleep_on_replica();
$c->sql(1, 'SELECT pg_terminate_backend(' . unpack('N', $terminated->{key}) . ')');
$c->becomes(\&sleepers, '0 0 0', 'pg_terminate_backend() ends a query on a replica');
close(sleep_on_replica('client_connection_check_interval = 100')->{socket});
$c->becomes(\&sleepers, '0 0 0', 'and so does client_connection_check_interval');

# Only the primary prepares an INSERT, so the block moves with the request that uses its portal again.
sub use_portal_again
{
	my ($session) = @_;
	$session->put(parse('', 'INSERT INTO log VALUES (0)'), message('D', "P\0"), message('E', "\0\0\0\0\0"), sync);
	my @messages;
	while (my ($type, $body) = QuantaProtocol::read_message($session->{socket}, time + 90))
	{
		push @messages, $type eq 'T' ? 'T:' . unpack('H*', $body) : $session->word($type, $body);
		last if $type eq 'Z';
	}
	$session->sql('ROLLBACK');
	return "@messages";
}

my ($mover, $stayer) = (QuantaAuto->new($c, 1), QuantaSession->new($c, 1));
my $binary = message('B', "\0\0" . pack('n*', 0, 0, 1, 1));
for my $sql (q{SELECT x, 'a'::varchar(3) AS v FROM t ORDER BY -x}, 'SELECT FROM t', 'SET LOCAL row_security = on')
{
	$marks++;
	my $request = parse('', "$sql --m$marks") . $binary . message('E', "\0\0\0\0\0") . sync;
	$mover->on_replica("m$marks", query('BEGIN'), $request);
	$stayer->put($_)->answer for query('BEGIN'), $request;
	is(use_portal_again($mover), use_portal_again($stayer), "a finished portal moves with its block: $sql");
}

$s->sql("SELECT pg_advisory_$_(1)") for qw(lock unlock);
is(QuantaAuto->counts($c, 1)->{lock}, 2, 'advisory locks are not counted as reads');

read_there('TABLE t');
$c->sql(1, 'SELECT pg_terminate_backend(' . unpack('N', $s->{key}) . ')');
is($s->answer, 'FATAL:57P01 closed', 'the session ends with its backend on the primary');
cmp_ok(QuantaAuto->counts($c, 1)->{replica_read}, '>=', 5, 'reads on replicas are counted');
done_testing();
