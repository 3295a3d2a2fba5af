# A schema that was shared under release 0.5.0 is upgraded one region at a time, while clients write.  The new library
# applies the migrations of an old home.  After the first update of the extension, there is none until the last.
# Changes that were held before a step are applied after it.
use strict;
use warnings;
use QuantaPeers;
use QuantaPeerWriters;
use Test::More;

QuantaPeers::skip_unless_supported();
my $old = QuantaPeers::released_server(($ENV{QUANTADB_RELEASES} // '') . '/0.5.0');
plan(skip_all => 'release 0.5.0 needs the history of this checkout') if !$old;
my $p = QuantaPeers->new(postgres => $old, unprivileged => 1, conf => "quantadb.peer_timeout = 10min\n");
my ($home, $round, $step, $writers) = ('eu', 0, 0);

sub run { my ($region, $query) = @_; return $p->sql($region, $query, timeout => 900) }
sub as_owner { my ($region, $query) = @_; return run($region, "SET ROLE owner; $query") }

# It lacks the rows that the clients are still writing.
sub dump_of
{
	my ($region) = @_;
	return [ grep { !/^INSERT INTO app[.](?:events|totals) / } @{ $p->dump_schema($region, 'app') } ];
}

sub move_to
{
	my ($region) = @_;
	run($home = $region, "SELECT quantadb_move_schema_home('app', timeout => '10 min')") if $home ne $region;
	return;
}

sub migrate
{
	my ($region, $state, $declared) = @_;
	my ($other) = $p->others($region);
	my ($previous, $n) = ($round, $round + 1);
	$round = $n;
	move_to($region);
	run($home, "SELECT quantadb_begin_migration('app')") if $declared;
	as_owner($home, "BEGIN; CREATE TABLE app.t$n (id bigserial PRIMARY KEY, v text);
		INSERT INTO app.t$n (v) VALUES ('a'); ALTER TABLE app.events ADD c$n int DEFAULT $n;
		INSERT INTO app.users (name) VALUES ('kept $n'), ('gone'); COMMIT");

	# Release 0.5.0 has to be told that the new column is not a copy of the old one.
	as_owner($home, ($declared ? '' : 'SET quantadb.migration_window = 0;') . "ALTER TABLE app.events DROP c$previous");
	as_owner($home, "DROP TABLE app.t$previous");
	run($home, "SELECT quantadb_end_migration('app')") if $declared;
	$p->converge;
	as_owner($other, "INSERT INTO app.t$n (v) VALUES ('b');
		INSERT INTO app.posts (author) SELECT id FROM app.users WHERE name IN ('kept $n', 'gone')");
	$writers->advance;
	$p->converge;
	as_owner($home, "DELETE FROM app.users WHERE name = 'gone'");
	$p->converge;
	$p->all_are("SELECT (SELECT string_agg(v, '' ORDER BY v) FROM app.t$n), (SELECT every(c$n = $n) FROM app.events),
		count(author), count(*) FROM app.users u LEFT JOIN app.posts ON author = u.id WHERE name NOT LIKE 'held%'",
		"ab|t|$n|$n", "$state: $home migrates");
	return is_deeply(dump_of($other), dump_of($home), 'and the dumps are equal');
}

# The region holds a row, a command and a row of a home table while it takes a step of the upgrade.
sub with_held_changes
{
	my ($region, $name, $upgrade) = @_;
	my $n = ++$step;
	move_to($p->others($region));
	$p->converge;
	run($region, "SET quantadb.replicate_ddl = off; ALTER TABLE app.notes ADD CONSTRAINT early CHECK (k < $n)");
	run($home, $_) for "INSERT INTO app.notes VALUES ($n)", "CREATE ROLE reader$n",
	  "GRANT SELECT ON app.users TO reader$n", "INSERT INTO app.users (name) VALUES ('held $n')";
	$p->cluster($region)->wait_for(sub { run($region, "SELECT count(DISTINCT kind) FROM quantadb_mm.held
		WHERE kind IN ('w', 'l', 'h')") == 3 }, 180, "$region holds the changes");
	$upgrade->();
	$writers->advance;
	run($region, "SET quantadb.replicate_ddl = off; ALTER TABLE app.notes DROP CONSTRAINT early; CREATE ROLE reader$n");
	$p->converge(300);
	return $p->all_are("SELECT count(*), (SELECT count(*) FROM app.notes), has_table_privilege('reader$n', 'app.users',
		'SELECT') FROM app.users WHERE name LIKE 'held%'", "$n|$n|t", "$region applies what it held before $name");
}

sub replace_library
{
	my ($region) = @_;
	return with_held_changes($region, 'its restart', sub { $p->upgrade_member($region, 1) });
}

sub update_extension
{
	my ($region) = @_;
	return with_held_changes($region, 'its update',
		sub { run($region, "ALTER EXTENSION $_ UPDATE") for qw(quantadb quantadb_multimaster) });
}

run($_, 'CREATE EXTENSION quantadb_multimaster') for $p->regions;
$p->add_peers;
run($_, 'CREATE ROLE owner; CREATE SCHEMA app AUTHORIZATION owner;' . QuantaPeerWriters::tables('app') . <<'SQL')
ALTER TABLE app.events OWNER TO owner;
SET ROLE owner;
CREATE TABLE app.users (id serial PRIMARY KEY, name text UNIQUE, age text DEFAULT '7');
CREATE TABLE app.posts (id bigserial PRIMARY KEY, author int REFERENCES app.users ON DELETE CASCADE,
	price int DEFAULT 2);
CREATE TABLE app.notes (k int PRIMARY KEY);
CREATE TABLE app.t0 (k int PRIMARY KEY);
CREATE TYPE app.mood AS ENUM ('ok');
SQL
  for $p->regions;
run($_, "SELECT quantadb_share_schema('app', home => 'eu', ddl => true)") for $p->regions;
$p->converge;
as_owner('eu', 'ALTER TABLE app.events ADD c0 int');
$writers = QuantaPeerWriters->start($p, 'app');
migrate('eu', 'both old');

my $add = 'ALTER TABLE app.notes ADD body text';
replace_library('eu');
migrate('us', 'eu has the new library');
move_to('eu');
$p->refused('eu', $add, qr/outside a migration.*ALTER EXTENSION/s, 'eu itself asks for the update');
update_extension('eu');
$p->refused('us', 'ALTER TABLE app.notes RENAME k TO id', qr/peer "eu"/, 'the old home cannot stop an updated region');

replace_library('us');
$p->refused('eu', $add, qr/outside a migration/, 'the updated home asks for a declaration');
$p->refused('eu', "SELECT quantadb_begin_migration('app')", qr/"us" has an earlier version/, 'which waits for us');
update_extension('us');
run($_, "SELECT quantadb_share_schema('app')") for $p->regions;
migrate($_, 'both new', 'declared') for qw(eu us);
$p->migrate('us', 'app', 'ALTER TABLE app.events RENAME id TO number; ALTER TABLE app.events RENAME number TO id');
$writers->finish;
$p->all_are('SELECT count(DISTINCT id) = count(*) FROM app.events', 't', 'no value of a sequence was drawn twice');
$p->all_are('SELECT * FROM quantadb_compare_schemas()', '', 'the schemas are equal');
$p->all_are('SELECT count(*) FROM quantadb_shared_tables, quantadb_compare(relation)', 0, 'and so are the rows');
$p->all_are("SELECT count(*) FROM quantadb_conflicts WHERE table_name <> 'app.totals'", 0, 'no write was a conflict');
done_testing();
