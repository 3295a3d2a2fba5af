# The extension works on users' tables and sequences as a superuser.  That runs no code of their owner, and reaches
# the right relation even if another one takes its name.  Region eu has been updated, and us is only at the end.
use strict;
use warnings;
use DBI;
use DBD::Pg qw(:async);
use QuantaOldScripts;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new(regions => [qw(eu us)]);
my $c = $p->cluster('eu');
$p->sql_all(q{CREATE EXTENSION quantadb_multimaster VERSION '0.5.0'});
$p->add_peers;
$p->sql_all(<<'SQL');
CREATE ROLE app;
GRANT CREATE ON DATABASE postgres TO app;
SET ROLE app;
CREATE SCHEMA app;
CREATE SCHEMA counters;
CREATE SCHEMA whole;
CREATE FUNCTION app.who(label text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
	RAISE LOG '% ran as %', label, current_user;
	RETURN 1;
END $$;
CREATE SEQUENCE counters.s;
CREATE TABLE app.t (id bigint PRIMARY KEY DEFAULT nextval('counters.s'));
CREATE TABLE whole.parts (k int NOT NULL) PARTITION BY LIST ((k + app.who('partition key')));
CREATE TABLE whole.part PARTITION OF whole.parts (PRIMARY KEY (k)) FOR VALUES IN (1);
CREATE TABLE whole.files (id int PRIMARY KEY, content oid); INSERT INTO whole.files VALUES (1, 7);
RESET ROLE;
SELECT quantadb_share('app.t', 'latest');
CREATE TABLE files (id int PRIMARY KEY, content oid); SELECT quantadb_share('files', 'latest');
SQL
$p->sql_all(q{SELECT quantadb_share_schema('whole', home => 'eu', ddl => true)});
$p->converge;
like(($p->sql_try('eu', 'ALTER EXTENSION quantadb_multimaster UPDATE'))[2],
	qr/WARNING: .*table public.files is unsafe: column "content"/, 'the update warns of a column with large objects');
$p->sql_all('ALTER TABLE files ADD data bytea');
$p->sql('eu', 'INSERT INTO files VALUES (1, 7)');
$p->converge;
$p->all_are('SELECT content FROM files', 7, 'its table can still be altered and written');
$p->refused('eu', 'ALTER TABLE files ADD second oid', qr/column "second" has values of type oid/, 'but gets no other');

sub session { return DBI->connect('dbi:Pg:' . $c->conninfo(1), undef, undef, { RaiseError => 1, PrintError => 0 }) }

# The owner commits $change when the superuser's $query waits for it.  Returns the query's value or error.
sub overtake
{
	my ($query, $change) = @_;
	my ($owner, $superuser) = (session(), session());
	$owner->do("SET ROLE app; BEGIN; $change");
	my $statement = $superuser->prepare($query, { pg_async => PG_ASYNC });
	$statement->execute;
	$c->wait_for(sub { $c->sql(1, "SELECT $owner->{pg_pid} = ANY (pg_blocking_pids($superuser->{pg_pid}))") eq 't' }, 60, 'the query waits');
	$owner->do('COMMIT');
	return eval { $statement->pg_result; $statement->fetchall_arrayref->[0][0] } // $@;
}

sub ran_only_as_owner
{
	my ($label) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is(join(' ', $c->log_of(1) =~ /\Q$label\E ran as (?!app\b)(\S+)/g), '', "$label: no other role runs the owner's code");
}

my $sequence = $p->sql('eu', q{SELECT 'counters.s'::regclass::oid});
for my $case (
	[ position => "SELECT quantadb_mm.drawn($sequence) + 1 - seqmin FROM pg_sequence WHERE seqrelid = $sequence", 0 ],
	[ restore => q{SELECT quantadb_mm.advance_sequences(t) FROM quantadb_mm.tables t WHERE name = 'app.t'}, '' ])
{
	my ($label, $query, $want) = @$case;
	is(overtake($query, "ALTER SEQUENCE counters.s RENAME TO moved;
		CREATE VIEW counters.s AS SELECT app.who('$label') AS last_value, true AS is_called"), $want, "$label: a renamed sequence is read");
	ran_only_as_owner($label);
	$p->sql('eu', 'DROP VIEW counters.s');
	$p->sql('eu', 'ALTER SEQUENCE counters.moved RENAME TO s');
}

my $end = $p->sql('eu', 'SELECT last_value FROM quantadb_sequences');
is(overtake("SELECT quantadb_next_range($sequence)", q{SELECT nextval('counters.s');
	ALTER SCHEMA counters RENAME TO moved; CREATE SCHEMA counters; CREATE SEQUENCE counters.s CYCLE}), '', 'a schema is renamed during a move');
is($p->sql('eu', "SELECT nextval($sequence) > $end"), 't', 'the sequence has its next range');
is($p->sql('eu', q{SELECT seqmin, seqcycle FROM pg_sequence WHERE seqrelid = 'counters.s'::regclass}), '1|t', 'its namesake is unchanged');

$p->sql('eu', 'SET ROLE app; CREATE TABLE app.new (k int PRIMARY KEY); RESET ROLE');
is(overtake(q{SELECT quantadb_mm.add_triggers('app.new')}, q{ALTER TABLE app.new RENAME TO moved;
	CREATE TABLE app.new (k int) PARTITION BY LIST ((k + app.who('sharing')));
	CREATE TABLE app.new_part PARTITION OF app.new FOR VALUES IN (1)}), '', 'a table is renamed while it gets its triggers');
is($p->sql('eu', q{SELECT count(*) FROM pg_trigger WHERE tgrelid = 'app.moved'::regclass AND tgenabled = 'A'}), 2, 'it has both');
ran_only_as_owner('sharing');

like(($p->sql_try('eu', q{SELECT quantadb_mm.read_sequence('app.t'::regclass, 1)}))[2], qr/42809/, 'a table is not read as a sequence');
like(($p->sql_try('eu', 'SELECT quantadb_mm.lock_sequence(1)'))[2], qr/42P01/, 'a missing sequence is an error');

$p->sql_all('INSERT INTO app.t DEFAULT VALUES');
$p->converge;
$p->all_are('SELECT count(*) FROM app.t', 2, 'regions of both versions replicate rows');

# A session evaluates a partition key only once.
$p->sql('us', 'SET client_min_messages = error; ALTER EXTENSION quantadb_multimaster UPDATE');
$p->sql('eu', q{SELECT quantadb_begin_migration('whole')});
session()->do('SET ROLE app; ALTER TABLE whole.parts ADD v int');
$p->refused('eu', "SET ROLE app; $_", qr/has values of type oid/, "a migration cannot $_")
  for 'ALTER TABLE whole.parts ADD o oid', 'ALTER TABLE whole.parts ALTER v TYPE oid', 'CREATE TABLE whole.x (o oid)';
$p->sql('eu', q{SELECT quantadb_end_migration('whole')});
$p->converge;
ran_only_as_owner('partition key');
$p->all_are('SELECT count(content) FROM whole.files', 1, 'a table with large objects outlasts a migration');
done_testing();
