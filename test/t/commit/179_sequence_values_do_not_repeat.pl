# A value that nextval() has returned to a committed transaction is not returned again after a failover.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");

sub in_database
{
	my ($i, $database, $sql) = @_;
	my ($code, $out, $err) = QuantaCluster::psql($c->conninfo($i) . " dbname=$database", $sql);
	die "$sql: $err" if $code != 0;
	return $out;
}

# ---- sequences that were copied with values left over from an earlier WAL record ----
$c->sql(1, 'CREATE DATABASE model');
in_database(1, 'model', q{CREATE SEQUENCE s; CREATE UNLOGGED SEQUENCE u; SELECT nextval('s'), nextval('u')});
$c->sql(1, 'CREATE DATABASE tenant TEMPLATE model');
$c->sql(1, q{CREATE UNLOGGED SEQUENCE alone; CREATE UNLOGGED TABLE owner (id serial); SELECT nextval('alone'), nextval('owner_id_seq')});
$c->sql(1, 'ALTER SEQUENCE alone SET LOGGED; ALTER TABLE owner SET LOGGED');
my @copied = ([qw(tenant s)], [qw(postgres alone)], [qw(postgres owner_id_seq)]);
is(in_database(1, $_->[0], "SELECT max(nextval('$_->[1]')) FROM generate_series(1, 3)"), 4, "$_->[1] goes on without a gap") for @copied;

# ---- the WAL record belongs to a transaction that is still open ----
$c->sql(1, 'CREATE SEQUENCE shared');
my ($open, $taker) = map { local $c->node(1)->{router} = $c->node(1)->{sql}; QuantaSession->new($c, 1) } 1, 2;
$c->signal_receivers('STOP', 1);
$open->sql(q{BEGIN; SELECT nextval('shared')});
$taker->put(query(q{SELECT nextval('shared')}));
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'SELECT nextval%'}, 1,
	'a commit that wrote nothing waits for that record');
$c->signal_receivers('CONT', 1);
is($taker->answer, 'T D:2 C:SELECT 1 Z:I', 'until a majority has it');

$c->kill_all(1);
my $p = $c->await_primary;
cmp_ok(in_database($p, 'postgres', q{SELECT nextval('shared')}), '>', 2, 'the value does not come again');
cmp_ok(in_database($p, $_->[0], "SELECT nextval('$_->[1]')"), '>', 4, "nor do those of $_->[1]") for @copied;
done_testing();
