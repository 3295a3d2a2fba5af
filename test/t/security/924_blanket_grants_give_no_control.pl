# Applications are often granted all functions of a schema, directly or through default privileges.  That includes the
# extension's, but must give them no use of these, nor of the views.
use strict;
use warnings;
use DBI;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1);
$c->sql(1, $_) for 'CREATE ROLE app LOGIN', 'CREATE ROLE monitor LOGIN IN ROLE pg_monitor',
  'CREATE ROLE operator LOGIN IN ROLE quantadb_admin', 'CREATE DATABASE shop';

sub run_as
{
	my ($role, $script) = @_;
	return join(' ', QuantaCluster::psql($c->conninfo(1) . " user=$role dbname=shop", $script));
}

like(run_as('postgres', <<'SQL'), qr/^0 /, 'the extension is created under default privileges');
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON FUNCTIONS TO app, monitor, operator;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO app, monitor, operator;
CREATE EXTENSION quantadb;
CREATE FUNCTION monitor_token() RETURNS text SECURITY DEFINER RETURN quantadb_api_token('monitor');
SQL

like(run_as('app', 'SELECT quantadb_pause()'), qr/42501: must be a member of role "quantadb_admin"/,
	'the refusal names the role');
like(run_as('operator', 'SELECT quantadb_join_token()'), qr/^0 qdbjoin[.]/, 'an operator can create a token');
like(run_as('app', 'SELECT monitor_token()'), qr/^0 qdb/, 'so can app through a function of a superuser');

# ---- every function and view, according to the privileges in the database postgres, which has no such grants ----
my $of_extension = "oid IN (SELECT objid FROM pg_depend WHERE deptype = 'e' AND refobjid ="
  . " (SELECT oid FROM pg_extension WHERE extname = 'quantadb'))";
sub rows { my ($query) = @_; return split /\n/, $c->sql(1, $query) }

my @public = rows("SELECT proname FROM pg_proc WHERE $of_extension AND has_function_privilege('app', oid, 'EXECUTE')");
is(join(' ', sort @public), 'quantadb_handler quantadb_last_commit_lsn quantadb_status quantadb_wait_for_lsn',
	'few functions are for everybody');
is($c->sql(1, "SELECT count(*) FROM pg_class WHERE $of_extension AND relkind <> 'v'"), 0,
	'the extension has no table that a grant or pg_read_all_data would open');

# A strict function is not called with a null argument.
my %forbidden = map { $_ => [ rows(<<"SQL") ] } qw(app monitor operator);
SELECT format('%s(%s)', proname, (
	SELECT string_agg(format('%L::%s', CASE type WHEN 'text'::regtype THEN 'n1' ELSE '1' END, type::regtype),
		', ' ORDER BY n)
	FROM unnest(proargtypes) WITH ORDINALITY AS a (type, n)))
FROM pg_proc WHERE $of_extension AND NOT has_function_privilege('$_', oid, 'EXECUTE')
UNION ALL SELECT '* FROM ' || relname FROM pg_class WHERE $of_extension AND NOT has_table_privilege('$_', oid, 'SELECT')
SQL
cmp_ok(scalar @{ $forbidden{app} }, '>', 100, 'there are functions and views to try');

$c->sql(1, 'GRANT pg_read_all_data TO app');
my $node = $c->node(1);
for my $role (sort keys %forbidden)
{
	my $db = DBI->connect("dbi:Pg:dbname=shop;host=$node->{host};port=$node->{sql}", $role, '', { PrintError => 0 })
	  or die DBI->errstr;
	my @gained = map { $db->do("SELECT $_") || $db->state ne '42501' ? "$_: " . ($db->errstr // 'done') : () }
	  @{ $forbidden{$role} };
	is(join("\n", @gained), '', "role $role has gained nothing");
	$db->disconnect;
}

done_testing();
