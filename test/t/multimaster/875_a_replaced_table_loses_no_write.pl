# A migration that replaces a table or a column keeps the writes of other regions, reports them, or is refused.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\n");
my @tables = qw(away first late steps swapped mirrored cols renamed);
$p->sql_all(join ';', 'CREATE ROLE app', 'CREATE SCHEMA app AUTHORIZATION app', 'SET ROLE app',
	(map { "CREATE TABLE app.$_ (id int PRIMARY KEY, v int)" } @tables),
	'CREATE TABLE app.homed (id int PRIMARY KEY, v int UNIQUE)', 'ALTER TABLE app.mirrored ADD m int',
	'CREATE TABLE app.events (id int PRIMARY KEY, v int) PARTITION BY RANGE (id)',
	'CREATE TABLE app.part PARTITION OF app.events FOR VALUES FROM (0) TO (10)');
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->sql('eu', join ';', map { "INSERT INTO app.$_ VALUES (1, 1), (2, 2)" } @tables, qw(homed events));
$p->converge;
$p->sql('us', "SELECT quantadb_move_home('app.homed'); INSERT INTO app.steps VALUES (9, 9)");

# Returns the messages.
sub migrate { my ($commands) = @_; return ($p->sql_try('eu', "SET ROLE app; $commands"))[2] }
sub create { my ($t) = @_; return "CREATE TABLE app.${t}_new (LIKE app.$t INCLUDING ALL)" }
sub copy { my ($t) = @_; return create($t) . "; INSERT INTO app.${t}_new SELECT * FROM app.$t" }
sub swap { my ($t) = @_; return "ALTER TABLE app.$t RENAME TO ${t}_old; ALTER TABLE app.${t}_new RENAME TO $t" }

sub reported
{
	my ($table, $want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $p->all_are("SELECT string_agg(concat_ws(':', lost_region, key ->> 'id', lost_row ->> 'v'), ' '
		ORDER BY key::text) FROM quantadb_conflicts WHERE table_name = 'app.$table'", $want, $name);
}

# ---- a swap in one transaction ----

$p->converge;
$p->cut('eu', 'us');
$p->sql('us', 'INSERT INTO app.away VALUES (3, 3); INSERT INTO app.first VALUES (3, 3);
	INSERT INTO app.events VALUES (3, 3)');
my $rename_first = 'ALTER TABLE app.first RENAME TO first_old; CREATE TABLE app.first (id int PRIMARY KEY, v int);
	INSERT INTO app.first SELECT * FROM app.first_old';
my $swap_partition = join '; ', 'BEGIN', copy('part'), 'ALTER TABLE app.events DETACH PARTITION app.part',
  'ALTER TABLE app.events ATTACH PARTITION app.part_new FOR VALUES FROM (0) TO (10)', 'COMMIT';
like(migrate($swap_partition), qr/55000: cannot detach shared table/, 'the swap of a partition needs all regions');
my $refusal = qr/55000: cannot replace shared table/;
like(migrate(join '; ', 'BEGIN', copy('away'), swap('away'), 'COMMIT'), $refusal, 'so does that of a table');
like(migrate("BEGIN; $rename_first; COMMIT"), $refusal, 'also if it begins with the rename');
is(migrate('ALTER TABLE app.late RENAME TO later; ALTER TABLE app.later RENAME TO late'), '', 'a rename does not');
$p->heal;
$p->converge;
migrate($_) for "BEGIN; $rename_first; COMMIT", $swap_partition;
$p->converge;
$p->all_are('SELECT sum(v), (SELECT sum(v) FROM app.events) FROM app.first', '6|6', 'a second attempt has the write');
$p->all_are("SELECT pg_partition_root('app.part_new')", 'app.events', 'and takes effect');

# The index keeps the other region from applying the swap.
$p->sql('us', 'SET quantadb.replicate_ddl = off; CREATE INDEX late_old ON app.away (v)');
unlike(migrate(join '; ', 'BEGIN', copy('late'), swap('late'), 'COMMIT'), qr/ERROR/, 'a swap succeeds');
$p->refused('us', 'INSERT INTO app.late VALUES (3, 3)', qr/40001/, 'the old table takes no write after its copy');
$p->sql('us', 'SET quantadb.replicate_ddl = off; DROP INDEX app.late_old');
$p->converge;

# ---- a copy in one transaction, and the drop in another ----

$p->cut('eu', 'us');
$p->sql('us', join ';', map { "INSERT INTO app.$_ VALUES (3, 3)" } qw(steps swapped mirrored homed cols renamed));
$p->sql('us', 'DELETE FROM app.steps WHERE id = 1');
migrate(copy($_)) for qw(steps swapped mirrored homed);
migrate("ALTER TABLE app.$_ ADD w int; UPDATE app.$_ SET w = 100 * v") for qw(cols renamed);
$p->heal;
$p->converge;
$p->sql('us', 'UPDATE app.steps SET v = 20 WHERE id = 2; UPDATE app.cols SET v = 20 WHERE id = 2;
	INSERT INTO app.cols VALUES (4, 4, 4); INSERT INTO app.mirrored_new VALUES (3, 3)');
$p->converge;
like(migrate('DROP TABLE app.steps'), qr/WARNING.* 3 rows .*quantadb_conflicts/s, 'a drop warns of later writes');
migrate($_) for swap('swapped'), 'DROP TABLE app.mirrored, app.homed', 'ALTER TABLE app.cols DROP v',
  'ALTER TABLE app.renamed RENAME w TO cents', 'ALTER TABLE app.renamed DROP v';
$p->converge;
reported('steps', 'us:1 us:2:20 us:3:3', 'all regions have what the copy of a table has missed');
reported('swapped', 'us:3:3', 'also after a swap');
reported('homed', 'us:3:3', 'and for a table whose home is elsewhere');
reported('cols', 'us:2:20 us:3:3', 'and what the copy of a column has missed');
reported('renamed', 'us:3:3', 'also if a command in between has stopped the table');
reported('mirrored', '', 'a write that has reached the new table is not reported');

# ---- nothing is replaced ----

migrate('CREATE TABLE app.part_2 PARTITION OF app.events FOR VALUES FROM (10) TO (20)');
$p->converge;
$p->sql('us', 'INSERT INTO app.events VALUES (4, 4); INSERT INTO app.cols VALUES (5, 5)');
$p->converge;
migrate('DROP TABLE app.steps_new, app.swapped, app.mirrored_new, app.homed_new, app.late');
is(migrate('DROP TABLE app.part_new; ALTER TABLE app.cols DROP w'), '', 'a drop without a successor is silent');
is(migrate('SET quantadb.migration_window = 0; DROP TABLE app.first_old, app.away'), '', 'the user can decline');
reported('away', '', 'and nothing is kept then');
done_testing();
