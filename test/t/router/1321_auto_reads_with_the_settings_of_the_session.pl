# With the route auto, row security that calls current_setting() gives the answers of a direct connection, on replicas
# where that is possible.  Random requests set a tenant in the ways that applications do, read, and write.  The servers
# have different configurations.  QUANTADB_SEED and QUANTADB_ROUNDS choose other runs.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaProtocol qw(open_socket);
use QuantaRandom;
use QuantaSession qw(query parse execute sync);
use Test::More;

my $random = QuantaRandom->new($ENV{QUANTADB_SEED} // 1);
my $rounds = $ENV{QUANTADB_ROUNDS} // 12;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nhot_standby_feedback = on");
for my $i ($c->all)
{
	QuantaCluster::append_file($c->node($i)->{data} . '/postgresql.conf',
		"app.node = 'n$i'\napp.only_n$i = 'yes'\nwork_mem = ${i}0MB\n");
	$c->sql($i, 'SELECT pg_reload_conf()');
	$c->wait_for(sub { $c->sql($i, q{SELECT pg_conf_load_time() > pg_postmaster_start_time()}) eq 't' },
		60, "n$i reloads");
}
$c->await_routers(1);
$c->sql(1, <<'SQL');
CREATE ROLE clerk; CREATE USER app IN ROLE clerk; CREATE USER fixed IN ROLE clerk;
ALTER ROLE fixed SET app.tenant = 'c';
ALTER DATABASE postgres SET app.region = 'eu';
CREATE TABLE t AS SELECT unnest('{a,b,c,d,""}'::text[]) AS tenant;
CREATE TABLE log (tenant text DEFAULT current_setting('app.tenant', true), who text DEFAULT current_user);
CREATE TABLE names AS SELECT unnest('{app.region,port}'::text[]) AS name;
GRANT ALL ON t, log, names TO clerk;
CREATE FUNCTION tenant() RETURNS text LANGUAGE plpgsql STABLE
	AS $$BEGIN RETURN current_setting('app.tenant', true); END$$;
CREATE FUNCTION enter(t text, l bool) RETURNS void LANGUAGE plpgsql
	AS $$BEGIN t := set_config('app.tenant', t, l); END$$;
CREATE FUNCTION as_d() RETURNS text LANGUAGE sql STABLE SET app.tenant = 'd'
	AS 'SELECT string_agg(tenant, $$,$$) FROM t';
CREATE FUNCTION defines() RETURNS int LANGUAGE sql STABLE SET app.other = 'x' AS 'SELECT 1';
CREATE FUNCTION alias(text) RETURNS text LANGUAGE internal STABLE STRICT AS 'show_config_by_name';
CREATE FUNCTION inlined(text DEFAULT 'work_mem') RETURNS text LANGUAGE sql STABLE AS 'SELECT current_setting($1)';
CREATE FUNCTION memory() RETURNS text LANGUAGE plpgsql STABLE AS $$BEGIN RETURN current_setting('work_mem'); END$$;
CREATE FUNCTION with_memory() RETURNS text LANGUAGE sql STABLE SET work_mem = '7MB' AS 'SELECT memory()';
CREATE AGGREGATE setting_of(text) (sfunc = text_larger, stype = text, finalfunc = current_setting);
CREATE OPERATOR @@@ (rightarg = text, function = current_setting);
ALTER TABLE t ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON t USING (tenant = current_setting('app.tenant', true));
SQL
my $visible = q{SELECT count(*), max(tenant) FROM t};
my $write = 'INSERT INTO log DEFAULT VALUES RETURNING tenant IS NULL, tenant, who';

sub sessions
{
	my ($user, $options) = @_;
	my $direct = bless { socket => open_socket(@{ $c->node(1) }{qw(host sql)}) }, 'QuantaSession';
	return (QuantaSession::new('QuantaAuto', $c, 1, user => $user, options => "-c quantadb.route=auto $options"),
		$direct->log_in('to n1', database => 'postgres', user => $user, options => $options));
}

# ---- what runs on a replica ----

my $marks = 0;

sub replica_shows
{
	my ($s, $expected, $how, @before) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$marks++;
	return like($s->on_replica("m$marks", @before, query("$visible --m$marks")), qr/ D:\Q$expected\E C:/, $how);
}

my ($s) = sessions('app', '');
replica_shows($s, '0|', 'a replica has no tenant at first');
$s->sql(q{SET app.tenant = 'a'});
replica_shows($s, '1|a', 'it follows SET');
replica_shows($s, '1|b', 'SET LOCAL', query('BEGIN'),
	query(q{SET LOCAL app.tenant = 'b'}), query('SET LOCAL ROLE clerk'));
is($s->sql($write), 'f|b|clerk', 'which lasts when the block continues on the primary');
$s->sql('COMMIT');
replica_shows($s, '1|a', 'but not beyond it');
replica_shows($s, '1|b', 'in a block that names its isolation level too', query('BEGIN ISOLATION LEVEL READ COMMITTED'),
	query(q{SET LOCAL app.tenant = 'b'}));
$s->sql('COMMIT');
replica_shows($s, '1|d', 'it follows set_config()', query('BEGIN'),
	parse('', q{SELECT set_config('app.tenant', $1, true)}) . execute('', 'd') . sync);
$s->sql('COMMIT');
like($s->ask(q{SELECT set_config('app.tenant', 'b', false); COMMIT; SELECT 1 / 0}), qr/E:22012/, 'a lasting change');
replica_shows($s, '1|b', 'is made on the primary');
replica_shows((sessions('fixed', ''))[0], '1|c', 'it has the default of a role');
replica_shows((sessions('fixed', '-c app.tenant=d'))[0], '1|d', 'and a startup option');

like($s->on_replica('wrapped', query(q{SELECT tenant(), inlined('app.tenant') --wrapped})), qr/ D:b\|b C:/,
	'functions read the tenant on a replica');

$s->on_replica('saved', query('BEGIN'), query(q{SET LOCAL app.tenant = 'c'}), query('SELECT 1 --saved'));
$s->sql($_) for 'SAVEPOINT p', q{SET LOCAL app.tenant = 'd'}, 'ROLLBACK TO p';
is($s->sql($visible), '1|c', 'a savepoint returns to the value from the replica');
$s->sql('COMMIT');

my ($caller) = sessions('postgres', '');
$caller->on_replica('first', query('SELECT 1 --first'));
$caller->sql('SELECT defines()');
is($caller->sql(q{SELECT current_setting('app.other', true) IS NULL}), 'f',
	'what a SET clause has defined stays defined');

$c->sql(1, q{ALTER FUNCTION defines() SET app.later = 'x'});
for my $definition ([ 'a new SET clause', 'SELECT defines()', 'app.later' ],
	[ 'a failed command', q{CREATE FUNCTION f() RETURNS int LANGUAGE sql SET app.lost = 1 AS '?'}, 'app.lost' ],
	[ 'a library', 'SELECT tenant()', 'plpgsql.check_asserts' ])
{
	my ($what, $sql, $name) = @$definition;
	$caller->on_replica('before', query('SELECT 1 --before'));
	$caller->ask($sql);
	like($caller->ask("SELECT current_setting('$name', true) IS NULL") . $caller->ask("SHOW $name"), qr/D:f .*C:SHOW/,
		"so does what $what has defined");
}

$s->on_replica('old', query('BEGIN'), query('SELECT 1 --old'));
QuantaCluster::append_file($c->node(1)->{data} . '/postgresql.conf', "app.reloaded = 'yes'\n");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->becomes(sub { $s->sql(q{SELECT current_setting('app.reloaded', true) IS NULL}) }, 'f',
	'a block follows a reload of the primary');
$s->sql('COMMIT');

$s->on_replica('renamed', query('BEGIN'), query('SET LOCAL ROLE clerk'), query('SELECT 1 --renamed'));
$c->sql(1, 'ALTER ROLE clerk RENAME TO officer');
like($s->ask($write) . $s->ask('COMMIT'), qr/\|officer C:.*C:COMMIT/, 'a block keeps a role that has been renamed');
$c->sql(1, 'ALTER ROLE officer RENAME TO clerk');

$s->on_replica('again', query('BEGIN'), query('SET LOCAL ROLE clerk'), query('SELECT 1 --again'));
$c->sql(1, 'REVOKE clerk FROM app');
like($s->ask($write), qr/^E:40001|\|clerk C:/, 'a block whose role has been revoked does not continue with another');
$c->sql(1, 'GRANT clerk TO app');

# ---- a setting that differs, wherever it is called ----

sub ask_replica_first
{
	my ($session, $sql) = @_;
	$marks++;
	$session->on_replica("m$marks", query("$visible --m$marks"));
	return $session->ask($sql);
}

my ($asker) = sessions('app', '');
like(ask_replica_first($asker, $_), qr/ D:(7MB\|)?10MB C:/, $_)
  for 'SELECT inlined()', 'SELECT memory()', 'SELECT with_memory(), memory()', q{SELECT setting_of('work_mem'::text)},
  q{SELECT @@@ 'work_mem'::text}, q{SELECT max(x) FROM (SELECT inlined() AS x UNION ALL SELECT '') u},
  'SELECT y FROM names LEFT JOIN (SELECT inlined() AS x) a ON true, LATERAL (SELECT x AS y OFFSET 0) b LIMIT 1',
  q{SELECT set_config('work_mem', NULL, true); ROLLBACK};

$asker->sql(q{SET work_mem = '7MB'});
like($asker->on_replica('cached', query('SELECT memory() AS changed --cached')), qr/ D:7MB C:/,
	'a replica shows it once the session has set it');
$asker->sql('RESET work_mem');
like(ask_replica_first($asker, 'SELECT memory() AS restored'), qr/ D:10MB C:/,
	'but not with the same plan after RESET');

$c->sql(1, q{CREATE DOMAIN other_memory AS text CHECK (VALUE <> current_setting('work_mem'))});
like($asker->ask(q{SELECT '10MB'::text::other_memory}), qr/E:23514/, 'the constraint of a new domain');
$c->sql(1, 'DROP DOMAIN other_memory');

# ---- random requests ----

my @names = qw(app.tenant APP.Tenant app.region app.other app.node app.only_n1 app.only_n2 app.only_n3
	port work_mem role
  transaction_read_only in_hot_standby lock_timeout search_path TimeZone quantadb.read_consistency no_such_setting);

sub draw_read
{
	my $name = $random->pick(@names);
	return $random->pick(($visible) x 6, 'SELECT tenant() IS NULL, tenant()', 'SELECT as_d()',
		'SELECT defines()', 'SELECT current_user',
		("SELECT current_setting('$name', true) IS NULL, current_setting('$name', true)") x 3,
		"SELECT current_setting('$name')", "SELECT alias('$name')",
		q{SELECT string_agg(current_setting(name), ',') FROM names WHERE name <> '} . $random->pick('port', '') . q{'});
}

sub draw_change
{
	my ($local) = @_;
	my ($value, $scope) = ($random->pick(qw(a b c), ''), $local ? 'LOCAL' : '');
	my $flag = $local ? 'true' : 'false';
	return $random->pick(("SET $scope app.tenant = '$value'", "SELECT set_config('app.tenant', '$value', $flag)") x 3,
		"SELECT enter('$value', $flag)", "SELECT set_config('app.other', '$value', $flag)",
			"SET $scope app.tenant TO DEFAULT",
		"SELECT set_config('app.tenant', NULL, $flag)", "SET $scope ROLE " . $random->pick(qw(clerk NONE)),
		"SELECT set_config('TimeZone', '" . $random->pick(qw(UTC Asia/Tokyo)) . "', $flag)",
		"SET $scope search_path = public, " . $random->pick(qw(a b)), "SELECT set_config('work_mem', '7MB', $flag)");
}

sub draw_transaction
{
	return draw_read() if $random->one_in(3);
	return $random->one_in(5) ? $random->pick('RESET ALL', 'DISCARD ALL') :
		draw_change($random->one_in(3)) if $random->one_in(4);
	my @statements = ('BEGIN', (map { draw_change(!$random->one_in(8)) } 0 .. $random->below(2)),
		(map { $random->one_in(6) ? $write : draw_read() } 0 .. $random->below(3)),
			$random->pick(qw(COMMIT COMMIT ROLLBACK)));
	return $random->one_in(5) ? (join('; ', @statements), 'ROLLBACK') : @statements;
}

sub response
{
	my ($session, $request) = @_;
	my $answer = $session->put($request)->answer;
	return join(' ', $answer, map { $_ // '' } @{ $session->{reported} }{qw(TimeZone is_superuser search_path)});
}

my $before = QuantaAuto->counts($c, 1);
for my $round (1 .. $rounds)
{
	my ($routed, $direct) = sessions($random->pick(qw(app app fixed postgres)),
		$random->one_in(4) ? '-c app.tenant=b' : '');
	my (@got, @expected);
	for my $sql (map { draw_transaction() } 1 .. 30)
	{
		# The router would otherwise send most requests to the primary, once a replica has declined one like them.
		my $text = "$sql /* " . join('', map { $random->pick('a' .. 'z') } 1 .. 6) . ' */';
		my $request = $sql !~ /;/ && $random->one_in(2) ? parse('', $text) . execute('') . sync : query($text);
		push @got, "$sql -> " . response($routed, $request);
		push @expected, "$sql -> " . response($direct, $request);
	}
	is_deeply(\@got, \@expected, "round $round") or diag(join("\n", @got));
}
note('reads on replicas: ', QuantaAuto->counts($c, 1)->{replica_read} - $before->{replica_read});
done_testing();
