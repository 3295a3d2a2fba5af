# A write that arrives between the copy of a table and its drop is noticed, even if the clock was set back.
use strict;
use warnings;
use DBI;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();

sub switchable_clock
{
	my ($c, undef, $region) = @_;
	return if $region ne 'eu';
	my $library = "$c->{dir}/wrong_clock.so";
	QuantaCluster::run_ok('cc', '-shared', '-fPIC', '-O1', '-o', $library, 'test/lib/c/wrong_clock.c') if !-e $library;
	chmod 0755, $library;
	return ("LD_PRELOAD=$library", 'QDB_CLOCK_AHEAD=-3600', "QDB_CLOCK_SWITCH=$c->{dir}/set_back");
}

my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\n", env => \&switchable_clock);
$p->sql_all('CREATE SCHEMA app; CREATE TABLE app.notes (id int PRIMARY KEY)');
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->sql('eu', 'INSERT INTO app.notes VALUES (1), (2)');
$p->converge;

my $eu = DBI->connect('dbi:Pg:' . $p->cluster('eu')->conninfo(1), '', '', { PrintError => 0, PrintWarn => 0 })
  || die $DBI::errstr;
$eu->do('BEGIN; CREATE TABLE app.next (id int); SELECT FROM app.notes; INSERT INTO app.next SELECT * FROM app.notes')
  or die $eu->errstr;
QuantaCluster::run_ok('touch', $p->cluster('eu')->{dir} . '/set_back');
is($eu->selectrow_array('SELECT clock_timestamp() < now()'), 1, 'the clock shows a time before the transaction');

$p->sql('us', 'DELETE FROM app.notes WHERE id = 2');
$p->sql_becomes('eu', 'SELECT count(*) FROM app.notes', 1, 'a delete arrives after the copy');
is($eu->selectrow_array("SELECT quantadb_mm.has_arrivals('app.notes'::regclass) FROM (
	SELECT quantadb_mm.lock_table('app.notes'::regclass, 'ShareLock')) locked"), 1, 'it counts as a later write');
$eu->do('DROP TABLE app.notes');
is($eu->state, '40001', 'and prevents the drop');
$eu->do('ROLLBACK');
done_testing();
