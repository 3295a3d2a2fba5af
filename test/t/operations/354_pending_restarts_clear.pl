# After a rolling restart, no change is pending, whichever way it was made.  The cluster has two data
# nodes and a witness, so commits depend on the witness while a data node restarts.
use strict;
use warnings;
use QuantaCluster;
use QuantaRestart qw(roll settle);
use Test::More;

my $c = QuantaCluster->new(n => 3);
$c->create_first(1);
$c->init(1);
$c->join_copy(2, 1);
$c->join_witness(3, 1);
settle($c, 1, 2);

sub alter
{
	my ($name, $value) = @_;
	return $c->sql(1, "SELECT string_agg(status, ', ' ORDER BY node) FROM quantadb_alter_system('$name', $value)");
}
sub both { my ($query) = @_; return join(' ', map { $c->sql($_, $query) } 1, 2) }

# A library and its parameter arrive together.
alter('shared_preload_libraries', "'quantadb, pg_stat_statements'");
alter('pg_stat_statements.max', "'1234'");
alter('wal_level', "'logical'");
is(alter('max_connections', "'80'"), 'restart required, restart required', 'changes are pending');
is(roll($c, 1, 1, 2), 'completed||{}|', 'a restart completes with a witness');
is(both(q{SELECT current_setting('pg_stat_statements.max'), current_setting('wal_level'), current_setting('max_connections')}),
	'1234|logical|80 1234|logical|80', 'all changes are in effect');
is(alter('work_mem', "'5MB'"), 'applied, applied', 'and none is pending');

my $started = both('SELECT pg_postmaster_start_time()');
is(alter('max_files_per_process', "'900'"), 'restart required, restart required', 'another change is pending');
is(alter('max_files_per_process', 'NULL'), 'applied, applied', 'until it is taken back');
is(roll($c, 1, 1, 2), 'completed||{}|', 'a restart without pending changes completes');
is(both('SELECT pg_postmaster_start_time()'), $started, 'and restarts nothing');

# PostgreSQL's own flag stays set on n1, and n2 has never had it.
for my $case ([ 'SET max_pred_locks_per_transaction = 99', '1|2' ], [ 'RESET max_pred_locks_per_transaction', '0|0' ])
{
	$c->sql(1, $_) for "ALTER SYSTEM $case->[0]", 'SELECT pg_reload_conf()';
	$c->sql_becomes(2, 'SELECT (SELECT count(*) FROM quantadb_pending), count(*) FROM quantadb_differences',
		$case->[1], "pending members and differences after $case->[0]");
}

# The reset lowers the limit to the value in postgresql.conf.  A manual restart cannot apply that.
alter('max_connections', 'NULL');
my $standby = 3 - $c->await_primary;
$c->stop($standby);
$c->start($standby);
settle($c, 1, 2);
is(both('SHOW max_connections'), '80 80', 'a standby that is restarted by hand keeps the higher limit');
$c->sql_becomes(3 - $standby, q{SELECT string_agg(node || ' ' || reason, ', ' ORDER BY node) FROM quantadb_pending},
	'n1 max_connections, n2 max_connections', 'and still shows the change as pending');
is(roll($c, 1, 1, 2), 'completed||{}|', 'a rolling restart completes');
is(both('SHOW max_connections'), '50 50', 'and lowers it');
is(alter('work_mem', 'NULL'), 'applied, applied', 'after which nothing is pending');
$c->sql_becomes(1, 'SELECT count(*) FROM quantadb_pending', '0', 'according to the view');
is(both('SELECT count(*) FROM pg_settings WHERE pending_restart'), '0 0', 'also according to PostgreSQL');

done_testing();
