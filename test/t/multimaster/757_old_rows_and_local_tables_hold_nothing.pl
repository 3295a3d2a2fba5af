# A copy includes rows that are older than a NOT VALID constraint, and a delete in a home table takes the ON DELETE
# actions of local tables.  Nothing else is mistaken for a delete.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)]);
$p->sql_all(<<'SQL');
CREATE ROLE app;
CREATE SCHEMA app AUTHORIZATION app;
SET ROLE app;
CREATE TABLE app.users (id int PRIMARY KEY CHECK (id > 0), mail text UNIQUE);
CREATE TABLE app.notes (id int PRIMARY KEY, v text);
RESET ROLE;
SQL
$p->sql('eu', q{INSERT INTO app.users SELECT n, n FROM generate_series(1, 5) n; INSERT INTO app.notes VALUES (1, '')});
$p->sql_all(<<'SQL');
ALTER TABLE app.users ADD CHECK (mail <> '1') NOT VALID;
ALTER TABLE app.notes ADD CHECK (v <> '') NOT VALID;
SELECT quantadb_share_schema('app', home => 'eu');
SQL
$p->converge;
$p->all_are('SELECT (SELECT count(*) FROM app.users), count(*) FROM app.notes', '5|1', 'old rows are copied');
$p->refused('us', q{INSERT INTO app.notes VALUES (2, '')}, qr/23514/, 'new rows are still checked');
$p->refused('eu', q{CREATE DOMAIN positive int; ALTER DOMAIN positive ADD CHECK (VALUE > 0) NOT VALID;
	CREATE TABLE d (id int PRIMARY KEY, v positive[]); SELECT quantadb_share('d', 'latest')},
	qr/"positive_check" has not been validated/, 'such a constraint of a domain is refused');

$p->sql('us', <<'SQL');
CREATE TABLE sessions (id int PRIMARY KEY REFERENCES app.users ON DELETE CASCADE);
CREATE TABLE carts (id int REFERENCES sessions ON DELETE CASCADE);
CREATE TABLE visits (id int REFERENCES app.users ON DELETE SET NULL);
INSERT INTO sessions VALUES (2), (3), (4); INSERT INTO carts TABLE sessions; INSERT INTO visits VALUES (2);
SQL
my $local = q{SELECT (SELECT array_agg(id ORDER BY id) FROM sessions), (SELECT array_agg(id ORDER BY id) FROM carts),
	(SELECT array_agg(id) FROM visits)};
$p->sql('eu', 'DELETE FROM app.users WHERE id = 2');
$p->converge;
is($p->sql('us', $local), '{3,4}|{3,4}|{NULL}', 'a delete cascades through local tables');

sub is_held
{
	my ($change, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$p->sql('eu', $change);
	return $p->sql_becomes('us', q{SELECT held_error ~ 'sessions_id_fkey' FROM quantadb_peers}, 't', $name);
}

is_held('UPDATE app.users SET id = 30 WHERE id = 3', 'an update of the key is held');
is($p->sql('us', $local), '{3,4}|{3,4}|{NULL}', 'and deletes nothing');
$p->sql('us', 'DELETE FROM sessions WHERE id = 3; ALTER TABLE carts OWNER TO app');
is($p->sql('us', q{SELECT quantadb_retry_changes('eu')}), 0, 'until the row is no longer referenced');

is_held('DELETE FROM app.users WHERE id = 4', 'no trigger of a user runs as the superuser who owns the table between');
$p->sql('us', 'ALTER TABLE sessions OWNER TO app');
is($p->sql('us', q{SELECT quantadb_retry_changes('eu')}), 0, 'a held delete is applied');
is($p->sql('us', $local), '||{NULL}', 'with its action');
done_testing();
