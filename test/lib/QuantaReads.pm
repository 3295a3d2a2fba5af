# QuantaReads.pm
#	The ways in which a query can arrive, for the tests that compare reads on a replica with the primary.
package QuantaReads;

use strict;
use warnings;
use Exporter qw(import);
use QuantaSession qw(query parse execute sync);

our @EXPORT_OK = qw(draw_way);

# The database must have these.
our $routines = <<'SQL';
CREATE FUNCTION evaluate(q text, OUT r text) LANGUAGE plpgsql AS 'BEGIN EXECUTE q INTO r; END';
CREATE PROCEDURE run(q text, OUT r text) LANGUAGE plpgsql
	AS 'DECLARE s text; BEGIN EXECUTE q INTO s; COMMIT; EXECUTE q INTO r; ROLLBACK; r := r || s; END';
SQL

# Returns a name, the requests before the changes, and the read.  Those requests hold no lock at their end.
sub draw_way
{
	my ($random, $q, $isolation) = @_;
	my $begin = "BEGIN ISOLATION LEVEL $isolation";
	my ($prepare, $bind) = (parse('p', $q) . execute('p') . sync, execute('p') . sync);
	return @{ $random->pick(
		[ 'Query', [ query($q) ], query($q) ],
		[ 'Parse and Bind', [], $prepare ],
		[ 'cached plan', [$prepare], $bind ],
		[ 'cached plan after BEGIN', [ $prepare, query($begin) ], $bind ],
		[ 'BEGIN with the query', [], parse('', $begin) . execute('') . $prepare ],
		[ 'savepoint', [ query("$begin; SAVEPOINT s") ], query("$q; $q") ],
		[ 'EXECUTE', [ query("PREPARE p AS $q; EXECUTE p") ], query('EXECUTE p') ],
		[ 'cursor', [ query($begin) ], query("DECLARE c CURSOR FOR $q; FETCH c") ],
		[ 'COPY', [], query("COPY (SELECT FROM generate_series(1, get_byte(sha256(($q)::text::bytea), 0) % 32)) TO STDOUT") ],
		[ 'function', [], query("SELECT evaluate(\$\$$q\$\$)") ],
		[ 'DO', [], query("DO \$\$ BEGIN RAISE NOTICE '%', ($q); COMMIT; RAISE NOTICE '%', ($q); END \$\$") ],
		[ 'CALL', [], query("CALL run(\$\$$q\$\$, NULL)") ]) };
}

1;
