# Applications are often granted all functions of a schema, directly or through default privileges.  That includes the
# extension's, but must not let them create tokens, read passwords, or do what can lose commits.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1);
$c->sql(1, $_) for 'CREATE ROLE app LOGIN', 'CREATE ROLE operator LOGIN IN ROLE quantadb_admin', 'CREATE DATABASE shop';

sub run_as
{
	my ($role, $script) = @_;
	return join(' ', QuantaCluster::psql($c->conninfo(1) . " user=$role dbname=shop", $script));
}

like(run_as('postgres', <<'SQL'), qr/^0 /, 'the extension is created under default privileges');
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON FUNCTIONS TO app, operator;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO app, operator;
CREATE EXTENSION quantadb;
CREATE FUNCTION monitor_token() RETURNS text SECURITY DEFINER RETURN quantadb_api_token('monitor');
SQL

like(run_as('app', "SELECT quantadb_$_"), qr/42501: must be a member of role "quantadb_admin"/, "app cannot call $_")
  for 'join_token()', "api_token('admin')", "set('durability', 'async')", "promote('n1', force => true)",
  "set_role('n9', 'replica')", "remove('n9')", "reclone('n1')", "recover('')", "recover('', 'nowhere')";
like(run_as('operator', "SELECT quantadb_$_"), qr/42501: must be superuser/, "an operator cannot call $_")
  for 'link_token()', "revoke_link_token('0')", "add_link('other', '', '')", "drop_link('other')",
  "forget_link_caller('other')";
like(run_as('app', 'TABLE quantadb_configuration'), qr/42501: must be superuser/, 'app cannot read the configuration');

like(run_as('operator', 'SELECT quantadb_join_token()'), qr/^0 qdbjoin[.]/, 'an operator can create a token');
like(run_as('app', 'SELECT monitor_token()'), qr/^0 qdb/, 'so can app through a function of a superuser');
like(run_as('app', "SELECT quantadb_$_"), qr/^0 /, "a grant suffices for $_") for 'pause()', 'resume()';

done_testing();
