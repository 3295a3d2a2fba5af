# The program quantadb calls nothing that another role has put into the extension's schema, and the owner of that
# schema cannot give its name to another.
use strict;
use warnings;
use QuantaCluster;
use QuantaOldScripts;
use QuantaPlanted qw(run_as plant planted_calls);
use QuantaProgram qw(quantadb);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1);
$c->sql(1, $_) for 'CREATE ROLE app LOGIN', map { "CREATE DATABASE $_ OWNER app" } qw(new old);
run_as($c, 'postgres', 'new', 'CREATE EXTENSION quantadb');
run_as($c, 'postgres', 'old', q{CREATE EXTENSION quantadb VERSION '0.4.0'});

sub runs
{
	my ($database, $command, $expected) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my ($code, $out, $err) = quantadb($c, 1, '-d', $database, split / /, $command);
	is(planted_calls($c), '', "\"$command\" calls nothing that was planted in database $database");
	like("$code $out$err", $expected, 'and has its usual result');
	return;
}

# These match better than PostgreSQL's own.
for my $database (qw(new old))
{
	plant($c, 'app', $database, 'json_build_object(' . join(',', ('text') x 10) . ') json',
		'array_to_json(quantadb_configuration[]) json', 'format(text, text, text) text');
}
runs('new', 'status', qr/^1 Cluster \S+ is degraded.*n1 +voter +primary/s);
runs('new', 'config show --json', qr/^0 \[\]/);
runs('new', 'config set work_mem=5MB', qr/^0 work_mem on n1: applied/);
runs('new', 'config set work_mem=DEFAULT', qr/^0 work_mem on n1: applied/);

# The names of later versions are still free.
plant($c, 'app', 'old', 'quantadb_drain(text, int) text', 'quantadb_verify(bool, int, interval) json');
run_as($c, 'app', 'old', q{
	CREATE VIEW quantadb_problems (node, name, severity, cause, runbook) AS SELECT note_call('view'), '', '', '', '';
	CREATE FUNCTION quantadb_report(interval, OUT node text, OUT report text, OUT missing text)
	BEGIN ATOMIC SELECT note_call('quantadb_report'), '', ''; END});
runs('old', $_, qr/^3 .*older than version 0[.]5[.]0.*ALTER EXTENSION quantadb UPDATE/s)
  for 'status', 'drain n1 --timeout 0.1', 'verify', "report $c->{dir}/report.tar";
like(($c->sql_try(1, "\\connect old\nALTER EXTENSION quantadb UPDATE"))[2], qr/not a member of extension/,
	'the update does not adopt such an object');

# Workers and scripts also name the extension's objects by their schema.
my $owner = $c->conninfo(1) . ' user=app dbname=new';
sub as_owner { return join(' ', QuantaCluster::psql($owner, "BEGIN; $_[0]; ROLLBACK")) }
like(as_owner($_), qr/42501.*extension "quantadb"/, "the owner of the schema cannot $_")
  for 'ALTER SCHEMA public RENAME TO other', 'DROP SCHEMA public CASCADE';
like(as_owner($_), qr/^0 /, "but can $_")
  for 'ALTER SCHEMA public OWNER TO app', 'CREATE SCHEMA a; ALTER SCHEMA a RENAME TO b; DROP SCHEMA b';
run_as($c, 'postgres', 'new', q{ALTER SCHEMA public RENAME TO "it's quantadb_nodes"});
runs('new', 'status', qr/^1 Cluster \S+ is degraded/);
run_as($c, 'postgres', 'new', q{DROP SCHEMA "it's quantadb_nodes" CASCADE});
is(run_as($c, 'postgres', 'new', 'SELECT extname FROM pg_extension'), 'plpgsql', 'a superuser can do both');

done_testing();
