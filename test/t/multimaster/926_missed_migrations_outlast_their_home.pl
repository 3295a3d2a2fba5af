# A restored region waits for the DDL that it has missed.  If the home of the schema is lost meanwhile, the region
# accepts writes as soon as it has all the DDL, and no earlier.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p;

# Returns after "us" has been restored from a backup that predates the migration.
sub miss
{
	my ($migration) = @_;
	$p = QuantaPeers->new_peers(
		regions => [qw(us asia eu)],
		conf => "quantadb.peer_timeout = 10min\nquantadb.compare_rate = 0\n");
	$p->sql_all('CREATE SCHEMA app; CREATE TABLE app.notes (id int PRIMARY KEY)');
	$p->sql($_, "SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300) for qw(eu us asia);
	$p->converge;
	$p->back_up('us');
	$p->sql_all('CREATE ROLE auditor');
	$p->migrate('eu', 'app', $migration);
	$p->converge;
	return $p->restore('us');
}

sub remove_eu { return map { $p->sql($_, "SELECT quantadb_remove_peer('eu')") } qw(us asia) }

sub accepts_writes
{
	my ($name) = @_;
	$p->converge;
	is(($p->sql_try('us', 'INSERT INTO app.notes VALUES (1)'))[2], '', $name);
	$p->converge;
	return is($p->sql('asia', 'SELECT id FROM app.notes'), '1', 'and the row arrives');
}

miss('ALTER TABLE app.notes ADD body text');
$p->cluster('eu')->stop(1);
$p->resync('us', 'asia');
$p->sql_becomes('us', "SELECT failure FROM quantadb_mm.homes WHERE name = 'schema app'",
	qr/^that region cannot be reached/, 'the region waits for the home');
$p->sql('us', "SELECT quantadb_move_schema_home('app', force => true)");
remove_eu();
accepts_writes('it accepts writes after it has taken the home by force');
$p->teardown;

miss('GRANT USAGE ON SCHEMA app TO auditor; CREATE TABLE app.next (id int PRIMARY KEY);
	INSERT INTO app.next SELECT * FROM app.notes; DROP TABLE app.notes; ALTER TABLE app.next RENAME TO notes');
$p->resync('us', $_) for qw(asia eu);
$p->cluster('eu')->stop(1);
remove_eu();
$p->refused('us', 'INSERT INTO app.notes VALUES (-1)', qr/55000/, 'a table waits for DDL that another peer still has');
$p->sql('us', 'CREATE ROLE auditor');
accepts_writes('its replacement accepts writes');
done_testing();
