# An installation of quantadb_multimaster that is updated from any release has the catalogs of a fresh one, and keeps
# the privileges that the user has changed.  sql/multimaster/README.md says what belongs into the update.
use strict;
use warnings;
use QuantaCatalog qw(facts differences);
use QuantaCluster;
use QuantaOldScripts;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $c = QuantaPeers->new(regions => ['eu'])->cluster('eu');
my $update = 'ALTER EXTENSION quantadb_multimaster UPDATE';

sub install
{
	my ($options) = @_;
	$c->sql(1, 'DROP EXTENSION IF EXISTS quantadb_multimaster');
	return $c->sql(1, "CREATE EXTENSION quantadb_multimaster $options");
}

$c->sql(1, 'ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC');
install('');
is($c->sql(1, "CREATE SEQUENCE s; SET ROLE pg_write_all_data; SELECT setval('s', 7)"), 7,
	'setval() does not depend on default privileges');
$c->sql(1, 'DROP SEQUENCE s; ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO PUBLIC');

install('');
my $fresh = facts($c, 'quantadb_multimaster');
cmp_ok(scalar(@$fresh), '>', 800, 'the query finds the objects');
is($c->sql(1, <<'SQL'), "owns_table\nquantadb_local_region\nset_value", 'only these functions are for everyone');
SELECT DISTINCT proname
FROM pg_proc p JOIN pg_depend ON (classid, objid) = (p.tableoid, p.oid) JOIN pg_extension e ON e.oid = refobjid
WHERE extname = 'quantadb_multimaster' AND has_function_privilege('public', p.oid, 'EXECUTE') ORDER BY 1
SQL

my @releases = split /\n/, $c->sql(1, <<'SQL');
SELECT version FROM pg_available_extension_versions WHERE name = 'quantadb_multimaster' AND NOT installed ORDER BY 1
SQL
is("@releases[0 .. 2]", '0.3.0 0.4.0 0.5.0', 'the releases can be installed');
for my $release (@releases)
{
	install("VERSION '$release'");
	$c->sql(1, $update);
	is(differences($fresh, facts($c, 'quantadb_multimaster')), '', "updated from $release");
}

install("VERSION '0.4.0'");
$c->sql(1, <<"SQL");
CREATE ROLE app;
GRANT EXECUTE ON FUNCTION quantadb_wait_for_peers TO app;
REVOKE SELECT ON quantadb_peers FROM pg_monitor;
$update;
SQL
is($c->sql(1, <<'SQL'), 't|f|0', 'an update keeps the privileges that the user has changed, and they are still dumped');
SELECT has_function_privilege('app', 'quantadb_wait_for_peers'::regproc, 'EXECUTE'),
	has_table_privilege('pg_monitor', 'quantadb_peers', 'SELECT'),
	(SELECT count(*) FROM pg_init_privs, aclexplode(initprivs) WHERE grantee = 'app'::regrole)
SQL

$c->sql(1, 'CREATE SCHEMA other');
install('SCHEMA other');
is($c->sql(1, 'SELECT count(*) FROM other.quantadb_shared_tables'), 0, 'the extension can be in another schema');
done_testing();
