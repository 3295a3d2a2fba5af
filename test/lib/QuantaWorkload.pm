# QuantaWorkload.pm
#	The tables and statements from which QuantaHistory makes random transactions.
#
# Answers and rows must depend only on the order of statements.  So tables are read by their keys, and no two
# readings of the clock are so close that they could be equal by chance.
package QuantaWorkload;

use strict;
use warnings;

use constant SESSION_OPTIONS => '-c enable_seqscan=off -c enable_bitmapscan=off -c jit=off';
use constant UNLOCKED_ROWS => 'SELECT id FROM stock ORDER BY id FOR UPDATE SKIP LOCKED';

# These find their tables through the caller's search_path, so all schemas share them.
use constant FUNCTIONS => q{
CREATE FUNCTION public.keep_ledger() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	INSERT INTO event (note) VALUES (format('%s: %s to %s', NEW.id, OLD.balance, NEW.balance));
	RETURN NULL;
END $$;
CREATE FUNCTION public.apply_rate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	NEW.amount := NEW.amount * (SELECT value FROM rate WHERE id = NEW.rate);
	RETURN NEW;
END $$;
CREATE FUNCTION public.log_rate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	INSERT INTO event (note) SELECT 'rate ' || value FROM rate WHERE id = NEW.id;
	RETURN NULL;
END $$;
CREATE FUNCTION public.log_event(what text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	new_id bigint := nextval('event_id');
	new_time timestamptz := clock_timestamp();
BEGIN
	INSERT INTO event (id, at, note) VALUES (new_id, new_time, what);
END $$;
CREATE FUNCTION public.log_current() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
	INSERT INTO event (id, note) VALUES (currval('event_id'), 'current');
EXCEPTION WHEN OTHERS THEN
	INSERT INTO event (note) VALUES ('none');
END $$;
CREATE PROCEDURE public.charge(payer int, amount int) LANGUAGE plpgsql AS $$ BEGIN
	IF (SELECT value FROM rate WHERE id = 1) % 2 = 0 THEN
		UPDATE stock SET count = count + amount WHERE id = payer;
	END IF;
	INSERT INTO rate VALUES (1, 0);
EXCEPTION WHEN unique_violation THEN
	INSERT INTO copy SELECT payer, amount + value FROM rate WHERE id = 1;
END $$};

# From PostgreSQL 17 on.  Drawing a value overtakes replays, so only the session of the rivals does.
use constant LOGIN_TRIGGER => q{
CREATE FUNCTION public.greet() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
	IF current_setting('app.greeted', true) = 'on' THEN
		PERFORM set_config('app.tenant', 'greeted', false);
		IF current_setting('application_name') LIKE '%/2' THEN PERFORM nextval('event_id'); END IF;
	END IF;
END $$;
CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION public.greet()};

# Generated IDs have seven digits, and each sequence has a range of its own.
use constant TABLES => q{
CREATE SEQUENCE event_id START 1000000;
CREATE TABLE event (id bigint DEFAULT nextval('event_id'), at timestamptz DEFAULT clock_timestamp(), note varchar(40));
CREATE TABLE sale (id bigint GENERATED ALWAYS AS IDENTITY (START 2000000), token uuid DEFAULT gen_random_uuid(), rate int, amount int);
CREATE TABLE rate (id int PRIMARY KEY, value int);
CREATE TABLE account (id int PRIMARY KEY, balance int, changed timestamptz);
CREATE TABLE stock (id int PRIMARY KEY, count int);
CREATE TABLE copy (id int, value int);
CREATE TABLE booking (room int UNIQUE INITIALLY DEFERRED, span int4range, guest int, EXCLUDE USING gist (span WITH &&) INITIALLY DEFERRED);
CREATE TABLE shipment (id int, value int) PARTITION BY LIST ((value % 2));
CREATE TABLE even PARTITION OF shipment FOR VALUES IN (0);
CREATE TABLE odd PARTITION OF shipment DEFAULT;
CREATE SEQUENCE unused;
INSERT INTO rate VALUES (1, 2), (2, 3);
INSERT INTO account VALUES (1, 10), (2, 20);
INSERT INTO stock VALUES (1, 0), (2, 0);
CREATE TRIGGER keep_ledger AFTER UPDATE ON account FOR EACH ROW EXECUTE FUNCTION public.keep_ledger();
CREATE TRIGGER apply_rate BEFORE INSERT ON sale FOR EACH ROW EXECUTE FUNCTION public.apply_rate();
CREATE TRIGGER log_rate AFTER DELETE OR INSERT ON stock FOR EACH ROW EXECUTE FUNCTION public.log_rate()};

my $change_rate = 'UPDATE rate SET value = value + 1 WHERE id <= 2';
my $set_stock = 'UPDATE stock SET count = {n} WHERE id = {key}';
my $read_stock = 'SELECT count FROM stock WHERE id = {key}';
my $plain_event = q{INSERT INTO event (note) VALUES ('{n}')};
my $store_setting = q{INSERT INTO copy VALUES ({n}, current_setting('app.rate')::int)};
my $store_tenant = q{INSERT INTO event (note) VALUES (coalesce(current_setting('app.tenant', true), ''))};
my $advisory_key = q{'stock'::regclass::int};

# Each theme has statements for transactions, and rivals: statements that conflict with those, or change what
# they have read.  {key} becomes 1 or 2, and {n} a number that no other statement has.  In a list of statements,
# each depends on the one before it.  A theme that is "alone" is not mixed with another, and can add session options.
my %themes = (
	'updates' => { own => [$set_stock], rivals => [ $set_stock, 'UPDATE stock SET count = {n} WHERE id <= 2' ] },
	'ledger' => {
		own => ['UPDATE account SET balance = {n}, changed = clock_timestamp() WHERE id = {key}'],
		rivals => ['UPDATE account SET balance = {n}, changed = statement_timestamp() WHERE id <= 2'] },
	'upserts' => {
		own => [ 'INSERT INTO stock VALUES (3, {n}) ON CONFLICT (id) DO UPDATE SET count = excluded.count', 'DELETE FROM stock WHERE id = {key}' ],
		rivals => [ 'INSERT INTO stock VALUES (3, {n}), (1, {n}) ON CONFLICT DO NOTHING', 'INSERT INTO stock VALUES (3, {n})',
			'INSERT INTO stock VALUES (3, {n}) ON CONFLICT (id) DO UPDATE SET count = stock.count - excluded.count' ] },
	'trigger reads' => { own => [ 'INSERT INTO sale (rate, amount) VALUES ({key}, {n})', 'INSERT INTO stock VALUES (2 + {key}, {n})' ], rivals => [$change_rate] },
	'hidden reads' => {
		own => [ 'INSERT INTO copy SELECT id, value FROM rate', 'UPDATE stock SET count = (SELECT sum(value) FROM rate) WHERE id = {key}',
			'DELETE FROM stock WHERE id = (SELECT 1 + value % 2 FROM rate WHERE id = 1)' ],
		rivals => [$change_rate] },
	'hidden locks' => {
		own => ['SELECT count(*) FROM (SELECT FROM stock WHERE id = (SELECT 1 + value % 2 FROM rate WHERE id = 1) FOR UPDATE) s'],
		rivals => [$change_rate] },
	'procedures' => {
		own => [ 'CALL public.charge({key}, {n})', 'DO $$ BEGIN INSERT INTO copy SELECT {n}, sum(value) FROM rate; END $$' ],
		rivals => [$change_rate] },
	'generated values' => {
		own => [ "$plain_event RETURNING id, at", 'INSERT INTO sale (rate, amount) VALUES (1, {n}), (2, {n}) RETURNING id, token',
			q{INSERT INTO event (at, note) SELECT statement_timestamp(), g FROM generate_series(1, 3) g},
			q{INSERT INTO event (at, note) VALUES (now(), 'began')} ],
		rivals => [$plain_event] },
	'mixed values' => {
		own => [ [ q{SELECT public.log_event('started')}, $plain_event ], [ $plain_event, q{SELECT public.log_event('ended')} ],
			[ $plain_event, q{INSERT INTO event (id, note) VALUES (currval('event_id'), 'again')} ] ],
		rivals => [$plain_event] },
	'cursors' => {
		own => [ [ 'DECLARE c{n} CURSOR FOR SELECT * FROM rate ORDER BY id', 'FETCH 1 c{n}', 'FETCH ALL c{n}' ] ],
		rivals => [ 'UPDATE rate SET value = {n} WHERE id = 2', 'INSERT INTO rate VALUES ({n}, 0)' ] },
	'snapshots' => {
		own => [ [ 'SELECT value FROM rate WHERE id = 1', 'INSERT INTO copy SELECT id, value FROM rate' ] ],
		rivals => ['UPDATE rate SET value = {n} WHERE id = 2'], levels => [ 'REPEATABLE READ', 'SERIALIZABLE' ] },
	'row locks' => {
		own => [ map { "$read_stock FOR $_" } 'UPDATE', 'SHARE', 'NO KEY UPDATE NOWAIT' ],
		rivals => [ $set_stock, "$read_stock FOR UPDATE NOWAIT", "$read_stock FOR UPDATE" ] },
	'queue' => {
		own => ['UPDATE stock SET count = {n} WHERE id = (SELECT id FROM stock ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)'],
		rivals => [UNLOCKED_ROWS] },
	'advisory locks' => {
		own => [ [ "SELECT pg_advisory_xact_lock($advisory_key)", $plain_event ], "$plain_event; SELECT pg_advisory_xact_lock($advisory_key)" ],
		rivals => [ "SELECT pg_try_advisory_xact_lock($advisory_key)", "INSERT INTO event (note) SELECT '{n}' FROM pg_advisory_xact_lock($advisory_key)" ] },
	'table locks' => {
		own => [ [ 'LOCK stock IN SHARE MODE', $plain_event ], "$plain_event; LOCK stock IN EXCLUSIVE MODE" ],
		rivals => [$set_stock] },
	'savepoints' => {
		own => [ [ 'SAVEPOINT s', $set_stock, 'ROLLBACK TO s' ], [ $set_stock, 'SAVEPOINT s', 'INSERT INTO rate VALUES (1, 0)' ],
			[ 'SAVEPOINT s', $plain_event, 'RELEASE s' ] ],
		rivals => [$set_stock] },
	# A commit can wait, so other locks or a second booking of a transaction would cause deadlocks.
	'deferred constraints' => {
		own => [ map { "INSERT INTO booking SELECT $_, {n} WHERE NOT EXISTS (TABLE booking)" } '1, NULL', q{NULL, '[1,2]'} ],
		rivals => ['SELECT count(*) FROM booking'], alone => 1 },
	'exception handlers' => {
		own => [ [ $plain_event, 'SELECT public.log_current()' ],
			'DO $$ BEGIN INSERT INTO copy VALUES ({n}, 0); PERFORM 1 / (value % 2) FROM rate WHERE id = 1; EXCEPTION WHEN OTHERS THEN END $$' ],
		rivals => [ $plain_event, $change_rate ] },
	'login triggers' => {
		own => [ $store_tenant, [ q{SELECT set_config('app.tenant', '{n}', false)}, $store_tenant ], [ 'RESET app.tenant', $store_tenant ] ],
		rivals => [ 'SELECT lastval()', $store_tenant ], alone => 1, options => ' -c app.greeted=on' },
	'partitions' => {
		own => [ 'INSERT INTO shipment VALUES ({n}, 1), ({n}, 2)', 'INSERT INTO shipment SELECT {n}, value FROM rate' ],
		rivals => [ $change_rate, 'SELECT count(*) FROM shipment' ] },
	'settings' => {
		own => [ map { [ $_, $store_setting ] } q{SELECT set_config('app.rate', '{n}', true)},
			q{SELECT set_config('app.rate', value::text, true) IS NULL FROM rate WHERE id = 1},
			q{DO $$ BEGIN EXECUTE 'SET LOCAL app.rate = ' || (SELECT value FROM rate WHERE id = 1); END $$} ],
		rivals => [$change_rate] },
	'DDL' => {
		own => [ [ 'SELECT count(*) FROM copy', 'SELECT * FROM copy WHERE false' ], 'SELECT value FROM copy WHERE false' ],
		rivals => [ 'ALTER TABLE copy ADD c{n} int DEFAULT {n}', 'TRUNCATE copy' ] });

sub theme_names { my @names = sort keys %themes; return @names }
sub theme { my ($name) = @_; return $themes{$name} }

# Replaces each generated ID and time by its rank, and each UUID by the order of its first appearance.
sub normalize
{
	my ($text) = @_;
	my %patterns = (id => qr/\b[12]\d{6}\b/, time => qr/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:[.]\d+)?/);
	my (%tokens, $count);
	$text =~ s/([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})/$tokens{$1} ||= 'uuid#' . ++$count/ge;
	for my $kind (qw(time id))
	{
		my %rank = map { $_ => 0 } $text =~ /($patterns{$kind})/g;
		@rank{ sort keys %rank } = 1 .. keys %rank;
		$text =~ s/($patterns{$kind})/$kind#$rank{$1}/g;
	}
	return $text;
}

1;
