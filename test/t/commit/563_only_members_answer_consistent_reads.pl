# A standby that has not joined yet is stale, and refuses the reads that must not be.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2, conf => "quantadb.read_consistency = strict\n");
$c->create_first(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
is($c->sql(1, 'TABLE t'), 1, 'a single server answers strict reads');
$c->init(1);
$c->copy_node(2, 1);
$c->sql(1, 'UPDATE t SET x = 2');
my $session = "SET quantadb.read_consistency = session; SET quantadb.min_lsn = '" . $c->sql(1, 'SELECT pg_current_wal_lsn()') . "';";

for my $read ('TABLE t', 'COPY t TO STDOUT', 'BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t')
{
	like(($c->sql_try(2, $read))[2], qr/55000: cannot perform a strict read: this standby is not a member/, "refused: $read");
}
like(($c->sql_try(2, "$session TABLE t"))[2], qr/55000: cannot perform a session read/, 'and so is a read that needs a position');
my $eventual = 'SET quantadb.read_consistency = eventual;';
like(($c->sql_try(2, "$eventual SET quantadb.max_read_lag = '$_'; TABLE t"))[2], qr/55000: cannot limit the lag of a read/,
	"and one that may be $_ behind") for '1h', '1GB';
is($c->sql(2, "$eventual SET quantadb.max_read_lag = 'False'; TABLE t"), 1, 'an eventual read gets the old row');

my (undef, undef, $error) = $c->ask_join(2, 1, keep => 1);
unlike($error, qr/55000/, 'the standby can join');
$c->sql_becomes(2, 'TABLE t', 2, 'and then answers strict reads');

done_testing();
