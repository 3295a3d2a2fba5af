# An installation of quantadb that is updated from any release has the catalogs of a fresh one, and keeps the
# privileges that the user has changed.  sql/README.md says what belongs into the update.
use strict;
use warnings;
use QuantaCatalog qw(facts differences);
use QuantaCluster;
use QuantaOldScripts;
use Test::More;

my $c = QuantaCluster->new(n => 1);
$c->create_first(1);
my $update = 'ALTER EXTENSION quantadb UPDATE';

# The role would outlive the extension, and hide a script that does not set it up.
sub install
{
	my ($options, @then) = @_;
	return $c->sql(1, join ";\n", 'DROP EXTENSION IF EXISTS quantadb', 'DROP ROLE IF EXISTS quantadb_admin',
		"CREATE EXTENSION quantadb $options", @then);
}

my $version = install('', q{SELECT extversion FROM pg_extension WHERE extname = 'quantadb'});
my $shared = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--sharedir') =~ s/\n//r;
ok(-f "$shared/extension/quantadb--$version.sql", 'the current version has an install script');
my $fresh = facts($c, 'quantadb');
cmp_ok(scalar(@$fresh), '>', 300, 'the query finds the objects');

my @releases = split /\n/, $c->sql(1, <<'SQL');
SELECT version FROM pg_available_extension_versions WHERE name = 'quantadb' AND NOT installed ORDER BY 1
SQL
is("@releases[0 .. 4]", '0.1.0 0.2.0 0.3.0 0.4.0 0.5.0', 'the releases can be installed');
for my $release (@releases)
{
	install("VERSION '$release'", $update);
	is(differences($fresh, facts($c, 'quantadb')), '', "updated from $release");
}

for my $change (
	'GRANT EXECUTE ON FUNCTION quantadb_pause() TO pg_monitor',
	'REVOKE SELECT ON quantadb_nodes FROM pg_monitor',
	'REVOKE pg_monitor FROM quantadb_admin',
	'ALTER FUNCTION quantadb_pause() CALLED ON NULL INPUT',
	'ALTER FUNCTION quantadb_get_shards() RESET search_path',
	'COMMENT ON FUNCTION quantadb_pause() IS NULL',
	'COMMENT ON COLUMN quantadb_nodes.name IS NULL')
{
	install('', $change);
	isnt(differences($fresh, facts($c, 'quantadb')), '', "the comparison notices: $change");
}

my $privileges = <<'SQL';
SELECT has_function_privilege('app', 'quantadb_pause()', 'EXECUTE'),
	has_function_privilege('quantadb_admin', 'quantadb_resume()', 'EXECUTE'),
	has_table_privilege('pg_monitor', 'quantadb_routed_sessions', 'SELECT'),
	(SELECT count(*) FROM pg_init_privs, aclexplode(initprivs)
		WHERE grantee = 'app'::regrole AND objoid = 'quantadb_pause'::regproc)
SQL
install("VERSION '0.4.0'", <<"SQL");
CREATE ROLE app;
GRANT EXECUTE ON FUNCTION quantadb_pause(), quantadb_get_routed_sessions() TO app;
GRANT SELECT ON quantadb_routed_sessions TO app;
REVOKE EXECUTE ON FUNCTION quantadb_resume() FROM quantadb_admin;
REVOKE SELECT ON quantadb_routed_sessions FROM pg_monitor;
$update;
SQL
is($c->sql(1, $privileges), 't|f|f|0', 'an update keeps the privileges that the user has changed');
is($c->sql(1, "SELECT has_function_privilege('app', 'quantadb_get_routed_session_states()', 'EXECUTE')"), 't',
	'the new function of a view has the grants of the old one');

$c->sql(1, 'CREATE SCHEMA other');
is(install('SCHEMA other', 'SELECT count(*) FROM other.quantadb_nodes'), 0, 'the extension can be in another schema');
done_testing();
