# The home of a schema is lost during a migration, which has reached the two other regions in different parts.  Neither
# accepts a write until the new home has ended the migration, and no earlier write is lost.
use strict;
use warnings;
use DBI;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my ($begin, $end) = map { "SELECT quantadb_${_}_migration('app')" } qw(begin end);

sub refuses_writes
{
	my ($p, $when) = @_;
	return $p->refused('ap', 'INSERT INTO app.notes VALUES (-1)', qr/40001|55000/, "ap refuses writes $when");
}

sub lose_home
{
	my ($has_beginning) = @_;
	my $p = QuantaPeers->new_peers(regions => [qw(eu us ap)],
		conf => "quantadb.peer_timeout = 10min\nquantadb.compare_rate = 0\n");
	$p->sql_all('CREATE SCHEMA app; CREATE TABLE app.notes (id int PRIMARY KEY)');
	$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
	$p->converge;
	$p->sql('ap', 'INSERT INTO app.notes VALUES (1)');

	my $eu = DBI->connect('dbi:Pg:' . $p->cluster('eu')->conninfo(1), '', '', { RaiseError => 1, PrintWarn => 0 });
	$eu->do("BEGIN; $begin");
	$p->stop_changes('eu', 'ap') if !$has_beginning;
	$eu->do('COMMIT');
	$eu->disconnect;
	if ($has_beginning)
	{
		$p->converge;
		$p->stop_changes('eu', 'ap');
	}
	$p->sql('eu', 'CREATE TABLE app.next (id int PRIMARY KEY, v int); INSERT INTO app.next TABLE app.notes;
		INSERT INTO app.next VALUES (2); DROP TABLE app.notes');
	$p->sql_becomes('us', "SELECT to_regclass('app.notes')", '', 'one region has the first half of a rebuild');
	$p->cluster('eu')->stop(1);
	refuses_writes($p, 'after the loss');

	my $force = "SELECT quantadb_move_schema_home('app', force => true)";
	$p->refused('ap', $force, qr/region "us" can have later changes/, 'it cannot become the home');
	$p->sql('us', $force, timeout => 300);
	$p->sql($_, "SELECT quantadb_remove_peer('eu')", timeout => 300) for qw(us ap);
	$p->{regions} = [qw(us ap)];
	$p->refused('ap', 'INSERT INTO app.notes VALUES (-1)', qr/40001|55000|42P01/, 'nor does the removal let it write');
	$p->resync('ap', 'us');
	$p->converge;

	my $rename = 'ALTER TABLE app.next RENAME TO notes';
	$p->refused('us', $rename, qr/outside a migration/, 'the new home has to drain the other region again');
	$p->sql('us', $_, timeout => 300) for $begin, $rename;
	$p->converge;
	refuses_writes($p, 'until the end');
	$p->sql('us', $end, timeout => 300);
	$p->converge;
	$p->sql('ap', 'INSERT INTO app.notes VALUES (3)');
	$p->converge;
	$p->all_are('SELECT array_agg(id ORDER BY id) FROM app.notes', '{1,2,3}', 'then it writes, and both have all rows');
	$p->all_are('SELECT count(*) FROM quantadb_conflicts', 0, 'nothing is reported');
	return $p->teardown;
}

subtest 'the third region has the beginning' => \&lose_home, 1;
subtest 'it has only been stopped' => \&lose_home, 0;
done_testing();
