# A session whose backend is released after every request gets the same answers as on a server without QuantaDB.
# It keeps its backend while it has state that a new one would lack, and never continues as something else.
use strict;
use warnings;
use JSON::PP qw(decode_json);
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1, conf => "quantadb.router_release_after = 1ms\nquantadb.router_timeout = 2min");
$c->await_routers;
my $stock = QuantaCluster->new(n => 1);
$stock->create_first(1, no_preload => 1);
$stock->node(1)->{router} = $stock->node(1)->{sql};
$_->sql(1, q{CREATE ROLE team; CREATE USER u IN ROLE team; CREATE SEQUENCE a; CREATE SEQUENCE b CACHE 100;
	CREATE SEQUENCE down INCREMENT -3 CACHE 4; CREATE SEQUENCE gone; CREATE TABLE t (x int GENERATED ALWAYS AS IDENTITY (CACHE 5));
	CREATE FUNCTION f() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN lastval(); END';
	CREATE FUNCTION g() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN lastval(); EXCEPTION WHEN OTHERS THEN RETURN 0; END';
	CREATE EXTENSION pg_trgm; GRANT ALL ON a, b, down, gone, t TO team}) for $c, $stock;
my $admin = QuantaSession->new($stock, 1);
{
	local $c->node(1)->{router} = $c->node(1)->{sql};
	$admin = { $stock => $admin, $c => QuantaSession->new($c, 1) };
}

sub released { my ($name) = @_; return $admin->{$c}->sql("SELECT id FROM quantadb_released_sessions WHERE application_name = '$name'") }
sub await_release { my ($name) = @_; return $c->wait_for(sub { released($name) }, 60, "$name is released") }

sub await_exit
{
	my ($name) = @_;
	return $c->wait_for(sub { !$admin->{$c}->sql("SELECT pid FROM pg_stat_activity WHERE application_name = '$name'") }, 60, 'its backend exits');
}

# A step is a request, or a reference to a statement of another session.
sub compare
{
	my ($name, @steps) = @_;
	my %answers;
	for my $cluster ($stock, $c)
	{
		my $s = QuantaSession->new($cluster, 1, user => 'u', application_name => $name);
		for my $step (@steps)
		{
			await_release($name) if $cluster == $c;
			push @{ $answers{$cluster} }, ref $step ? $admin->{$cluster}->ask($$step) : $s->put($step =~ /\0/ ? $step : query($step))->answer;
			push @{ $answers{$cluster} }, "@{ $s->{reported} }{qw(TimeZone DateStyle client_encoding)}";
		}
	}
	return is_deeply($answers{$c}, $answers{$stock}, $name);
}

compare('reported parameters', q{SET timezone = 'asia/tokyo'; SET datestyle = german; SET NAMES 'latin-1'}, 'SELECT 1',
	'SET TIME ZONE 3', 'SELECT 1', 'RESET ALL', 'SELECT 1');
compare('settings and statements', q{SET app.x = 'y'}, 'SET ROLE team', 'PREPARE p AS SELECT $1 + 1', parse('q', 'SELECT $1::int') . sync,
	parse('', 'SELECT current_user') . sync, execute('') . sync, execute('q', 4) . sync, sync, 'EXECUTE p(1)', 'SELEC', 'SHOW app.x',
	'DISCARD ALL', 'EXECUTE p(1)', 'SELECT current_user');
compare('sequences', 'SELECT lastval()', q{SELECT setval('a', 7)}, q{SELECT currval('a')}, 'SELECT lastval()', q{SELECT nextval('b')},
	\q{SELECT nextval('b')}, q{SELECT nextval('b'), nextval('a')}, 'SELECT f()', q{SELECT currval('b')}, \q{ALTER SEQUENCE b RESTART 500},
	q{SELECT currval('b')}, q{SELECT nextval('b')}, (q{SELECT nextval('down')}) x 5, 'SET default_transaction_read_only = on', 'SELECT lastval()',
	'RESET default_transaction_read_only', ('INSERT INTO t DEFAULT VALUES RETURNING x') x 2, 'SELECT lastval()', q{SELECT nextval('gone')},
	\'DROP SEQUENCE gone', 'SELECT lastval()', 'SELECT g()', q{SELECT currval('a')}, 'DISCARD SEQUENCES',
		q{SELECT currval('a')});
compare('settings of a library', q{SELECT similarity('a', 'b')}, 'SHOW pg_trgm.similarity_threshold', 'SET pg_trgm.similarity_threshold = 80');
my $local = q{BEGIN; SET LOCAL timezone = 'Asia/Tokyo'; SET LOCAL datestyle = 'ISO, DMY'};
compare('literals under SET LOCAL', "$local; PREPARE p AS SELECT timestamptz '2020-01-01', date '01/02/2020'; EXECUTE p; COMMIT",
	"$local; EXECUTE p; COMMIT");

# Another session that is released later proves that this one has been considered.
my $s = QuantaSession->new($c, 1, application_name => 's');
for (
	[ 'CREATE TEMP TABLE x ()', 'DROP TABLE x' ], [ 'LISTEN x', 'UNLISTEN x' ], [ 'BEGIN', 'COMMIT' ],
	[ 'SELECT pg_advisory_lock(1)', 'SELECT pg_advisory_unlock(1)' ],
	[ 'DECLARE x CURSOR WITH HOLD FOR SELECT', 'CLOSE x' ])
{
	my ($pin, $unpin) = @$_;
	my $pid = $s->sql("$pin; SELECT pg_backend_pid()");
	my $later = QuantaSession->new($c, 1, application_name => "after $unpin");
	await_release("after $unpin");
	is($s->sql("$unpin; SELECT pg_backend_pid()"), $pid, "the backend is kept after $pin");
	await_release('s');
}

is($admin->{$c}->sql(q{SELECT usename, datname, client_addr, login_pid FROM quantadb_released_sessions WHERE application_name = 's'}),
	'postgres|postgres|127.0.0.1|' . unpack('N', $s->{key}), 'an administrator sees a released session');
my $id = released('s');
$admin->{$c}->sql('CREATE USER boss IN ROLE quantadb_admin, pg_signal_backend');
my $boss = QuantaSession->new($c, 1, user => 'boss');
is($boss->ask($_), 'T E:42501 Z:I', "only a superuser can end a superuser's session: $_")
  for 'SELECT pg_terminate_backend(' . $admin->{$c}->sql('SELECT pg_backend_pid()') . ')', "SELECT quantadb_terminate_released($id)";
is($admin->{$c}->sql("SELECT quantadb_terminate_released($id), quantadb_terminate_released($id), quantadb_terminate_released(-1)"),
	't|f|f', 'and terminates it');
is($s->answer, 'FATAL:57P01 closed', 'which ends its connection');
is(QuantaSession->new($c, 1, user => 'u')->ask('SELECT quantadb_terminate_released(1)'), 'E:42501 Z:I', 'other users cannot');
$s = QuantaSession->new($c, 1, user => 'u', application_name => 'plain');
await_release('plain');
is($boss->sql('SELECT quantadb_terminate_released(' . released('plain') . ')') . ' ' . $s->answer, 't FATAL:57P01 closed',
	'a member of quantadb_admin can end other sessions');

$s = QuantaSession->new($c, 1, user => 'u', application_name => 'http');
my $super = QuantaSession->new($c, 1, application_name => 'super');
$super->sql('SET SESSION AUTHORIZATION u');
await_release($_) for qw(http super);
my @token = ('-H', 'Authorization: Bearer ' . $c->sql(1, q{SELECT quantadb_api_token('admin')}));
($id) = map { $_->{id} } grep { ($_->{application_name} // '') eq 'http' } @{ decode_json(($c->http(1, '/router/released', @token))[1])->{sessions} };
is(join(' ', map { ($c->http(1, @$_))[0] } ['/router/released'], map { [ '/router/terminate', '-d', qq({"id": $id}), @$_ ] } [], \@token, \@token),
	'401 401 200 404', 'the same works over HTTP, with a token');
is($s->answer, 'FATAL:57P01 closed', 'and ends the connection too');
is(($c->http(1, '/router/terminate', '-d', '{"id": ' . released('super') . '}', @token))[0] . ' ' . $super->sql('SELECT 1'), '403 1',
	'a token cannot end a session that logged in as a superuser');

# The router is stopped, so it finds the requests and the end of the connection together.
sub send_and_leave
{
	my ($cluster, $name, $leave, @messages) = @_;
	my $session = QuantaSession->new($cluster, 1, application_name => $name);
	$session->sql("SET timezone = 'Asia/Tokyo'; PREPARE add AS INSERT INTO sent VALUES ('$name')");
	await_release($name) if $cluster == $c;
	$cluster->signal('STOP', $cluster->routers(1));
	$leave->($session->put(@messages)->{socket}) or die "could not close the socket: $!";
	$cluster->signal('CONT', $cluster->routers(1));
	return $session;
}

for my $cluster ($stock, $c)
{
	my $where = $cluster == $c ? 'released' : 'direct';
	$admin->{$cluster}->sql('CREATE TABLE sent (name text)');
	send_and_leave($cluster, 'close', sub { close $_[0] }, query('EXECUTE add'));
	send_and_leave($cluster, 'terminate', sub { close $_[0] }, execute('add'), sync, message('X', ''));
	$s = send_and_leave($cluster, 'shutdown', sub { shutdown $_[0], 1 }, query('EXECUTE add'), query('SELECT 2'));
	is(join(', ', map { $s->answer } 1 .. 3), 'C:INSERT 0 1 Z:I, T D:2 C:SELECT 1 Z:I, closed',
		"a $where session that shuts down its sending side gets all answers");
	$cluster->sql_becomes(1, q{SELECT string_agg(name, ' ' ORDER BY name) FROM sent}, 'close shutdown terminate',
		"the last request of a $where session is executed");
}
$c->sql_becomes(1, q{SELECT count(*) FROM (SELECT application_name FROM pg_stat_activity UNION ALL
	SELECT application_name FROM quantadb_released_sessions) s WHERE application_name IN ('close', 'terminate', 'shutdown')},
	0, 'and then the session ends');

# The lock delays the restoration of the setting, so the cancel request arrives before the INSERT begins.
$s = QuantaSession->new($c, 1, application_name => 'cancel');
$s->sql(q{SET default_text_search_config = 'pg_catalog.german'; PREPARE p AS TABLE t LIMIT 0});
await_release('cancel');
$admin->{$c}->sql('BEGIN; LOCK pg_ts_config');
$s->put(query(q{INSERT INTO sent VALUES ('canceled')}));
$c->sql_becomes(1, 'SELECT count(*) FROM pg_locks WHERE NOT granted', 1, 'a session is being restored');
$s->cancel;
$admin->{$c}->sql('COMMIT');
is($s->answer . ', ' . $s->ask('EXECUTE p'), 'E:57014 Z:I, T C:SELECT 0 Z:I', 'a cancel request ends its request, and nothing else');

$s = QuantaSession->new($c, 1, application_name => 'reload');
$s->sql(q{SET datestyle = 'German'});
await_release('reload');
$admin->{$c}->sql($_) for q{ALTER SYSTEM SET timezone = 'Asia/Seoul'}, q{ALTER SYSTEM SET datestyle = 'SQL'}, 'SELECT pg_reload_conf()';
$c->sql_becomes(1, 'SHOW timezone', 'Asia/Seoul', 'the server reloads its configuration');
is($s->sql(q{SELECT current_setting('timezone'), current_setting('datestyle')}), 'Asia/Seoul|German, DMY', 'and so does a released session');

$s = QuantaSession->new($c, 1);
is($s->ask('SET idle_session_timeout = 500') . ' ' . $s->answer, 'C:SET Z:I FATAL:57P05 closed', 'idle_session_timeout fires');

for (
	[ 'database', 'DATABASE', 'FATAL:3D000', [ database => 'again' ] ], [ 'user', 'USER', 'FATAL:28000', [ user => 'again' ] ],
	[ 'current role', 'ROLE', 'FATAL:28000', [], 'SET ROLE again' ],
	[ 'role from the options', 'ROLE', 'FATAL:28000', [ options => '-c role=again' ], 'SET ROLE NONE' ],
	[ 'session user', 'ROLE', 'FATAL:28000', [], 'SET SESSION AUTHORIZATION again' ])
{
	my ($what, $kind, $error, $parameters, $sql) = @$_;
	$admin->{$c}->sql("CREATE $kind again");
	$s = QuantaSession->new($c, 1, application_name => $what, @$parameters);
	$s->sql($sql // 'SELECT');
	await_release($what);
	await_exit($what);
	$admin->{$c}->sql("$_ $kind again") for qw(DROP CREATE);
	is($s->ask('SELECT 1'), "$error closed", "a session ends if its $what was created again");
	$admin->{$c}->sql("DROP $kind again") if $kind ne 'DATABASE';
}

$admin->{$c}->sql('CREATE USER chooser; CREATE ROLE chosen ROLE chooser; ALTER ROLE chooser SET role = chosen');
$s = QuantaSession->new($c, 1, user => 'chooser', application_name => 'default role');
await_release('default role');
is($s->sql('SELECT current_user'), 'chosen', 'a session keeps its default role');
$s->sql('SET ROLE NONE');
await_exit('default role');
$admin->{$c}->sql('ALTER ROLE chosen RENAME TO former; CREATE ROLE chosen ROLE chooser');
is($s->ask('RESET ROLE'), 'FATAL:28000 closed', 'and ends if another role has taken that name');
done_testing();
