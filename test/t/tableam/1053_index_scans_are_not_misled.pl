# An index scan is misled neither by pruning between two of its fetches, nor by a commit that a crash could undo.
use strict;
use warnings;
use DBD::Pg qw(:async);
use QuantaTable;
use Test::More;

my $t = QuantaTable->server;
my ($p, $updater, $checker) = map { $t->connect_to } 1 .. 3;

# The check of an exclusion constraint fetches the versions of a row one by one, and no pin keeps them in place.  If the
# last one is pruned meanwhile and another row takes its place, the check must not go on in the chain of that row.
#
# Keys from 10 to 19 have the same hash.  The checker notes each stored key that it compares, and stops at the second.
$p->do(<<'SQL');
CREATE TABLE compared (k int) USING heap;
CREATE FUNCTION tens(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN $1 / 10;
CREATE FUNCTION same(a int, b int) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
	IF b = 12 THEN
		INSERT INTO compared VALUES (a);
		PERFORM pg_advisory_xact_lock(1) WHERE (SELECT count(*) FROM compared) = 2;
	END IF;
	RETURN a = b;
END $$;
CREATE OPERATOR === (FUNCTION = same, LEFTARG = int, RIGHTARG = int, COMMUTATOR = ===);
CREATE OPERATOR CLASS by_tens FOR TYPE int USING hash AS OPERATOR 1 ===, FUNCTION 1 tens(int);
CREATE TABLE keyed (k int, n int, EXCLUDE USING hash (k by_tens WITH ===));
INSERT INTO keyed VALUES (11, 0), (21, 0);
SQL
$p->do('SELECT pg_advisory_lock(1)');
$updater->do('BEGIN');
my $place = QuantaTable::value($updater, 'UPDATE keyed SET n = 1 WHERE k = 11 RETURNING ctid');
$checker->do('INSERT INTO keyed VALUES (12, 0)', { pg_async => PG_ASYNC });
$t->{c}->wait_for(sub { QuantaTable::value($p, 'SELECT count(*) FROM pg_locks WHERE NOT granted') },
	60, 'the check has reached the new version');

$updater->do('ROLLBACK');
$p->do('VACUUM (INDEX_CLEANUP off, TRUNCATE off) keyed');
$updater->do('BEGIN');
is(QuantaTable::value($updater, 'UPDATE keyed SET n = 1 WHERE k = 21 RETURNING ctid'), $place, 'its place is reused');
$updater->do('UPDATE keyed SET n = 2 WHERE k = 21; COMMIT');
$p->do('SELECT pg_advisory_unlock(1)');
$checker->pg_result;
is_deeply($p->selectcol_arrayref('TABLE compared'), [ 11, 11 ], 'the check has seen both versions, and no other row');

# Most of these deletions have overflow entries.  A scan may mark their index entries dead only once they are durable.
$p->do('CREATE TABLE gone (id int PRIMARY KEY, filler char(92))');
$p->do('SET enable_seqscan = off; SET enable_bitmapscan = off');
$p->do(q{INSERT INTO gone SELECT generate_series(1, 100), ''});

sub marked_by_scan
{
	$p->do('SELECT filler FROM gone WHERE id > 0');
	return QuantaTable::value($p, q{SELECT count(*) FROM bt_page_items('gone_pkey', 1) WHERE dead});
}
$updater->do('SET synchronous_commit = off');
$t->{c}->signal_children('STOP', 1, 'walwriter');
$updater->do(q{DO 'BEGIN FOR i IN 1..30 LOOP
	BEGIN DELETE FROM gone WHERE id = i; EXCEPTION WHEN division_by_zero THEN RAISE; END; END LOOP; END'});
is(marked_by_scan(), 0, 'index entries stay while the commit is not flushed');
$t->{c}->signal_children('CONT', 1, 'walwriter');
$p->do('INSERT INTO compared VALUES (0)');
is(marked_by_scan(), 30, 'and are marked afterwards');

$_->disconnect for $p, $updater, $checker;
done_testing();
