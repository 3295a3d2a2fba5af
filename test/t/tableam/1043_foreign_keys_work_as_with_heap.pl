# Foreign keys and their row locks behave as with heap after a rewrite, COPY FREEZE or the addition of a column.
use strict;
use warnings;
use QuantaTable;
use Test::More;

my $t = QuantaTable->server();
my ($p, $old) = map { $t->connect_to(1) } 1 .. 2;
$p->do(q{SET lock_timeout = '10ms'});

sub state_of
{
	my ($session, $sql) = @_;
	return eval { $session->do($sql); 'ok' } // $session->state;
}

# Rows keep their key through several versions, change it, or are deleted.  The index orders versions both ways.
my %rewrites = (
	'VACUUM FULL' => [ 'VACUUM FULL parent', 'VACUUM FULL parent' ],
	'a sort' => [ 'SET enable_indexscan = off; CLUSTER parent USING by_v; RESET enable_indexscan' ],
	'an index scan' => [ 'SET enable_sort = off; CLUSTER parent USING by_v; RESET enable_sort' ]);
for my $am ('heap', $QuantaTable::am)
{
	$p->do("CREATE SCHEMA $am; SET default_table_access_method = $am");
	$_->do("SET search_path = $am, public") for $p, $old;
	for my $rewrite (sort keys %rewrites)
	{
		my $name = "$am, $rewrite";
		$p->do('CREATE TABLE parent (id int PRIMARY KEY, v int, pad text); CREATE INDEX by_v ON parent (v);
			INSERT INTO parent SELECT generate_series(1, 600), 0; CREATE TABLE child (id int REFERENCES parent)');
		$old->do('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT');
		$p->do("UPDATE parent SET $_") for 'v = id % 3 - 1', q{pad = 'x' WHERE id % 2 = 0}, 'v = -v',
		  'id = -1 WHERE id = 599';
		$p->do('DELETE FROM parent WHERE id = 600');
		$p->do($_) for @{ $rewrites{$rewrite} };

		is(QuantaTable::value($old, 'SELECT count(*) FROM parent WHERE v = 0 AND pad IS NULL'), 600,
			"$name: the old snapshot has its rows");

		# Heap's rewrite forgets that a key was changed or deleted, and then accepts an orphan.
		my @orphans = $am eq 'heap' ? () : map { "INSERT INTO child VALUES ($_)" } 599, 600;
		for my $sql (@orphans, 'DELETE FROM parent WHERE id = 1')
		{
			is(state_of($old, "SAVEPOINT s; $sql"), '40001', "$name: $sql fails");
			$old->do('ROLLBACK TO s');
		}
		is(state_of($old, 'INSERT INTO child SELECT generate_series(1, 597)'), 'ok', "$name: unchanged keys are found");
		is(QuantaTable::value($p, 'SELECT sum(id) FROM (SELECT id FROM parent FOR UPDATE SKIP LOCKED) free'), 598 - 1,
			"$name: and their newest versions are locked");
		$old->do('COMMIT');
		is(QuantaTable::problems($p, 'parent'), '', "$name: the table is sound") if $am ne 'heap';
		$p->do('DROP TABLE child, parent');
	}

	$p->do('CREATE TABLE parent (id int PRIMARY KEY, v int); INSERT INTO parent VALUES (1, 0), (2, 0)');
	my $file = $t->{c}->node(1)->{data} . "/$am.copy";
	$p->do("COPY (SELECT 7, 0) TO '$file'");

	# A volatile default makes COPY insert the rows one by one.
	for my $default (0, 'random()')
	{
		my $state = state_of($p, "BEGIN;
			CREATE TABLE orphan (id int REFERENCES parent INITIALLY DEFERRED, n int, r float DEFAULT $default);
			COPY orphan (id, n) FROM '$file' (FREEZE); UPDATE orphan SET n = 1; SET CONSTRAINTS ALL IMMEDIATE");
		is($state, '23503', "$am: an update after COPY FREEZE skips no check (default $default)");
		$p->do('ROLLBACK');
	}

	$p->do('ALTER TABLE parent ADD code int, ADD kind int DEFAULT 5, ADD UNIQUE (id, code, kind)');
	$old->do('BEGIN; SELECT FROM parent FOR KEY SHARE');
	is(state_of($p, 'UPDATE parent SET v = 1 WHERE id = 1'), 'ok', "$am: an added key column counts as unchanged");
	is(state_of($p, "UPDATE parent SET $_ WHERE id = 2"), '55P03', "$am: $_ changes it")
	  for 'code = 0', 'kind = 6', 'kind = NULL';

	# The subtransaction makes the lock a multixact.
	$old->do('SAVEPOINT s; SELECT FROM parent FOR SHARE');
	if (QuantaTable::value($p, q{SELECT current_setting('log_lock_failures', true)}))
	{
		my $failures = sub { return scalar(() = $t->{c}->log_of(1) =~ /could not obtain ShareLock on transaction/g) };
		my $before = $failures->();
		$p->do('SET log_lock_failures = on; SELECT FROM parent FOR UPDATE SKIP LOCKED');
		state_of($p, 'SELECT FROM parent FOR UPDATE NOWAIT');
		is($failures->() - $before, 1, "$am: NOWAIT is logged as a failure, and SKIP LOCKED is not");
	}
	$old->do('ROLLBACK');
}

$_->disconnect for $p, $old;
done_testing();
