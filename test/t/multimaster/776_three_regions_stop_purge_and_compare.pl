# With three regions, a migration and a purge also wait for the changes between the other two, and
# the comparison of schemas names the region that differs.
use strict;
use warnings;
use QuantaPeers;
use QuantaPeerWriters;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us ap)], unprivileged => 1,
	conf => "quantadb.peer_timeout = 10min\nquantadb.keep_deleted_keys = -1\n");
my $payments = "SELECT string_agg(p::text, ' ' ORDER BY id) FROM app.payments p";
my $deleted = "SELECT count(*) FROM quantadb_mm.versions WHERE NOT live AND key <> ''";

sub run { my ($region, $query) = @_; return $p->sql($region, $query, timeout => 900) }

run($_, "CREATE SCHEMA app; CREATE TABLE app.payments (id int PRIMARY KEY, amount text);
	CREATE TYPE app.mood AS ENUM ('ok');" . QuantaPeerWriters::tables('app')) for $p->regions;
run($_, "SELECT quantadb_share_schema('app', home => 'eu', ddl => true)") for $p->regions;
run('eu', "INSERT INTO app.payments VALUES (1, '10')");
$p->converge;
my $writers = QuantaPeerWriters->start($p, 'app');

# ---- migrations ----

my $convert = 'ALTER TABLE app.payments ALTER amount TYPE int USING amount::int * 100';
$p->stop_changes('us', 'ap');
run('us', "INSERT INTO app.payments VALUES (2, '20')");
$p->sql_becomes('eu', 'SELECT count(*) FROM app.payments', 2, 'a write has reached the home, but not the third region');
$p->refused('eu', "SELECT quantadb_begin_migration('app', '2 s')", qr/55000: .* before all regions have delivered/,
	'so no migration can begin');
$p->heal;
$p->converge;
$p->migrate('eu', 'app', $convert);
for my $change ('RENAME id TO number', 'ADD CHECK (n > 0)', 'DROP number')
{
	$writers->advance;
	$p->migrate('eu', 'app', "ALTER TABLE app.events $change");
}
$p->converge;
$p->all_are($payments, '(1,1000) (2,2000)', 'every region has converted each value once');

# ---- deleted keys ----

$p->stop_changes('ap', 'us');
$p->stop_changes('eu', 'ap');
run('ap', 'UPDATE app.payments SET amount = 0 WHERE id = 1');
$p->sql_becomes('eu', 'SELECT amount FROM app.payments WHERE id = 1', 0, 'an update has reached only one region');
run('eu', 'DELETE FROM app.payments WHERE id = 1');
$p->sql_becomes('us', $deleted, 1, 'and its delete only the other');
$p->refused('us', "SELECT quantadb_purge_deleted('2 s')", qr/timed out waiting for peers/, 'which cannot purge it');
is(run('us', 'SELECT quantadb_mm.purge_due(0)'), 0, 'nor in the background');
$p->heal;
$p->converge;
is(run($_, "SELECT quantadb_purge_deleted('10 min')"), 1, "$_ purges it when all have both") for $p->regions;
$p->all_are($payments, '(2,2000)', 'the row has not come back');
run('ap', 'INSERT INTO app.payments VALUES (1, 1)');
$writers->finish;
$p->all_are($payments, '(1,1) (2,2000)', 'and its key can be used again');

# ---- schemas ----

my $differences = "SELECT string_agg(peer || ': ' || object, ', ' ORDER BY peer) FROM quantadb_compare_schemas()";
my $cast = 'cast from character varying to app.mood';
$p->migrate('eu', 'app', 'CREATE CAST (varchar AS app.mood) WITH INOUT');
$p->converge;
$p->all_are($differences, '', 'the schemas are equal');
run('ap', 'SET quantadb.replicate_ddl = off; DROP CAST (varchar AS app.mood)');
is_deeply([ $p->sql_all($differences) ], [ "ap: $cast", "ap: $cast", "eu: $cast, us: $cast" ],
	'until one lacks a cast');
$p->refused('ap', "SELECT quantadb_move_schema_home('app')", qr/schema differs/, 'the home cannot move there');
run('us', "SELECT quantadb_move_schema_home('app', timeout => '10 min')");
$p->converge;
$p->all_are('SELECT home FROM quantadb_shared_schemas', 'us', 'but to the other region');
done_testing();
