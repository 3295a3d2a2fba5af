# Logins and switches need no new process, and yet each obeys the current catalogs and pg_hba.conf.  Nothing that is
# meant for one session reaches the next, and neither a vacant backend nor a busy group is in anyone's way.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaProtocol qw(startup);
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1, conf => "quantadb.router_pool_size = 2\nquantadb.router_timeout = 2min");
$c->await_routers;
my $node = $c->node(1);
my $admin = do { local $node->{router} = $node->{sql}; QuantaSession->new($c, 1) };
$admin->sql(
	q{CREATE USER web PASSWORD 'secret'; CREATE USER u; CREATE USER other; CREATE TABLE t (x text);
	GRANT ALL ON t TO PUBLIC}
);

sub reload
{
	my (@rules) = @_;
	my $loaded = $admin->sql('SELECT pg_conf_load_time()');
	unlink("$node->{data}/pg_hba.conf");
	QuantaCluster::append_file(
		"$node->{data}/pg_hba.conf",
		join(
			"\n", @rules, 'host all web 127.0.0.0/8 scram-sha-256', 'host all all 127.0.0.0/8 trust',
			"local all all trust\n"
		)
	);
	$admin->sql('SELECT pg_reload_conf()');
	return $c->wait_for(sub { $c->sql(1, 'SELECT pg_conf_load_time()') ne $loaded }, 30, 'the reload');
}

sub backends
{
	my ($user) = @_;
	return $admin->sql("SELECT string_agg(pid::text, ' ' ORDER BY pid) FROM pg_stat_activity WHERE usename = '$user'")
}

# Returns the result or the error, without what names the port.
sub log_in
{
	my ($port, $password, $more) = @_;
	my ($code, $out, $error) = QuantaCluster::psql(
		"host=127.0.0.1 port=$port user=web dbname=postgres password=$password " . ($more // ''),
		'SELECT current_setting($$work_mem$$), ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()'
	);
	return $code == 0 ? $out : $error =~ s/.*FATAL: *//sr;
}

sub warm_up
{
	my ($more) = @_;
	return $c->wait_for(
		sub {
			my $before = backends('web');
			log_in($node->{router}, 'secret', $more) for 1 .. 2;
			$before =~ / / && backends('web') eq $before;
		},
		30,
		'logins need no new process'
	);
}

reload();
ok(warm_up(), 'a login with SCRAM, and its request, need no new process');
my $verifier = $admin->sql(q{SELECT rolpassword FROM pg_authid WHERE rolname = 'web'});
for (
	[ 'a wrong password', 'SELECT', 'SELECT', 'wrong' ],
	[ 'a changed password', q{ALTER ROLE web PASSWORD 'new'}, "ALTER ROLE web PASSWORD '$verifier'" ],
	[ 'an expired password', q{ALTER ROLE web VALID UNTIL '2000-01-01'}, q{ALTER ROLE web VALID UNTIL 'infinity'} ],
	[ 'NOLOGIN', 'ALTER ROLE web NOLOGIN', 'ALTER ROLE web LOGIN' ],
	[
		'no CONNECT privilege', 'REVOKE CONNECT ON DATABASE postgres FROM PUBLIC',
		'GRANT CONNECT ON DATABASE postgres TO PUBLIC'
	],
	[ 'a new default', q{ALTER ROLE web SET work_mem = '7MB'}, 'ALTER ROLE web RESET ALL' ]
  )
{
	my ($what, $change, $undo, $password) = @$_;
	my $usual = warm_up() && log_in($node->{sql}, 'secret');
	$admin->sql($change);
	my ($direct, $routed) = map { log_in($_, $password // 'secret') } @$node{qw(sql router)};
	ok($routed eq $direct && $direct ne $usual, "the next login notices $what")
	  or diag("expected $direct, got $routed");
	$admin->sql($undo);
}
warm_up();
reload('host all web 127.0.0.1/32 reject');
like(log_in($node->{router}, 'secret'), qr/pg_hba.conf rejects/, 'and a new rule');

sub from
{
	my ($host, @more) = @_;
	return QuantaSession->dial($c, 1, LocalAddr => $host)->put(startup(database => 'postgres', user => 'u', @more))
}

reload('host all u 127.0.0.9/32 reject');
my @s = map { from("127.0.0.$_") } 1, 8;
is(join(', ', map { $_->answer } @s), 'R K Z:I, R K Z:I', 'two clients log in');
from('127.0.0.1')->answer for 1, 2;
is(from('127.0.0.9')->answer, 'FATAL:28000 closed',
	'a backend that waits for logins rejects an address as the rules say');
reload('host all u 127.0.0.8/32 reject');
$s[0]->sql('SELECT');
is($s[1]->ask('SELECT'), 'FATAL:28000 closed', 'and a session does not get past a new rule in the backend of another');

reload('host all u 127.0.0.1/32 password');
$admin->sql(q{ALTER ROLE u PASSWORD 'secret'});
from('127.0.0.1')->put(message('p', "secret\0"))->answer for 1, 2;
$admin->sql('CREATE TABLE indexed (x int)');
my $silent = from('127.0.0.1');
$silent->answer('R');
$admin->sql(q{SET statement_timeout = '20s'});
is($admin->ask('CREATE INDEX CONCURRENTLY ON indexed (x)'), 'C:CREATE INDEX Z:I',
	'a client at the prompt holds no snapshot');
close $silent->{socket};
$admin->sql(
	q{ALTER ROLE u PASSWORD 'secret'; DO $$BEGIN EXECUTE format('ALTER ROLE u VALID UNTIL %L', now() + '3s'); END$$});
my $expiring = from('127.0.0.1')->put(message('p', "secret\0"));
$expiring->answer;
$c->sql_becomes(1, q{SELECT rolvaliduntil < now() FROM pg_authid WHERE rolname = 'u'}, 't', 'a password expires');
like($expiring->ask('SELECT'), qr/closed$/, 'which ends its session at the next request');
reload();

for my $command ('DROP DATABASE d', 'ALTER DATABASE d RENAME TO e', 'CREATE DATABASE e TEMPLATE d')
{
	$admin->sql('CREATE DATABASE d');
	QuantaSession->new($c, 1, database => 'd')->sql('SELECT') for 1 .. 3;
	like($admin->ask($command), qr/^C:/, "vacant backends do not prevent $command");
	$admin->sql("DROP DATABASE IF EXISTS $_") for qw(d e);
}

$admin->sql('CREATE USER limited CONNECTION LIMIT 2');
my @limited = map { QuantaSession->new($c, 1, user => 'limited') } 1, 2;
$_->sql('BEGIN') for @limited;
$_->sql('COMMIT') for @limited;
like(from('127.0.0.1', user => 'limited')->answer, qr/FATAL:53300 closed$/, 'CONNECTION LIMIT counts sessions');
@limited = ();
$c->becomes(sub { backends('limited') }, '', 'and their backends do not outlast them');

sub await_sleep
{
	return $c->wait_for(sub { $admin->sql(q{SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'}) }, 30,
		'the request runs')
}

{
	$admin->sql(q{CREATE TABLE slow (x text CHECK (pg_sleep(0.5) IS NOT NULL)); GRANT ALL ON slow TO PUBLIC});
	my $copier = QuantaSession->new($c, 1, user => 'u');
	$copier->put(parse('', 'COPY slow FROM STDIN'), execute(''), message('d', "x\n"), message('c', ''), sync);
	await_sleep();
	$copier->put(query('SELECT 1'));
	is(
		$copier->answer . ', ' . $copier->answer, '1 2 G C:COPY 1 Z:I, T D:1 C:SELECT 1 Z:I',
		'a request can follow a COPY whose data came early'
	);

	for (1, 2)
	{
		my $leaver = QuantaSession->new($c, 1, user => 'u');
		$leaver->put(substr(query("SELECT '" . 'x' x 1200000 . "'"), 0, 1100000));
		$c->sql_becomes(1, 'SELECT clients - released FROM quantadb_router', 1, 'a long message has a backend');
		close $leaver->{socket};
		$c->sql_becomes(1, 'SELECT clients - released FROM quantadb_router', 0, 'until its client leaves');
	}

	my $checker = QuantaSession->new($c, 1, user => 'u');
	$checker->sql('SET client_connection_check_interval = 50');
	$copier->sql('SELECT');
	$checker->put(query('SELECT pg_sleep(600)'));
	await_sleep();
	close $checker->{socket};
	$c->sql_becomes(
		1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}, 0,
		'client_connection_check_interval belongs to the session'
	);
}

@s = map { QuantaSession->new($c, 1, user => 'u') } 0 .. 2;
my @pids = map { unpack('N', $_->{key}) } @s;
$s[0]->sql('SELECT');
$s[1]->put(query('SELECT pg_sleep(100)'));
await_sleep();
$s[0]->cancel;
is($s[2]->sql("SELECT pg_cancel_backend($pids[0])"), 'f',
	'the key and the process ID of an idle session reach no backend');
$s[2] = QuantaSession->new($c, 1, user => 'u');
await_sleep();
is($s[2]->sql("SELECT pg_cancel_backend($pids[1])") . ' ' . $s[1]->answer, 't T E:57014 Z:I',
	'those of a busy session reach its request');
my $pid = $s[1]->sql('SELECT pg_backend_pid()');
$s[1]->put(query('SELECT pg_sleep(100)'));
await_sleep();
$s[1]->cancel;
is($s[1]->answer, 'T E:57014 Z:I', 'as does its cancel key');
isnt($s[1]->sql('SELECT pg_backend_pid()'), $pid, 'after which the backend serves no further request');

$admin->sql('SELECT pg_terminate_backend(' . $s[1]->sql('SELECT pg_backend_pid()') . ', 10000)');
is($s[1]->ask('SELECT 1'), 'T D:1 C:SELECT 1 Z:I', 'the end of a vacant backend ends no session');
$admin->sql('CREATE ROLE newcomer');
is($s[1]->ask("INSERT INTO t VALUES ('" . 'x' x 3_000_000 . "')"), 'C:INSERT 0 1 Z:I',
	'a long request survives an outdated backend');
is(
	$s[1]->sql(q{INSERT INTO t VALUES ('')}) . $s[1]->sql('SELECT quantadb_last_commit_lsn()'),
	$s[0]->sql(q{INSERT INTO t VALUES ('')}) . $s[1]->sql('SELECT quantadb_last_commit_lsn()'),
	'a session keeps the position of its own commit'
);

# The first session keeps one of the two backends, so that the others share the second.
$admin->sql(
	q{CREATE TABLE widened (v varchar(3)); CREATE FUNCTION fits(p text) RETURNS text LANGUAGE plpgsql
	AS $$DECLARE x widened.v%TYPE := p; BEGIN RETURN x; END$$}
);
$s[2]->sql('BEGIN');
$s[0]->sql(q{SELECT fits('abc')}) for 1, 2;
$s[1]->sql('BEGIN');
$admin->sql('ALTER TABLE widened ALTER v TYPE varchar(20)');
is($s[1]->ask(q{SELECT fits('abcdef')}), 'T D:abcdef C:SELECT 1 Z:T',
	'a function that another session has compiled notices DDL during a transaction');
$s[$_]->sql('ROLLBACK') for 1, 2;

my $idle = QuantaSession->new($c, 1, user => 'u');
is($idle->ask('SET idle_session_timeout = 300') . ' ' . $idle->answer, 'C:SET Z:I FATAL:57P05 closed',
	'idle_session_timeout ends a session');
is($s[1]->ask('SELECT 1'), 'T D:1 C:SELECT 1 Z:I', 'but no other');

my $leaving = QuantaSession->new($c, 1, user => 'u')->put(map { query("SELECT $_") } 1 .. 3);
shutdown($leaving->{socket}, 1) or die "could not shut down the socket: $!";
is(join(' ', map { $leaving->answer =~ /D:(\d)/ } 1 .. 3) . ' ' . $leaving->answer, '1 2 3 closed',
	'a client that has sent EOF gets all responses');

my $slow = QuantaSession->new($c, 1, user => 'u')->put((query(q{SELECT repeat('x', 7000)})) x 4000);
$c->wait_for(
	sub {
		$admin->sql(
			q{SELECT 1 FROM pg_stat_activity WHERE usename = 'u' AND state = 'idle' AND now() - state_change > '300ms'
	AND query LIKE '%repeat%'}
		)
	},
	30,
	'the responses stop'
);
cmp_ok(($c->http(1, '/metrics'))[1] =~ /^quantadb_router_memory_bytes (\d+)/m ? $1 : 'inf', '<', 2e6,
	'a client that does not read is throttled');
is(scalar(grep { $slow->answer =~ /Z:I$/ } 1 .. 4000), 4000, 'and then gets all responses');

my $hoarder = QuantaSession->new($c, 1, user => 'u');
$hoarder->put(parse("s$_", "SELECT $_ --" . 'x' x 400_000), sync)->answer for 1 .. 25;
$s[1]->sql('SELECT') for 1 .. 3;
is(
	join(' ', map { $hoarder->put(execute("s$_"), sync)->answer } 1, 25), '2 D:1 C:SELECT 1 Z:I 2 D:25 C:SELECT 1 Z:I',
	'a session with more statements than the router stores keeps its backend'
);
undef $hoarder;

my $listener = QuantaSession->new($c, 1, user => 'other');
my $waiter = QuantaSession->new($c, 1, user => 'other');
$listener->sql('LISTEN news');
QuantaCluster::append_file("$c->{dir}/script", "SELECT pg_sleep(0.002);\n");
my $load =
  IPC::Run::start([ "$ENV{PG_BINDIR}/pgbench", qw(-n -c 6 -T 600 -f), "$c->{dir}/script", $c->conninfo_routed(1) ],
	'>&', \my $said);
await_sleep();
is($waiter->ask('SELECT 1'), 'T D:1 C:SELECT 1 Z:I', 'a group that is always busy makes room for another');
$load->kill_kill;

QuantaCluster::run_ok(
	qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pool -keyout),
	"$node->{data}/server.key",
	'-out', "$node->{data}/server.crt"
);
$admin->sql($_) for 'ALTER SYSTEM SET ssl = on', 'DROP ROLE web', q{CREATE USER web PASSWORD 'secret'};
reload();
my $bound = 'sslmode=require channel_binding=require';
ok(warm_up($bound), 'logins with TLS and channel binding need no new process either');
is(
	join(' ', map { log_in($node->{router}, 'secret', $_) =~ s/.*\|//r } $bound, 'sslmode=disable', $bound), 't f t',
	'and clients with and without TLS share no backend'
);
my $script = "$c->{dir}/select";
QuantaCluster::append_file($script, "SELECT :client_id AS got \\gset\nSELECT 1 / (:got = :client_id)::int;\n");
like(
	QuantaCluster::run_ok(
		"$ENV{PG_BINDIR}/pgbench", qw(-n -c 20 -t 100 -f), $script, $c->conninfo_routed(1) . ' sslmode=require'
	),
	qr{processed: 2000/2000},
	'busy clients with TLS get their own responses'
);
done_testing();
