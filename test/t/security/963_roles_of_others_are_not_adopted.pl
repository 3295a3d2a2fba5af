# CREATE EXTENSION gives rights to quantadb_admin and quantadb_peer, which it finds by name.  A role with CREATEROLE
# must not get them by choosing those names, while members that a superuser has chosen must not be in the way.
use strict;
use warnings;
use QuantaCluster;
use QuantaOldScripts;
use Test::More;

my $c = QuantaCluster->new(n => 1);
$c->create_first(1);
my $has_peers = QuantaCluster::server_version() >= 16;
$c->sql(1, $_) for 'CREATE ROLE helpdesk CREATEROLE', 'CREATE ROLE lead CREATEROLE', 'CREATE ROLE operator',
  'CREATE DATABASE second';

sub run_in
{
	my ($database, $script) = @_;
	return join(' ', QuantaCluster::psql($c->conninfo(1) . " dbname=$database", $script));
}
sub try { my ($script) = @_; return run_in('postgres', "BEGIN; $script; ROLLBACK") }

# What helpdesk could do with the name before the library was loaded.  A superuser has to supply the name now.
my %taken = (
	'with a member' => 'SET ROLE helpdesk; CREATE ROLE x; GRANT x TO helpdesk; RESET ROLE',
	'with a password' => q{CREATE ROLE x LOGIN PASSWORD 'known'},
	'with a function' =>
	  'CREATE ROLE x; CREATE FUNCTION f() RETURNS int SECURITY DEFINER RETURN 1; ALTER FUNCTION f OWNER TO x');
$taken{'that a superuser made a monitor'} = 'SET ROLE helpdesk; CREATE ROLE x; RESET ROLE; GRANT pg_monitor TO x'
  if $has_peers;

for ([quantadb_admin => 'quantadb'], $has_peers ? [quantadb_peer => 'quantadb_multimaster CASCADE'] : ())
{
	my ($role, $extension) = @$_;
	like(try("$taken{$_}; ALTER ROLE x RENAME TO $role; CREATE EXTENSION $extension"),
		qr/42501: cannot use existing role "$role"/, "$role $_ is refused")
	  for sort keys %taken;
	like(try("CREATE ROLE $role ROLE operator; CREATE EXTENSION $extension"), qr/^0 /, "a superuser can prepare $role");
}
my $squat = "$taken{'with a member'}; ALTER ROLE x RENAME TO quantadb_admin";
like(try("$squat; CREATE EXTENSION $_"), qr/42501: cannot use existing role "quantadb_admin".*"helpdesk"/s,
	"$_ refuses too")
  for q{quantadb VERSION '0.5.0'}, 'quantadb_multimaster CASCADE';
like(try('CREATE ROLE quantadb_admin ADMIN helpdesk; CREATE EXTENSION quantadb'), qr/42501: cannot use existing role/,
	'a role that helpdesk could have renamed is refused');

for my $role (qw(quantadb_admin quantadb_peer))
{
	like(try("SET ROLE helpdesk; $_"), qr/42939: role name "$role" is reserved/, "helpdesk cannot run $_")
	  for "CREATE ROLE $role", "CREATE ROLE x; ALTER ROLE x RENAME TO $role";
}

# ---- roles that are in use, as an earlier release has set them up ----
my @roles = ('quantadb_admin', $has_peers ? 'quantadb_peer' : ());
my $create = 'CREATE EXTENSION ' . ($has_peers ? 'quantadb_multimaster CASCADE' : 'quantadb');
$c->sql(1, q{CREATE EXTENSION quantadb VERSION '0.5.0'});
$c->sql(1, q{CREATE EXTENSION quantadb_multimaster VERSION '0.5.0'}) if $has_peers;
$c->sql(1, "GRANT $_ TO lead WITH ADMIN OPTION; SET ROLE lead; GRANT $_ TO operator; RESET ROLE") for @roles;
like(run_in('second', "BEGIN; $create; ROLLBACK"), qr/^0 /, 'a second database accepts delegated members');
$c->sql(1, 'ALTER EXTENSION quantadb UPDATE');
like(run_in('second', $create), qr/^0 /, 'also after an update');
like(try(q{SET ROLE lead; ALTER ROLE quantadb_admin CONNECTION LIMIT 1}), qr/^0 /, 'the role can still be altered');

my $members = q{SELECT string_agg(roleid::regrole || ' ' || member::regrole, ', ' ORDER BY roleid::regrole::text,
	member::regrole::text) FROM pg_auth_members};
my $dump = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_dumpall", '-d', $c->conninfo(1));
$dump =~ s/^CREATE ROLE postgres;$//m;
my $restored = QuantaCluster->new(n => 1);
$restored->create_first(1);
like(join(' ', QuantaCluster::psql($restored->conninfo(1), $dump)), qr/^0 /, 'a dump of the server is restored');
is($restored->sql(1, $members), $c->sql(1, $members), 'with the same members');

done_testing();
