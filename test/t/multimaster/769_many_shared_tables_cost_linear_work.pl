# The peer worker examines all sequences every few seconds, and all definitions at each comparison.  Its work for one
# table must not depend on the number of tables, even with the statistics from before a migration.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "autovacuum = off\nquantadb.compare_rate = 0\n");
$p->sql_all("CREATE SCHEMA app; SELECT quantadb_share_schema('app', home => 'eu', ddl => true)");

# The first run fills the caches.
$p->sql('eu', <<'SQL');
CREATE FUNCTION public.count_work(query text, counter text) RETURNS numeric
LANGUAGE plpgsql SET track_functions = 'all' AS $$
DECLARE
	before numeric;
	after numeric;
BEGIN
	EXECUTE query;
	EXECUTE counter INTO before;
	EXECUTE query;
	EXECUTE counter INTO after;
	RETURN after - before;
END
$$;
SQL

# The other catalogs have so few pages here that the planner rightly prefers to scan them.
my $rows = "SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class
	WHERE relname ~ '^(pg_(depend|constraint)|tables)'";
my $calls = 'SELECT sum(calls) FROM pg_stat_xact_user_functions';
my %cases = (
	'rows for the view' => [ 'SELECT count(*) FROM quantadb_sequences', $rows ],
	'rows for the sequences of tables' =>
	  [ 'SELECT count(*) FROM quantadb_mm.tables, quantadb_mm.sequences_of(relation)', $rows ],
	'calls for the definitions' => [ 'SELECT quantadb_mm.definitions(NULL)', $calls ],
	'calls for a renewal' => [ 'SELECT quantadb_mm.renew_ranges()', $calls ]);

sub work_per_table
{
	my ($from, $to) = @_;

	$p->migrate('eu', 'app', join ';', map { "CREATE TABLE app.t$_ (id bigserial PRIMARY KEY)" } $from .. $to);
	$p->converge;
	is($p->sql('eu', 'SELECT count(*) FROM quantadb_sequences'), $to, "$to sequences have a range");
	return { map { $_ => $p->sql('eu', "SELECT count_work(\$\$$cases{$_}[0]\$\$, \$\$$cases{$_}[1]\$\$)") / $to }
		  keys %cases };
}

my $few = work_per_table(1, 10);
my $many = work_per_table(11, 50);
for my $case (sort keys %cases)
{
	note "$case: $few->{$case} and $many->{$case} per table";
	ok($few->{$case} > 0 && $many->{$case} < 1.2 * $few->{$case}, "$case grow no faster than the tables");
}
cmp_ok($many->{'calls for a renewal'}, '<', 5, 'no next range is searched while no sequence is low');
done_testing();
