# A cluster of release 0.1.0 is upgraded one member at a time under load, once with the primary last and once
# with the primary first.  Members of both releases elect, stream and rejoin together.  Data stored by 0.1.0
# remains readable, a member can be downgraded until a new feature is used, and every interface of 0.1.0 still
# exists afterward.  QUANTADB_FROM selects another release.
use strict;
use warnings;
use Cwd qw(abs_path);
use QuantaCluster;
use QuantaSession qw(query parse execute sync);
use JSON::PP;
use Test::More;

my $release = $ENV{QUANTADB_FROM} || '0.1.0';
my $old = ($ENV{QUANTADB_RELEASES} // '') . "/$release";
plan(skip_all => "release $release needs the history of this checkout, and a PostgreSQL version that it supports") if !-e "$old/bin/postgres";
my $old_library = abs_path(QuantaCluster::run_ok("$old/bin/pg_config", '--pkglibdir') =~ s{\n}{/quantadb.so}r);

# All keys of a JSON value, with their paths.
sub keys_of
{
	my ($value, $place) = @_;
	return map { keys_of($_, "$place\[]") } @$value if ref $value eq 'ARRAY';
	return () unless ref $value eq 'HASH';
	return map { ("$place.$_", keys_of($value->{$_}, "$place.$_")) } keys %$value;
}

# The interfaces that a server offers to programs, as a list of names.
sub interface
{
	my ($c, $i) = @_;
	my %there = map { $_ => 1 } split(/\n/, $c->sql($i, q{
		SELECT 'function ' || p.oid::regprocedure || ' returns ' || pg_get_function_result(p.oid)
		  FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid AND e.extname = 'quantadb' AND d.deptype = 'e'
		  JOIN pg_proc p ON d.classid = 'pg_proc'::regclass AND p.oid = d.objid WHERE p.prorettype <> 'record'::regtype
		UNION ALL SELECT 'function ' || p.oid::regprocedure || ' shows ' || n
		  FROM pg_proc p, unnest(p.proargnames, p.proargmodes) AS a(n, m) WHERE p.proname LIKE 'quantadb%' AND m IN ('t', 'o')
		UNION ALL SELECT 'function ' || proname || ' takes ' || pg_get_function_identity_arguments(oid) || ', at least ' || pronargs - pronargdefaults
		  FROM pg_proc WHERE proname LIKE 'quantadb%' AND pronargs > 0
		UNION ALL SELECT 'column ' || attrelid::regclass || '.' || attname || ' ' || format_type(atttypid, atttypmod)
		  FROM pg_attribute WHERE attrelid::regclass::text LIKE 'quantadb%' AND attnum > 0
		UNION ALL SELECT 'setting ' || name FROM pg_settings WHERE name LIKE 'quantadb.%'}));
	for my $path (qw(/ /primary /leader /read-write /replica /read-only /health /cluster/health /liveness /readiness
		/cluster/status /cluster/nodes /cluster/journal), '/cluster/rehearse?node=n2')
	{
		my ($code, $body) = $c->http($i, $path, '-H', 'Accept: application/json');
		$there{"path $path answers $code"} = 1;
		$there{"key $path$_"} = 1 for keys_of(eval { decode_json($body) }, '');
	}
	my (undef, $metrics) = $c->http($i, '/metrics');
	$there{"metric $_"} = 1 for $metrics =~ /^(quantadb_\w+)/mg;
	return %there;
}

sub restart_with
{
	my ($c, $i, $postgres) = @_;
	$c->stop($i);
	$c->node($i)->{postgres} = $postgres;
	$c->start($i);
	$c->wait_for(sub { $c->state($i) =~ /^(?:replica|primary)$/ }, 90, "n$i is back");
	return $c->wait_complete;
}

# The routers of both releases route their sessions to a primary of either release.
sub sessions_move
{
	my ($c, $order) = @_;
	$c->promote(1);
	$c->wait_complete;
	$c->await_routers;
	my @sessions = map { QuantaSession->new($c, $_) } 1, 2;
	for my $s (@sessions)
	{
		$s->sql(q{SET work_mem = '7MB'; PREPARE a AS SELECT $1 + 1});
		$s->put(parse('b', q{SELECT current_setting($1)}), sync)->answer;
	}

	# Release 0.3.0 records such a transaction for replay, but only the records of later releases are safe to use.
	my $replays = $release !~ /^0[.][23][.]/;
	my $writer = QuantaSession->new($c, 1);
	$writer->sql($replays ? 'BEGIN; UPDATE dense SET t = t WHERE x = 1' : 'BEGIN; DELETE FROM dense');
	for my $target (2, 1)
	{
		$c->promote($target);
		$c->wait_complete;
		is($_->put(execute('a', 1), execute('b', 'work_mem'), sync)->answer, '2 D:2 C:SELECT 1 2 D:7MB C:SELECT 1 Z:I',
			"$order: a session moves to n$target") for @sessions;
		is($writer->ask('COMMIT'), $replays ? 'C:COMMIT Z:I' : 'E:40001 Z:I', "$order: a write is replayed only if that is safe") if $target == 2;
	}
	return;
}

# Nodes 2 and 3 are upgraded.
sub cancel_beside_older
{
	my ($c) = @_;
	$c->await_routers;
	my $connections = QuantaSession->connections($c, 1);
	QuantaSession->await_forwarding($c, 2, 3);
	my $s = QuantaSession->new($c, 3)->put(query('SELECT FROM pg_sleep(600)'));
	$c->sql_becomes($c->primary, q{SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT FROM pg_sleep(600)' AND wait_event = 'PgSleep'},
		1, 'a statement runs');
	$s->cancel(2);
	is($s->answer, 'T E:57014 Z:I', 'the upgraded routers forward cancel requests to each other');
	is(QuantaSession->connections($c, 1), $connections, 'but not to the older one');
	return;
}

# There can be no record of the operation yet.  That a member can still go back shows that the level was not raised.
sub reclone_among_older
{
	my ($c) = @_;
	$c->sql(2, q{SELECT quantadb_reclone('n2')});
	$c->sql_becomes(1, q{SELECT count(*) > 0 FROM quantadb_journal WHERE event = 'clone_done'}, 't', 'a member is recloned among older ones');
	return $c->wait_complete;
}

# The extension has not been updated yet, so the function is declared here.
sub verify_among_older
{
	my ($c) = @_;
	$c->promote(1) if $c->await_primary != 1;
	$c->wait_complete;
	$c->sql(1, q{CREATE FUNCTION verify(bool, int, interval) RETURNS json AS 'quantadb', 'qdb_sql_verify' LANGUAGE C});
	like($c->sql(1, q{SELECT verify(false, 0, '1 min')}), qr/^\{"result":"incomplete".*"n3"[^}]*release that cannot/,
		'a member of the old release is reported as not compared');
	$c->sql(1, q{CREATE FUNCTION drain(text, int) RETURNS text AS 'quantadb', 'qdb_sql_drain' LANGUAGE C});
	like(($c->sql_try(1, q{SELECT drain('n2', 0)}))[2], qr/older version of quantadb/, 'and prevents a drain');
	return $c->sql(1, 'DROP FUNCTION verify, drain');
}

# Only node 1 is upgraded.
sub router_member_is_refused
{
	my ($c) = @_;
	$c->promote(1);
	$c->wait_complete;
	return like(($c->sql_try(1, q{SELECT quantadb_join_token('router')}, timeout => 60))[2],
		qr/older version of quantadb/, 'a new feature is refused while members run 0.1.0');
}

sub views_of_a_forgotten_member
{
	my ($c) = @_;
	restart_with($c, 3, "$old/bin/postgres");
	$c->becomes(sub { ($c->sql_try(3, 'TABLE quantadb_router'))[2] }, qr/could not find function/,
		'the old library does not make up the new columns of an updated extension');
	return restart_with($c, 3, undef);
}

for my $order ('the primary last', 'the primary first')
{
	my $c = QuantaCluster->new(n => 3);
	$c->node($_)->{postgres} = "$old/bin/postgres" for $c->all;
	$c->create_first(1);
	like(QuantaCluster::slurp('/proc/' . $c->postmaster(1) . '/maps'), qr{\Q$old_library\E}, "$order: n1 runs release $release");
	$c->sql(1, "CREATE EXTENSION quantadb VERSION '$release'");
	$c->init(1);
	$c->join_copy($_, 1) for 2, 3;
	$c->wait_complete;
	$c->sql(1, 'CREATE TABLE load (x int PRIMARY KEY); CREATE TABLE dense (x int, t text) USING quantadb;
		INSERT INTO dense SELECT i, repeat(i::text, 9) FROM generate_series(1, 5000) i; DELETE FROM dense WHERE x % 7 = 0');
	$c->sql(1, "SELECT quantadb_set('max_lag_on_failover', '64MB')");
	my $dense = 'SELECT md5(string_agg(d::text, chr(10) ORDER BY x)) FROM dense d';
	my $content = $c->sql(1, $dense);
	my $setting = q{SELECT value FROM quantadb_settings WHERE name = 'max_lag_on_failover'};
	my $lag = $c->sql(1, $setting);
	my %before = $order eq 'the primary last' ? interface($c, 1) : ();

	$c->start_writers(2, 'load');
	my @members = $order eq 'the primary last' ? (2, 3, 1) : (1, 2, 3);
	for my $i (@members)
	{
		restart_with($c, $i, undef);
		last if $i == $members[-1];
		sessions_move($c, $order) if $i == $members[0] && $release ne '0.1.0';
		reclone_among_older($c) if $i == $members[0] && $i == 2 && $release eq '0.3.0';
		cancel_beside_older($c) if $i == $members[1] && $i == 3 && $release eq '0.3.0';
		verify_among_older($c) if $i == $members[1] && $i == 2 && $release eq '0.4.0';

		# The majority runs the old release at first and the new one later.  Elections must work in both cases.
		my $killed = $c->primary;
		$c->kill_all($killed);
		$c->await_primary;
		$c->start($killed);
		$c->wait_complete;
		pass("$order: with n$i upgraded the cluster replaces a dead primary, and takes it back");
		router_member_is_refused($c) if $i == 1 && $release eq '0.1.0';
		next if $i == $members[0];

		restart_with($c, $i, "$old/bin/postgres");
		is($c->sql($i, $dense), $content, "$order: n$i goes back to $release");
		restart_with($c, $i, undef);
	}
	my $p = $c->primary;
	$c->stop_writers;
	is(join(' ', $c->missing_numbers($p, 'load')), '', "$order: no acknowledged row is missing");
	is($c->sql($p, $dense), $content, "$order: tables that $release wrote read the same");
	$c->sql($p, "UPDATE dense SET t = 'new' WHERE x % 3 = 0");
	is($c->sql($p, "SELECT * FROM quantadb_check('dense')"), '', "$order: and are sound after updates");
	is($c->sql($p, $setting), $lag, "$order: settings stay");

	if (%before)
	{
		# The primary may have changed.  Query the same node as before, in the same role.
		$c->promote(1) if $p != 1;
		$c->wait_for(sub { $c->state(1) eq 'primary' && $c->write_ok(1) }, 60, 'n1 is primary');
		$c->wait_complete;
		my %with_old_script = interface($c, 1);
		is(join("\n", sort grep { !$with_old_script{$_} } keys %before), '',
			"the new library offers all that $release did, before the extension is updated");
		$c->sql(1, 'ALTER EXTENSION quantadb UPDATE');
		is($c->sql(1, "SELECT extversion FROM pg_extension WHERE extname = 'quantadb'"), 
			$c->sql(1, "SELECT default_version FROM pg_available_extensions WHERE name = 'quantadb'"), 'ALTER EXTENSION UPDATE works');
		my %after = interface($c, 1);
		is(join("\n", sort grep { !$after{$_} } keys %before), '', 'and afterwards');
	}
	views_of_a_forgotten_member($c) if %before && $release eq '0.3.0';
	if (%before && $release eq '0.1.0')
	{
		$c->sql(1, "SELECT quantadb_join_token('witness')");
		$c->stop(3);
		$c->node(3)->{postgres} = "$old/bin/postgres";
		$c->start(3);
		$c->becomes(sub { scalar grep { QuantaCluster::slurp($c->node($_)->{log}) =~ /n3.* is excluded from elections: the node's quantadb version/ } 1, 2 },
			2, 'once something new is used, the others say that a member of 0.1.0 takes no part');
		like(($c->sql_try(1, "SELECT quantadb_promote('n3')", timeout => 60))[2], qr/quantadb version is older/, 'it gets no seat');
		$c->sql(1, 'DELETE FROM dense WHERE x < 100');
		restart_with($c, 3, undef);
		$c->sql_becomes(3, $dense, $c->sql(1, $dense), 'with the new library it is a whole member again');
	}
	$c->teardown;
}
done_testing();
