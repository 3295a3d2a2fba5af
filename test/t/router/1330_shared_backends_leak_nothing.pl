# Random sessions share two backends, and each must get the responses of a direct connection to a server without
# QuantaDB.
#
# A round varies one or two subjects only, because the precaution for one difference would hide the lack of another.
# PostgreSQL lets a session's own earlier settings show in its plans, so those that plans depend on are set at its
# birth.
#
# QUANTADB_SEED		the first seed (default 1)
# QUANTADB_ROUNDS	random rounds, after one for each subject (default 10)
use strict;
use warnings;
use QuantaCluster;
use QuantaRandom;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1, conf => "quantadb.router_pool_size = 2\nquantadb.router_timeout = 2min");
$c->await_routers;
my $stock = QuantaCluster->new(n => 1);
$stock->create_first(1, no_preload => 1);
$stock->node(1)->{router} = $stock->node(1)->{sql};
my @clusters = ($stock, $c);
for (@clusters)
{
	QuantaCluster::append_file($_->node(1)->{data} . '/pg_hba.conf', "host all all 127.0.0.0/8 trust\n");
	$_->sql(1, 'SELECT pg_reload_conf()');
}
my @admins = map { local $_->node(1)->{router} = $_->node(1)->{sql}; QuantaSession->new($_, 1) } @clusters;

sub returns
{
	my ($name, $value, $declare) = @_;
	return "CREATE FUNCTION $name() RETURNS text LANGUAGE plpgsql AS \$\$"
	  . ($declare // '')
	  . " BEGIN RETURN $value; END\$\$;"
}

$_->sql(
	q{SET check_function_bodies = off; CREATE ROLE low; CREATE ROLE high; CREATE USER u IN ROLE low, high;
	CREATE EXTENSION pg_trgm; CREATE EXTENSION dblink;
	CREATE EXTENSION postgres_fdw; CREATE SCHEMA one; CREATE SCHEMA two; CREATE SCHEMA first; CREATE SCHEMA secret;
	CREATE TABLE one.t AS SELECT 1 AS v; CREATE TABLE two.t AS SELECT 'two' AS v;
	CREATE TABLE secret.t AS SELECT 7 AS v;
	CREATE TABLE shadowed AS SELECT 'public' AS v; CREATE TABLE copied (v int); CREATE SEQUENCE a; CREATE SEQUENCE b;
	CREATE SEQUENCE cached CACHE 3; CREATE TABLE numbered (n int GENERATED ALWAYS AS IDENTITY);
	CREATE TABLE owned AS SELECT unnest('{u,low,high}'::name[]) AS who; ALTER TABLE owned ENABLE ROW LEVEL SECURITY;
	CREATE POLICY p ON owned USING (who = current_user);
	CREATE FUNCTION folded(text) RETURNS text IMMUTABLE LANGUAGE sql
		AS $$SELECT coalesce(current_setting($1, true), '-')$$;
	CREATE DOMAIN own AS text CHECK (VALUE = folded('app.domain'));
	CREATE FUNCTION clause() RETURNS int SET app.clause = 'x' LANGUAGE sql AS 'SELECT 1';
	CREATE FUNCTION hide() RETURNS void LANGUAGE plpgsql AS $$BEGIN PERFORM set_config('lock_timeout', '7s', false);
	END$$;
	CREATE FUNCTION born() RETURNS timestamptz LANGUAGE plpgsql AS $$BEGIN RETURN 'now'::timestamptz; END$$;
	CREATE FUNCTION key() RETURNS text STABLE LANGUAGE sql AS $$SELECT 'key'$$; REVOKE ALL ON FUNCTION key FROM PUBLIC;
	GRANT ALL ON FUNCTION key TO high;
	CREATE FUNCTION is_small(int) RETURNS bool STABLE LANGUAGE sql AS 'SELECT $1 <= bound()';
	CREATE FUNCTION one.bound() RETURNS int STABLE LANGUAGE sql AS 'SELECT 1';
	CREATE FUNCTION two.bound() RETURNS int STABLE LANGUAGE sql AS 'SELECT 2';
	CREATE DOMAIN small AS int CHECK (is_small(VALUE));
	CREATE FUNCTION field_of(t text) RETURNS text LANGUAGE plpgsql
		AS $$DECLARE r record; BEGIN EXECUTE 'TABLE ' || t INTO r; RETURN r.v; END$$;
	CREATE FUNCTION tokyo() RETURNS text SET TimeZone = 'Asia/Tokyo' LANGUAGE sql AS 'SELECT inner_noon()';
	CREATE FUNCTION assigns(zone text) RETURNS text LANGUAGE plpgsql AS $$BEGIN IF zone <> '' THEN
		zone := set_config('TimeZone', zone, true); END IF; RETURN extract(epoch FROM timestamptz '2020-01-02 12:00');
		END$$;
	CREATE FUNCTION reads_as(who text) RETURNS int LANGUAGE plpgsql AS $$BEGIN IF who <> '' THEN
		EXECUTE 'SET LOCAL ROLE ' || who; END IF; RETURN (SELECT v FROM secret.t); END$$;
	CREATE FUNCTION stamp() RETURNS timestamptz STABLE LANGUAGE sql AS $$SELECT 'now'::timestamptz$$;
	CREATE DOMAIN mine AS text CHECK (VALUE = current_setting('app.mine')); CREATE TABLE widened (v varchar(1));
	GRANT USAGE ON SCHEMA one, two, first TO PUBLIC; GRANT USAGE ON SCHEMA secret TO high;
	GRANT ALL ON ALL TABLES IN SCHEMA public, one, two, secret TO PUBLIC; GRANT ALL ON a, b, cached TO PUBLIC;}
	  . returns('tenant', q{folded('app.tenant')}) . returns('local_tenant', q{folded('app.local')})
	  . join(
		'',
		map { returns($_, q{extract(epoch FROM timestamptz '2020-01-02 12:00')}) }
		  qw(noon local_noon computed_noon passing_noon inner_noon beside_noon)
	  )
	  . returns('stamped', q{stamp() >= current_setting('app.born')::timestamptz})
	  . returns('literal', q{'{1}'::mine[]})
	  . returns('wide', 'x', q{DECLARE x widened.v%TYPE := 'abc';})
	  . join('', map { returns($_, 'pg_typeof(r.v)', 'DECLARE r t%ROWTYPE;') } qw(row_type local_row_type))
	  . returns('reads_secret', '(SELECT v FROM secret.t)')
	  . returns('reads_shadowed', '(SELECT v FROM shadowed)')
) for @admins;
for my $i (0, 1)
{
	$admins[$i]->sql(
		"CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '127.0.0.1', port '"
		  . $clusters[$i]->node(1)->{sql}
		  . q{'); CREATE USER MAPPING FOR PUBLIC SERVER far OPTIONS (user 'postgres');
		CREATE FOREIGN TABLE far (v int) SERVER far
		OPTIONS (schema_name 'one', table_name 't')}
	);
}
my $foreseen = $admins[0]->sql('SELECT setseed(0.5); SELECT random()');

my $random;
my @zones = qw(Asia/Tokyo America/Lima Europe/Oslo);
sub run { my ($name) = @_; return execute($name) . sync }
sub prepare { my ($name, $sql) = @_; return parse($name, $sql) . sync }
sub custom { my ($name) = @_; return "quote_nullable(current_setting('$name', true))" }

my @changes = (
	q{SET work_mem = '%dMB'}, 'RESET work_mem', 'SET statement_timeout = %d00000', 'SELECT hide()', 'RESET ALL',
	q{SET app.x = '%d'},
	q{SET App.Y = '%d'}, 'RESET app.x', q{SELECT set_config('app.z', '%d', true)},
	q{SET app.failed = '%d'; SELECT 1/0}, 'SELECT clause()',
	q{SET DateStyle = 'German'}, q{SET client_encoding = 'LATIN1'}, q{SET application_name = 'set %d'},
	'RESET application_name',
	q{BEGIN ISOLATION LEVEL SERIALIZABLE; SET app.x = '%d'; SET LOCAL app.x = 'local'; COMMIT}, 'DISCARD ALL',
	q{SET transaction_x.y = '%d'}, QuantaCluster::server_version() >= 17 ? 'SET transaction_timeout = %d00000' : ()
);
my $all_settings = 'SELECT ' . join(
	', ',
	map { custom($_) }
	  qw(work_mem statement_timeout lock_timeout transaction_timeout DateStyle
	  application_name app.x app.y app.z app.failed app.clause transaction_x.y)
);

# "birth" and "steps" take the number of a session, from 0 to 3, and return requests.  A step is one of those.
# "between" runs between the two generations of a round.  With "spoils", session 0 sends that and nothing else.
# A subject that is "apart" would disturb another one, so it is never mixed.
my %subjects = (
	settings => {
		steps => sub {
			return ($all_settings) x 8, map { s/%d/1 + $random->below(3)/er } @changes
		}
	},
	tenant => {
		birth => sub {
			my ($k) = @_; return $k ? "SET app.tenant = $k" : (),
			  prepare('tenant', q{SELECT folded('app.tenant')})
		},
		steps => sub { return 'SELECT tenant()', run('tenant'), 'SELECT ' . custom('app.tenant') },
	},
	'local tenant' =>
	  { steps => sub { my ($k) = @_; return "SELECT set_config('app.local', '$k', true); SELECT local_tenant()" } },
	domain => {
		birth => sub { my ($k) = @_; return "SET app.domain = $k" },
		steps => sub {
			return map { "SELECT '$_'::text::own" } 0 .. 3
		},
	},
	'time zone' => {
		birth => sub {
			my ($k) = @_;
			return $k ? "SET TimeZone = '$zones[$k - 1]'" : (),
			  prepare('noon', q{SELECT extract(epoch FROM timestamptz '2020-01-02 12:00')});
		},
		steps => sub { return 'SELECT noon()', run('noon') },
	},
	'local time zone' => {
		steps => sub {
			my ($k) = @_;
			return $k
			  ? "SET LOCAL TimeZone = '$zones[$k - 1]'; SELECT local_noon()"
			  : 'SELECT local_noon()'
		},
		apart => 1,
	},
	'computed time zone' => {
		steps => sub {
			my ($k) = @_;
			return ($k ? "SELECT set_config('TimeZone', '$zones[$k - 1]', true);" : '') . 'SELECT computed_noon()'
		},
		apart => 1,
	},
	'passing time zone' => {
		steps => sub {
			my ($k) = @_;
			return ($k ? "BEGIN; SET TimeZone = '$zones[$k - 1]'; COMMIT;" : '')
			  . 'SELECT passing_noon(); RESET TimeZone'
		},
		apart => 1,
	},
	'time zone of a function' => {
		steps => sub { my ($k) = @_; return $k % 2 ? 'SELECT tokyo()' : 'SELECT inner_noon()' },
		apart => 1,
	},
	'time zone beside a call' => {
		steps => sub {
			my ($k) = @_;
			return 'SELECT '
			  . ($k ? "set_config('TimeZone', '$zones[$k - 1]', true), " : '')
			  . 'beside_noon()'
		},
		apart => 1,
	},
	'assigned time zone' =>
	  { steps => sub { my ($k) = @_; return "SELECT assigns('" . ('', @zones)[$k] . "')" }, apart => 1 },
	'role within a function' => {
		steps => sub { my ($k) = @_; return "SELECT reads_as('" . ($k % 2 ? 'low' : '') . "')" },
		apart => 1,
	},
	'inlined function' => {
		birth => sub { my ($k) = @_; return 'SET ROLE ' . (qw(low high))[ $k % 2 ], prepare('key', 'SELECT key()') },
		steps => sub { return 'DISCARD PLANS', run('key') },
		apart => 1,
	},
	'inlined function and a local role' => {
		birth => sub { return 'SET ROLE low', 'PREPARE key AS SELECT key()' },
		steps => sub { my ($k) = @_; return 'DISCARD PLANS', ($k % 2 ? 'SET LOCAL ROLE high;' : '') . 'EXECUTE key' },
		apart => 1,
	},
	'inlined function and a lower role' => {
		birth => sub { return 'PREPARE key AS SELECT key()' },
		steps => sub { my ($k) = @_; return 'DISCARD PLANS', ($k % 2 ? 'SET LOCAL ROLE low;' : '') . 'EXECUTE key' },
		apart => 1,
	},
	'function in a domain' => {
		birth => sub { my ($k) = @_; return 'SET search_path = ' . (qw(one two))[ $k % 2 ] . ', public' },
		steps => sub { return q{SELECT '{2}'::small[]} },
		apart => 1,
	},
	'literal of a domain' => {
		birth => sub { my ($k) = @_; return "SET app.mine = $k" },
		steps => sub { return 'SELECT literal()' },
	},
	record => { steps => sub { my ($k) = @_; return "SELECT field_of('" . (qw(one two))[ $k % 2 ] . ".t')" } },
	'inlined clock' => {
		birth => sub { return q{SELECT set_config('app.born', now()::text, false) IS NULL} },
		steps => sub { return 'SELECT stamped()' },
	},
	'wider column' => {
		steps => sub { return 'SELECT wide()' },
		before => 'ALTER TABLE widened ALTER v TYPE varchar(1)',
		between => 'ALTER TABLE widened ALTER v TYPE varchar(9)',
		apart => 1,
	},
	'own DDL' => {
		steps => sub {
			my ($k) = @_;
			return $k % 2
			  ? 'BEGIN; ALTER TABLE widened ALTER v TYPE varchar(9); SELECT wide(); ROLLBACK'
			  : 'SELECT wide()';
		},
		before => 'ALTER TABLE widened ALTER v TYPE varchar(1)',
		user => 'postgres',
		in_order => 1,
		apart => 1,
	},
	'search path' => {
		birth => sub {
			my ($k) = @_; return 'SET search_path = ' . (qw(one two))[ $k % 2 ] . ', public',
			  prepare('t', 'SELECT v FROM t')
		},
		steps => sub { return 'SELECT row_type()', run('t') },
	},
	'local search path' => {
		steps => sub {
			my ($k) = @_;
			return "SELECT set_config('search_path', '"
			  . (qw(one two))[ $k % 2 ]
			  . ", public', true), local_row_type()"
		},
	},
	role => {
		birth =>
		  sub { my ($k) = @_; return 'SET ROLE ' . (qw(low high NONE low))[$k], prepare('owned', 'TABLE owned') },
		steps => sub { return 'SELECT session_user, current_user', run('owned'), 'SELECT reads_secret()' },
	},
	authorization => {
		user => 'postgres',
		steps => sub {
			return ('SELECT session_user, current_user') x 4,
			  (map { "SET SESSION AUTHORIZATION $_" } qw(u high DEFAULT)), 'SET ROLE low',
			  'RESET ROLE';
		},
	},
	statements => {
		steps => sub {
			my ($k) = @_;
			my $name = $random->pick('', 'p', 'q');
			my $text = 'SELECT ' . $random->pick($k, 'version() IS NULL');
			return prepare($name, $text), (run($name)) x 3, message('D', "S$name\0") . sync,
			  message('C', "S$name\0") . sync,
			  message('C', "S$name\0") . parse($name, $text) . run($name), "PREPARE q AS $text", 'EXECUTE q',
			  'EXECUTE p', 'DEALLOCATE p',
			  q{SELECT name, statement, from_sql FROM pg_prepared_statements WHERE name IN ('p', 'q') ORDER BY 1};
		},
	},
	sequences => {
		in_order => 1,
		steps => sub {
			return (map { ("SELECT nextval('$_')", "SELECT currval('$_')") } qw(a b cached)), ('SELECT lastval()') x 3,
			  q{SELECT nextval('b'), nextval('a')}, q{SELECT nextval('a'), nextval('b'); SELECT lastval()},
			  q{SELECT setval('a', 50)},
			  'INSERT INTO numbered DEFAULT VALUES', q{SELECT nextval('b'); SELECT 1/0}, 'DISCARD SEQUENCES';
		},
	},
	address => {
		steps => sub {
			return
			  'SELECT inet_client_addr(), client_addr, client_port = inet_client_port(), application_name
				FROM pg_stat_activity
				WHERE pid = pg_backend_pid()';
		},
	},
	clock => {
		birth => sub {
			return q{SELECT set_config('app.born', now()::text, false) IS NULL},
			  prepare('born', q{SELECT 'now'::timestamptz >= current_setting('app.born')::timestamptz});
		},
		steps => sub { return q{SELECT born() >= current_setting('app.born')::timestamptz}, run('born') },
	},
	'new table' => {
		birth => sub { return 'SET search_path = first, public' },
		steps => sub { return 'SELECT reads_shadowed()' },
		before => 'DROP TABLE IF EXISTS first.shadowed',
		between => q{CREATE TABLE first.shadowed AS SELECT 'first' AS v; GRANT ALL ON first.shadowed TO PUBLIC},
		apart => 1,
	},
	library => {
		birth => sub { my ($k) = @_; return $k % 2 ? "SET pg_trgm.similarity_threshold = 0.${k}5" : () },
		steps => sub { return q{SELECT 'word' % 'wore', show_limit()} },
	},
	'failed copy' => {
		steps => sub {
			return 'SELECT 1',
			  [ parse('', 'COPY copied FROM STDIN') . execute('') . sync,
				message('d', "x\n") . message('c', '') . sync ];
		},
		in_order => 1,
	},
	seed =>
	  { spoils => [ 'SELECT setseed(0.5)', 'DISCARD ALL' ], steps => sub { return "SELECT random() = $foreseen" } },
	'temporary schema' =>
	  { spoils => [ 'CREATE TEMP TABLE x ()', 'DROP TABLE x' ], steps => sub { return 'SELECT pg_my_temp_schema()' } },
	'foreign connection' => {
		user => 'postgres',
		spoils => ['TABLE far'],
		steps =>
		  sub { return q{SELECT count(*) FROM pg_backend_memory_contexts WHERE ident = 'postgres_fdw connections'} },
	},
	'advisory lock' => {
		spoils => ['SELECT pg_advisory_lock(1)'],
		steps => sub { return q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()} },
	}
);

sub connect_all
{
	my ($k, $user) = @_;
	return [
		map {
			QuantaSession->dial($_, 1, LocalAddr => '127.0.0.' . ($k + 1))
			  ->log_in('', user => $user, database => 'postgres', application_name => "client $k")
		} @clusters
	];
}

sub receive
{
	my ($session, $request) = @_;
	my $start = ref $request ? $session->answer('G') . ' ' : '';
	$session->put($request->[1]) if ref $request;
	return
		$start
	  . $session->answer
	  . " @{ $session->{reported} }{qw(TimeZone DateStyle client_encoding application_name is_superuser)}";
}

# Sends all requests before it reads a response.  Returns a description of each difference.
sub exchange
{
	my (@steps) = @_;
	my @answers;
	for my $side (0, 1)
	{
		$_->{pair}[$side]
		  ->put(ref $_->{request} ? $_->{request}[0] : $_->{request} =~ /\0/ ? $_->{request} : query($_->{request}))
		  for @steps;
		$answers[$side] = [ map { receive($_->{pair}[$side], $_->{request}) } @steps ];
	}
	return map { "$steps[$_]{request}: expected $answers[0][$_], got $answers[1][$_]" =~ s/[^ -~]/./gr }
	  grep { $answers[0][$_] ne $answers[1][$_] } 0 .. $#steps;
}

sub generation
{
	my ($user, @chosen) = @_;
	my (@pairs, @differences);
	my @spoils = map { @{ $_->{spoils} // [] } } @chosen;
	for my $k (0 .. 3)
	{
		push @pairs, connect_all($k, $user);
		push @differences, exchange({ pair => $pairs[$k], request => $_ })
		  for map { $_->{birth} ? $_->{birth}->($k) : () } @chosen;
	}
	push @differences, exchange({ pair => $pairs[0], request => $_ }) for @spoils;
	for (1 .. 20)
	{
		my $subject = $random->pick(@chosen);
		my @steps = map { { pair => $pairs[$_], request => $random->pick($subject->{steps}->($_)) } }
		  $random->shuffle((@spoils ? 1 : 0) .. 3);
		push @differences,
		  $subject->{in_order} || $random->one_in(2) ? (map { exchange($_) } @steps) : exchange(@steps);
	}
	return @differences;
}

sub round
{
	my (@names) = @_;
	my @chosen = @subjects{@names};
	my ($user) = ((map { $_->{user} // () } @chosen), 'u');
	my @differences;
	for my $moment (qw(before between))
	{
		for my $sql (map { $_->{$moment} // () } @chosen)
		{
			$_->sql($sql) for @admins
		}
		push @differences, generation($user, @chosen);
	}
	return is_deeply([ splice(@differences, 0, 3) ], [], join(' and ', @names))
	  || diag("and " . @differences . ' more');
}

my $seed = $ENV{QUANTADB_SEED} // 1;
my @names = sort keys %subjects;
my @mixable = grep { !/^(?:settings|authorization)$/ && !$subjects{$_}{apart} } @names;
$random = QuantaRandom->new($seed);
round($_) for @names, ('settings') x 3, qw(statements sequences);
for my $number (1 .. $ENV{QUANTADB_ROUNDS} // 10)
{
	$random = QuantaRandom->new("$seed $number");
	round(($random->shuffle(@mixable))[ 0, 1 ]);
}

my ($requests, $sessions) =
  split(/\|/, $admins[1]->sql(q{SELECT xact_commit, sessions FROM pg_stat_database WHERE datname = 'postgres'}));
cmp_ok($sessions * 20, '<', $requests, 'and they did share backends');
done_testing();
