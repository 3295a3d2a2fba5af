# The rows that a drop saves do not depend on the isolation level or on the age of a partition, and say nothing about
# the tables of other owners.
use strict;
use warnings;
use DBI;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\nquantadb.compare_rate = 0\n");
$p->sql_all(<<'SQL');
CREATE SCHEMA app;
CREATE ROLE guest;
GRANT ALL ON SCHEMA app TO guest;
CREATE TABLE app.guesses (id int PRIMARY KEY, pin int);
ALTER TABLE app.guesses OWNER TO guest;
CREATE TABLE app.days (day date PRIMARY KEY, v int UNIQUE);
CREATE TABLE app.busy (n int);
CREATE TABLE app.dense (id int PRIMARY KEY, v int UNIQUE) USING quantadb;
CREATE TABLE app.events (id int PRIMARY KEY, v int) PARTITION BY RANGE (id);
CREATE TABLE app.early PARTITION OF app.events FOR VALUES FROM (0) TO (10);
CREATE FOREIGN DATA WRAPPER nothing;
CREATE SERVER archive FOREIGN DATA WRAPPER nothing;
CREATE TABLE app.logs (n int) PARTITION BY LIST (n);
CREATE FOREIGN TABLE app.archived PARTITION OF app.logs FOR VALUES IN (1) SERVER archive;
SQL
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
$p->converge;
$p->sql('us', "SELECT quantadb_move_home('app.$_')") for qw(days busy dense);

sub messages { my ($commands) = @_; return ($p->sql_try('eu', $commands, timeout => 300))[2] }
sub saved { my ($table) = @_; return "SELECT lost_row ->> 'v' FROM quantadb_conflicts WHERE table_name = 'app.$table'" }

$p->sql('eu', 'CREATE TABLE app.cards (id int PRIMARY KEY, pin int); INSERT INTO app.cards VALUES (1, 1234)');
$p->sql('eu', 'CREATE TABLE app.late PARTITION OF app.events FOR VALUES FROM (10) TO (20)');
$p->converge;
$p->sql('us', 'INSERT INTO app.guesses VALUES (1, 1234), (2, 1234); INSERT INTO app.events VALUES (10, 7)');
$p->converge;
like(messages('SET ROLE guest; DROP TABLE app.guesses'), qr/written 2 rows/,
	'the warning does not tell which rows a table of another owner has');
$p->refused('eu', 'SET ROLE guest; TABLE quantadb_conflicts', qr/42501/, 'only a superuser can read the rows');

messages('DROP TABLE app.events');
$p->converge;
$p->all_are(saved('late'), '7', 'a partition that is newer than the copy counts too');

is(messages('ALTER TABLE app.logs DETACH PARTITION app.archived'), '', 'a foreign table can be detached');

my $eu = DBI->connect('dbi:Pg:' . $p->cluster('eu')->conninfo(1), '', '', { RaiseError => 1, PrintWarn => 0 });
$p->converge;
$eu->do("SET DateStyle = 'SQL, DMY'");
$eu->do('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
$p->sql('us', "INSERT INTO app.days VALUES ('2020-01-02', 8)");
$eu->do('DROP TABLE app.days; COMMIT');
$p->converge;
$p->all_are(saved('days'), '8', 'so does a row of a home table that the snapshot of the drop does not see');

$p->sql('us', 'INSERT INTO app.dense VALUES (1, 9)');
$p->converge;
$p->sql('eu', 'VACUUM FREEZE app.dense');
messages('DROP TABLE app.dense');
$p->converge;
$p->all_are(saved('dense'), '9', 'and a row that has no xmin');

$p->sql('us', 'INSERT INTO app.busy SELECT generate_series(0, 100000)', timeout => 300);
$p->converge(600);
like(messages('DROP TABLE app.busy'), qr/55000: cannot keep the rows.*migration_window/s, 'too many rows are refused');
is(messages('SET quantadb.migration_window = 0; DROP TABLE app.busy'), '', 'the hint helps');
done_testing();
