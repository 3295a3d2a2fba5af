# An application's sequences work as before when its schema is shared, when the home moves, and when the sharing ends.
use strict;
use warnings;
use DBI;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.compare_rate = 0\n");
$p->sql_all(<<'SQL');
CREATE TABLE revisions (id bigserial PRIMARY KEY);
CREATE TABLE pages (latest int UNIQUE);
CREATE SEQUENCE numbers;
CREATE SEQUENCE down INCREMENT -5;
CREATE SEQUENCE wheel MAXVALUE 3 CYCLE;
CREATE SEQUENCE codes;
CREATE SEQUENCE nearly AS integer START 2000000000;
CREATE TABLE invoices (number bigint UNIQUE, code text UNIQUE DEFAULT lpad(nextval('codes')::text, 9, '0'),
	big int DEFAULT nextval('nearly'));
SQL
my $said = ($p->sql_try('eu', "SELECT * FROM quantadb_share_schema('public', dry_run => true)"))[2];
like($said, $_, "the dry run says $_") for qr/own ranges: .*public.revisions_id_seq.*public.numbers, public.down/,
  qr/"code" .* computes its values/, qr/cycles, so public.wheel must be changed/, qr/public.nearly can run out/;
$p->sql_all('ALTER TABLE invoices DROP big; DROP SEQUENCE nearly');
my $share = "SELECT quantadb_share_schema('public', home => 'eu', ddl => true, exclude => '{%s}')";
$p->refused('eu', sprintf($share, $_->[0]), qr/cannot share sequence public.$_->[1],.*HINT.*"exclude"/s,
	"sequence $_->[1] can have no range")
  for [qw(codes wheel)], [qw(wheel codes)];
$p->sql_all(sprintf($share, 'wheel, codes'));
$p->converge;

is($p->sql('eu', <<'SQL'), "t\n0", 'reading the ranges keeps no lock that could deadlock with a migration');
BEGIN;
SELECT count(values_left) > 0 FROM quantadb_sequences;
SELECT count(*) FROM pg_locks JOIN pg_sequence ON seqrelid = relation WHERE pid = pg_backend_pid();
COMMIT;
SQL

my $dropper = DBI->connect('dbi:Pg:' . $p->cluster('eu')->conninfo(1), '', '', { RaiseError => 1, PrintWarn => 0 });
$dropper->do('BEGIN; SET LOCAL quantadb.replicate_ddl = off; DROP SEQUENCE revisions_id_seq CASCADE');
is($p->sql('eu', q{SELECT values_left IS NULL, quantadb_mm.renew_ranges(), quantadb_mm.low_sequences()
	FROM quantadb_sequences WHERE sequence = 'revisions_id_seq'::regclass}), 't|0|0', 'nor does it wait for one');
$dropper->do('ROLLBACK');
$dropper->disconnect;

my $edit = 'WITH r AS (INSERT INTO revisions DEFAULT VALUES RETURNING id) INSERT INTO pages SELECT id FROM r';
my $issue = "INSERT INTO invoices VALUES (nextval('numbers'), nextval('down')) RETURNING nextval('wheel')";
$p->sql('eu', "$edit; $issue; $issue");
$p->sql('us', "SELECT quantadb_move_schema_home('public')");
is($p->sql('us', "$edit; $issue"), '1',
	'after a move, loose sequences give other values, and an excluded one does not');
is($p->sql('us', 'SELECT count(*) FROM pages JOIN revisions ON id = latest'), 2, 'bigint keys fit an integer column');
$p->sql('eu', "SELECT quantadb_move_schema_home('public')");
is($p->sql('eu', $issue), '3', 'the same holds after the move back');

# Each region has one row, so one of them gets a value beyond its range.
my $reset = "SELECT FROM setval('revisions_id_seq', (SELECT max(id) + 1 FROM revisions), false);
	SELECT FROM setval('revisions_id_seq', 1); SELECT nextval('revisions_id_seq') - max(id)
	FROM revisions JOIN quantadb_sequences ON id BETWEEN first_value AND last_value
	WHERE sequence = 'revisions_id_seq'::regclass";
$p->converge;
like($p->sql($_, $reset), qr/\A\s*1\z/, "after setval() to the greatest key, $_ stays in its range") for $p->regions;
my $next_value = $p->sql('eu', "SELECT nextval('revisions_id_seq')");
my $later = $next_value + 160_000_000;
is($p->sql('eu', "SELECT setval('revisions_id_seq', $later), nextval('revisions_id_seq') - 1"), "$later|$later",
	'setval() leads to a later range of the region');
$p->refused('eu', "SELECT setval('revisions_id_seq', $later + 20000000)", qr/out of bounds/, 'but not to a foreign one');
$p->refused('eu', "CREATE ROLE clerk IN ROLE pg_write_all_data; SET ROLE clerk;
	SELECT setval('revisions_id_seq', $later + 160000000)", qr/out of bounds/, 'and only for the owner');

is($p->sql('us', <<'SQL'), 't', 'a bigint sequence goes on when the integer ranges are used up');
DO $$ BEGIN PERFORM quantadb_next_range('revisions_id_seq') FROM generate_series(1, 14); END $$;
SELECT nextval('revisions_id_seq') > 2 ^ 31
SQL

$p->migrate('eu', 'public',
	'ALTER TABLE pages RENAME TO old_pages; CREATE TABLE pages (n int); ALTER TABLE pages RENAME TO drafts');
$p->converge;
$p->refused('us', 'INSERT INTO drafts VALUES (1)', qr/table "public.drafts": its home/, 'errors use the present name');

$p->cut('eu', 'us');
$p->sql('us', "SELECT quantadb_move_schema_home('public', force => true)");
is($p->sql('us', $issue), '2', 'and a forced move repeats no value');

my $next = $p->sql('eu', "SELECT nextval('revisions_id_seq') + 1");
$p->sql('eu', "SELECT quantadb_unshare_schema('public')");
is($p->sql('eu', q{SELECT nextval(seqrelid), seqmin, seqmax, (SELECT count(*) FROM quantadb_mm.ranged_tables)
	FROM pg_sequence WHERE seqrelid = 'revisions_id_seq'::regclass}), "$next|1|9223372036854775807|0",
	'the end of the sharing removes the range');
done_testing();
