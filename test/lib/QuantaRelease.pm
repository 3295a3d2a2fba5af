# QuantaRelease.pm
#	Clusters that an earlier release has created, and what must survive their upgrade.
#
#	my $old = QuantaRelease->new($ENV{QUANTADB_RELEASES}, VERSION);
#	my $c = $old->new_cluster(n => 3);
#	$old->fill($c); ...; $old->update_extension($c, 1); $old->check_contents($c, 1);
#
# The runner builds the releases that a test names, if the test mentions QUANTADB_RELEASES.
package QuantaRelease;

use strict;
use warnings;
use Cwd qw(abs_path);
use JSON::PP;
use QuantaCluster;
use Test::More;

# Skips the test if the release is not available.
sub new
{
	my ($class, $directory, $version) = @_;
	my $bindir = ($directory // '') . "/$version/bin";
	plan(skip_all => "release $version needs the history of this checkout, and a PostgreSQL version that it supports")
	  if !-e "$bindir/postgres";
	return bless { version => $version, bindir => $bindir }, $class;
}

sub postgres { my ($self) = @_; return "$self->{bindir}/postgres" }

# From here on, a node runs this release unless its entry "postgres" is deleted.
sub take_over
{
	my ($self, $c) = @_;
	my $library = abs_path(QuantaCluster::run_ok("$self->{bindir}/pg_config", '--pkglibdir') =~ s{\n}{/quantadb.so}r);
	delete $c->{postgres};
	$c->node($_)->{postgres} = $self->postgres for $c->all;
	like(QuantaCluster::slurp('/proc/' . $c->postmaster(1) . '/maps'), qr{\Q$library\E}, "n1 runs $self->{version}");
	return $c;
}

sub new_cluster
{
	my ($self, %args) = @_;
	return $self->take_over(QuantaCluster->new_cluster(%args, postgres => $self->postgres));
}

# The cluster version, as this node's journal has it.
sub cluster_version
{
	my ($c, $i) = @_;
	my (undef, $journal) = $c->http($i, '/cluster/journal');
	return (sort { $b <=> $a } 1, $journal =~ /cluster version raised to (\d+)/g)[0];
}

# ---- interfaces ----

# All keys of a JSON value, with their paths.
sub keys_of
{
	my ($value, $place) = @_;
	return map { keys_of($_, "$place\[]") } @$value if ref $value eq 'ARRAY';
	return () unless ref $value eq 'HASH';
	return map { ("$place.$_", keys_of($value->{$_}, "$place.$_")) } keys %$value;
}

# The interfaces that a server offers to programs, as a list of names.  A function has one for each number of arguments.
sub interface
{
	my ($c, $i) = @_;
	my %there = map { $_ => 1 } split(/\n/, $c->sql($i, q{
		SELECT format('function %s(%s %s) returns %s', proname, (proargtypes::regtype[])[:given - 1],
				coalesce(proargnames[:given], '{}'),
				CASE WHEN prorettype = 'record'::regtype THEN 'record' ELSE pg_get_function_result(p.oid) END)
		  FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid AND e.extname = 'quantadb' AND d.deptype = 'e'
		  JOIN pg_proc p ON d.classid = 'pg_proc'::regclass AND p.oid = d.objid,
		  generate_series(pronargs::int - pronargdefaults, pronargs) given
		UNION ALL SELECT 'function ' || p.oid::regprocedure || ' shows ' || n
		  FROM pg_proc p, unnest(p.proargnames, p.proargmodes) AS a(n, m) WHERE p.proname LIKE 'quantadb%' AND m IN ('t', 'o')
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

# Node 1 must be the primary, as it was in fill().
sub check_interface
{
	my ($self, $c, $name) = @_;
	my %now = interface($c, 1);

	# No manual has shown these functions.  Their views remain.
	my $internal = qr/^function quantadb_get_(?:nodes|router|router_statistics|routed_sessions)\(/;

	# The changelog has the step for this break.
	$now{'setting quantadb.migration_window'} = 1;
	return is(join("\n", sort grep { !$now{$_} && !/$internal/ } keys %{ $self->{interface} }), '', $name);
}

sub update_extension
{
	my ($self, $c, $i) = @_;
	my $versions = q{SELECT installed_version = default_version FROM pg_available_extensions WHERE name = 'quantadb'};
	is($c->sql($i, $versions), 'f', "the extension of $self->{version} is installed");
	$c->sql($i, 'ALTER EXTENSION quantadb UPDATE');
	return is($c->sql($i, $versions), 't', 'ALTER EXTENSION UPDATE works');
}

# ---- contents ----

my $contents = <<'SQL';
SELECT (SELECT md5(string_agg(d::text, chr(10) ORDER BY x)) FROM dense d), (SELECT sum(x) FROM plain),
	(SELECT value FROM quantadb_settings WHERE name = 'max_lag_on_failover'), current_setting('temp_buffers')
SQL

# This raises the cluster version to 3.  Call it before fill().
sub share_parameter
{
	my ($c) = @_;
	$c->sql(1, q{SELECT quantadb_alter_system('temp_buffers', '9MB')});
	return $c->sql_becomes(1, 'SHOW temp_buffers', '9MB', 'the cluster has a shared parameter');
}

# Changes a table of the access method and its twin in heap alike.
sub change_twins
{
	my ($c, $i, @commands) = @_;
	for my $command (@commands)
	{
		$c->sql($i, join(';', map { $command =~ s/TWIN/twin_$_/gr } qw(heap quantadb)));
	}
	return;
}

# Leaves pages with frozen rows, update chains, overflow entries, multixacts, TOAST pointers and a missing column.
sub fill_twins
{
	my ($c) = @_;
	$c->sql(1, join(';', map { "CREATE TABLE twin_$_ (id int PRIMARY KEY, n int, t text) USING $_
		WITH (autovacuum_enabled = off)" } qw(heap quantadb)));
	change_twins($c, 1, q{INSERT INTO TWIN SELECT i, nullif(i % 5, 0), CASE WHEN i % 500 = 0 THEN
		(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 300) g) ELSE md5(i::text) END
		FROM generate_series(1, 2000) i});
	$c->sql(1, 'VACUUM FREEZE twin_quantadb');

	# In one transaction, so that nothing is pruned.
	change_twins($c, 1, 'BEGIN; UPDATE TWIN SET n = id WHERE id % 2 = 0 AND id < 1500;
		SELECT FROM TWIN WHERE id % 9 = 0 FOR KEY SHARE; SAVEPOINT s;
		UPDATE TWIN SET n = 0 WHERE id % 27 = 0; DELETE FROM TWIN WHERE id % 11 = 0;
		SAVEPOINT s; UPDATE TWIN SET n = -1 WHERE id % 13 = 0; ROLLBACK TO s;
		ALTER TABLE TWIN ADD k int DEFAULT 3; COMMIT');
	my $entries = q{SELECT count("row") FROM generate_series(0, pg_relation_size('twin_quantadb') / 8192 - 1) b,
		quantadb_page_transactions('twin_quantadb', b)};
	return cmp_ok($c->sql(1, $entries), '>', 0, 'the release has stored overflow entries');
}

sub check_twins
{
	my ($c, $i, $name) = @_;
	my $rows = q{SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM %s t WHERE id > 0};
	my $heap = $c->sql($i, sprintf($rows, 'twin_heap'));
	is($c->sql($i, sprintf("SET enable_$_ = off; $rows", 'twin_quantadb')), $heap, "$name, without $_")
	  for qw(seqscan indexscan);
	return is($c->sql($i, q{SELECT * FROM quantadb_check('twin_quantadb')}), '', "$name, and is sound");
}

# Stores rows and settings.  Node 1 must be the primary.
sub fill
{
	my ($self, $c) = @_;
	$c->sql(1, 'CREATE TABLE plain AS SELECT generate_series(1, 1000) AS x;
		CREATE TABLE dense (x int, t text) USING quantadb;
		INSERT INTO dense SELECT i, repeat(i::text, 9) FROM generate_series(1, 5000) i;
		DELETE FROM dense WHERE x % 7 = 0');
	fill_twins($c);
	$c->sql(1, q{SELECT quantadb_set('max_lag_on_failover', '64MB')});
	$self->{contents} = $c->sql(1, $contents);
	return;
}

sub note_interface { my ($self, $c) = @_; return $self->{interface} = { interface($c, 1) } }

sub check_contents
{
	my ($self, $c, $i) = @_;
	return $c->sql_becomes($i, $contents, $self->{contents}, "n$i has the rows and settings of $self->{version}");
}

sub check_updates
{
	my ($self, $c, $i) = @_;
	check_twins($c, $i, "a table of $self->{version} has the rows of heap");
	change_twins($c, $i, 'SELECT FROM TWIN WHERE id % 3 = 0 FOR SHARE; UPDATE TWIN SET k = id WHERE id % 4 = 0',
		'DELETE FROM TWIN WHERE id % 7 = 0',
		'INSERT INTO TWIN SELECT generate_series(1, 2100, 5) ON CONFLICT (id) DO UPDATE SET n = TWIN.n + TWIN.k');
	for my $vacuum ('VACUUM', 'VACUUM FULL')
	{
		$c->sql($i, "$vacuum twin_quantadb");
		check_twins($c, $i, "it has them after changes and $vacuum");
	}
	$c->sql($i, q{UPDATE dense SET t = 'new' WHERE x % 3 = 0});
	return is($c->sql($i, q{SELECT * FROM quantadb_check('dense')}), '', 'its table is sound after updates');
}

# ---- an upgrade with downtime ----

sub await_writable
{
	my ($c, @nodes) = @_;
	my $p;
	$c->wait_for(sub { ($p) = grep { $c->write_ok($_) } @nodes }, 120, 'a member accepts writes');
	return $p;
}

# All members are stopped, and started with this build.  Node 3 stops early and starts late, so it replays WAL and a
# Raft log that the release wrote, and the others must work at the cluster version of the release meanwhile.
sub stop_install_and_start
{
	my ($self) = @_;
	my $c = $self->new_cluster(n => 3);
	share_parameter($c) if $self->{version} ge '0.3.0';
	$self->fill($c);
	$self->note_interface($c);

	$c->stop($_) or die "could not stop n$_" for 3, 1;
	$c->start(1);
	my $p = await_writable($c, 1, 2);
	$c->sql($p, 'UPDATE dense SET t = t WHERE x % 5 = 0');
	$c->stop($_) or die "could not stop n$_" for $p, 3 - $p;

	delete $c->node($_)->{postgres} for $c->all;
	$c->start($_) for 1, 2;
	$p = await_writable($c, 1, 2);
	$self->update_extension($c, $p);
	cmp_ok(cluster_version($c, $p), '<', 6, 'the cluster works at its old version while a member is down');
	$c->start(3);
	$c->becomes(sub { cluster_version($c, $_) }, 6, "n$_ has cluster version 6") for $c->all;
	$c->wait_complete;
	$self->check_contents($c, $_) for $c->all;

	$c->promote(1) if $c->await_primary != 1;
	await_writable($c, 1);
	$c->wait_complete;
	$self->check_interface($c, "all that $self->{version} offered still exists");
	return $self->check_updates($c, 1);
}

1;
