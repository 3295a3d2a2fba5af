# What a session can observe is the same after it has moved, or the session ends with an error that names the state.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_timeout = 2min\nquantadb.switchover_grace = 50ms\ndefault_text_search_config = 'public.elsewhere'\n",
	conf_of => sub { $_[0] == 2 ? "datestyle = 'iso, dmy'\ntimezone = 'Asia/Tokyo'\nwork_mem = 9MB\n" : "datestyle = 'iso, mdy'\ntimezone = 'UTC'\n" });
$c->await_routers;
$c->sql(1, q{CREATE TABLE prices (x int); CREATE TABLE kinds (x int); INSERT INTO kinds VALUES (100);
	CREATE UNLOGGED TABLE staged (x int); CREATE UNLOGGED SEQUENCE counter; CREATE SEQUENCE logged;
	CREATE TABLE numbered (x int GENERATED ALWAYS AS IDENTITY); ALTER SEQUENCE numbered_x_seq SET UNLOGGED;
	CREATE TABLE parts (x int) PARTITION BY LIST (x); CREATE UNLOGGED TABLE part PARTITION OF parts DEFAULT;
	CREATE ROLE team; CREATE USER app IN ROLE team; CREATE USER late IN ROLE team;
	ALTER ROLE app SET statement_timeout = '77s'; ALTER ROLE app SET log_min_duration_statement = '1h';
	ALTER ROLE app SET role = team; ALTER ROLE app SET app.tenant = 'a';
	SELECT pg_replication_origin_create('one'), pg_replication_origin_create('two')});

sub session
{
	my ($sql, %parameters) = @_;
	my $s = QuantaSession->new($c, 3, %parameters);
	$s->sql($_) for ref $sql ? @$sql : $sql;
	return $s;
}

sub execute_int4
{
	my ($name, $value) = @_;
	return message('B', "\0$name\0" . pack('n n n N N n', 1, 1, 1, 4, $value, 0)) . message('E', "\0\0\0\0\0") . sync;
}

my $typed = session(['PREPARE by_sql AS INSERT INTO prices VALUES ($1)', 'PREPARE result_by_sql AS TABLE kinds']);
$typed->put(parse('by_parse', 'INSERT INTO prices VALUES ($1)'), parse('result', 'TABLE kinds'),
	parse('literal', q{SELECT '\101'}), parse('plain', 'SELECT 1'), sync)->answer;
$typed->sql('SET standard_conforming_strings = off') if $c->sql(1, 'SHOW server_version_num') < 190_000;
my %unnamed = map { $_ => session('') } 'INSERT INTO prices VALUES ($1)', 'TABLE kinds';
$unnamed{$_}->put(parse('', $_), sync)->answer for keys %unnamed;

my $settings = q{SELECT current_user, current_setting('statement_timeout'), current_setting('lock_timeout'),
	current_setting('log_min_duration_statement'), current_setting('search_path'), coalesce(current_setting('app.tenant', true), ''),
	'01/02/2026 12:00'::timestamptz};
my %user = (app => session('', user => 'app'), late => session('', user => 'late', DateStyle => 'ISO'));
my %before = map { $_ => $user{$_}->sql($settings) } keys %user;
my $overridden = session(q{SET statement_timeout = '5min'; SET timezone = 'Europe/Rome'}, user => 'app');
my $custom = session(q{BEGIN; SET LOCAL app.committed = 1; COMMIT});
$custom->sql(q{BEGIN; SET app.aborted = 1; ROLLBACK});
my $early = session('SET plpgsql.print_strict_params = on');
my $chained = session('BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; SELECT random()');
my $sleeper = session('');
my $first_pid = unpack('N', $sleeper->{key});

my %unlogged = map { $_ => session($_) } 'INSERT INTO staged VALUES (1)', 'TABLE staged', 'COPY staged TO STDOUT',
  'INSERT INTO parts VALUES (1)', 'CREATE UNLOGGED TABLE made AS SELECT 1', q{SELECT nextval('counter')},
  q{SELECT nextval('counter'::text)}, 'INSERT INTO numbered DEFAULT VALUES', q{COPY parts FROM PROGRAM 'echo 2'},
  q{ALTER SEQUENCE counter CACHE 1; SELECT setval('counter'::text, 5)};
my $reading = session([ 'SET work_mem = 777', 'BEGIN', 'TABLE staged' ]);
my $idle = session('TABLE staged');
my %pinned = (
	'SELECT setseed(0.5)' => 'seed', 'SET seed = 0.5' => 'seed', q{SELECT set_config('seed', '0.5', true)} => 'seed',
	q{SELECT pg_create_physical_replication_slot('mine', false, true)} => 'temporary replication slot',
	q{SELECT pg_replication_origin_session_setup('one')} => 'origin', q{SELECT pg_backup_start('a', true)} => 'backup');
my %pinned_session = map { $_ => session($_) } keys %pinned;
my %released = map { $_->[0] => session($_) } (
	[ 'TABLE staged', 'DISCARD ALL' ], [ q{SELECT nextval('counter'::text)}, 'DISCARD ALL', q{SELECT nextval('logged'::text)} ],
	[ q{SELECT pg_replication_origin_session_setup('two')}, 'SELECT pg_replication_origin_session_reset()' ],
	[ q{SELECT pg_create_physical_replication_slot('gone', false, true)}, q{SELECT pg_drop_replication_slot('gone')} ],
	[ q{SELECT 'long PREPARE'}, q{PREPARE a AS SELECT '} . 'x' x 600_000 . q{'}, 'DEALLOCATE ALL' ],
	[ q{SELECT 'long setting'}, q{SET app.large = '} . 'x' x 300_000 . q{'}, 'RESET app.large' ],
	[ q{SELECT 'long Parse'} ], [ 'DECLARE c CURSOR WITH HOLD FOR SELECT' ]);
$released{q{SELECT 'long Parse'}}->put(parse('a', q{SELECT '} . 'x' x 1_100_000 . q{'}), sync)->answer;
$released{q{SELECT 'long Parse'}}->sql('DISCARD ALL');
$released{'DECLARE c CURSOR WITH HOLD FOR SELECT'}->put(message('C', "Pc\0"), sync)->answer;

$c->sql(1, q{ALTER TABLE prices ALTER x TYPE real; ALTER TABLE kinds ALTER x TYPE real; ALTER ROLE app RESET ALL;
	ALTER ROLE late SET lock_timeout = '3s'; ALTER ROLE late SET role = team; ALTER ROLE late SET app.tenant = 'b';
	ALTER DATABASE postgres SET search_path = other, public});
$c->promote(2);
$c->wait_complete;

is($typed->put(execute_int4($_, 100))->answer, '2 C:INSERT 0 1 Z:I', "$_ takes a binary integer") for qw(by_parse by_sql);
is($unnamed{'INSERT INTO prices VALUES ($1)'}->put(execute_int4('', 100))->answer, '2 C:INSERT 0 1 Z:I', 'and so does the unnamed statement');
is($c->sql(2, q{SELECT string_agg(x::text, ' ') FROM prices}), '100 100 100', 'parameters keep their types');
is($typed->put(execute($_), sync)->answer, 'E:0A000 Z:I', "$_: a changed result type is refused") for qw(result result_by_sql);
like($typed->{error}, qr/cached plan must not change result type/, 'with the error that drivers know');
is($unnamed{'TABLE kinds'}->put(execute(''), sync)->answer, 'E:0A000 Z:I', 'also for the unnamed statement');
like($typed->put(execute('literal'), sync)->answer, qr/^E:0A000|D:\\101/, 'a literal does not change its meaning');
is($typed->put(execute('plain'), sync)->answer, '2 D:1 C:SELECT 1 Z:I', 'other statements are not affected');

is($user{$_}->sql($settings), $before{$_}, "$_ keeps the defaults of its login") for sort keys %user;
is($user{app}->sql('SHOW work_mem'), '9MB', 'tuning is that of the new server');
is($overridden->sql('SHOW timezone'), 'Europe/Rome', 'SET takes precedence');
is($overridden->sql("RESET ALL; $settings"), $before{app}, 'RESET returns to the defaults of the login');
is($custom->sql(q{SELECT current_setting('app.committed') || current_setting('app.aborted') || '.'}), '.', 'custom settings stay defined');
is($early->ask(q{DO 'BEGIN END'; SHOW plpgsql.print_strict_params}), 'C:DO T D:on C:SHOW Z:I', 'a library takes them without a warning');
is($chained->ask('SELECT 1'), 'E:40001 Z:E', 'a transaction is lost');
like($chained->{error}, qr/session moved to another server/, 'the error after a switchover reports no failure');
is($chained->ask('ROLLBACK AND CHAIN'), 'FATAL:08006 closed', 'AND CHAIN does not go on with other modes');

for my $sql (sort keys %pinned)
{
	is($pinned_session{$sql}->answer, 'FATAL:08006 closed', "the session ends after $sql");
	like($pinned_session{$sql}{error}, qr/$pinned{$sql}/, 'and the error names the state');
}
is($released{$_}->ask('SELECT 1'), 'T D:1 C:SELECT 1 Z:I', "a session moves when the state is gone: $_") for sort keys %released;
is($unlogged{$_}->ask('SELECT 1'), 'T D:1 C:SELECT 1 Z:I', "a session moves after $_") for sort keys %unlogged;
is($reading->sql(q{SELECT x, current_setting('work_mem') FROM staged; COMMIT}), '1|777kB',
	'so does a transaction that has read an unlogged table');

# All servers run on one machine, so no other backend has the first ID.
my $admin = session('');
my $pid = $sleeper->sql('SELECT pg_backend_pid()');
$sleeper->put(query('SELECT FROM pg_sleep(600)'));
$c->sql_becomes(2, q{SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'}, $pid, 'a statement runs');
is($admin->put(parse('', 'SELECT pg_cancel_backend($1)'), execute('', $first_pid), sync)->answer, '1 2 D:t C:SELECT 1 Z:I',
	'pg_cancel_backend takes the process ID of the login');
is($sleeper->answer, 'T E:57014 Z:I', 'and reaches the session');

$c->promote(1);
$c->wait_complete;
is($user{$_}->sql($settings), $before{$_}, "$_ keeps its defaults over a second move") for sort keys %user;
is($typed->put(execute('result'), sync)->answer, 'E:0A000 Z:I', 'and a statement its result type');
$sleeper->sql('SELECT');
is($admin->sql("SELECT pg_terminate_backend($first_pid)"), 't', 'pg_terminate_backend takes that ID too');
is($sleeper->answer, 'FATAL:57P01 closed', 'and ends the session');
is($idle->sql(q{SELECT x, nextval('counter') FROM staged}), '1|7',
	'a session that was idle through both finds its unlogged relations');

# The first use is in the first transaction after a move, which stays open.  A switchover follows the failover.
$custom->sql($_) for 'BEGIN', 'SELECT FROM staged';
$unlogged{'an open transaction'} = $custom;
$c->kill_all(1);
$c->wait_for(sub { my $p = $c->primary; $p && $c->write_ok($p) }, 60, 'a failover');
$c->start(1);
$c->wait_complete;
$c->promote(1);
for my $use (sort keys %unlogged)
{
	is($unlogged{$use}->ask('SELECT 1'), 'FATAL:08006 closed', "a failover ends the session after $use");
	like($unlogged{$use}{error}, qr/unlogged/, 'and the error names the state');
}
is($released{$_}->ask('SELECT 1'), 'T D:1 C:SELECT 1 Z:I', "but not after $_ and DISCARD ALL")
  for 'TABLE staged', q{SELECT nextval('counter'::text)};
done_testing();
