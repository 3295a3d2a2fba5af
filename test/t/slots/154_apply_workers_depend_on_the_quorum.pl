# The apply worker of an extension such as pglogical reports no commit before a quorum has it.  An isolated
# primary leaves the publisher's slot to its successor, and does not pretend to create or drop slots.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $publisher = 4;
my $c = QuantaCluster->new(n => 4, conf => "wal_level = logical\nwal_retrieve_retry_interval = 100ms\n");
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;

sub count_in_log
{
	my ($i, $pattern) = @_;
	return scalar(() = QuantaCluster::slurp($c->node($i)->{log}) =~ /$pattern/g);
}

# ---- the apply worker of an extension ----

chomp(my $include = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--includedir-server'));
my $library = $c->preload_library('apply_worker', "-I$include");
$c->sql(1, qq{CREATE FUNCTION start_apply_worker(text, text) RETURNS bool LANGUAGE c AS '$library';
	CREATE TABLE applied (x int); SELECT pg_replication_origin_create('provider')});

sub apply
{
	my ($statements) = @_;
	$c->sql(1, "SELECT start_apply_worker('$library', \$\$$statements\$\$)") eq 't' or die 'no background worker is free';
	return;
}

$c->signal_receivers('STOP', 1);
apply('INSERT INTO applied VALUES (1)');
$c->becomes(sub { count_in_log(1, qr/reported to the provider.*\(1\)/) }, 1, 'a worker without a replication origin commits asynchronously');
apply("SELECT pg_replication_origin_session_setup('provider'); INSERT INTO applied VALUES (2)");
$c->sql_becomes(1, "SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'test apply'", 'SyncRep', 'one with an origin waits for the quorum');
is(count_in_log(1, qr/reported to the provider.*\(2\)/), 0, 'and has not reported its commit');
$c->signal_receivers('CONT', 1);
$c->becomes(sub { count_in_log(1, qr/reported to the provider.*\(2\)/) }, 1, 'it reports the commit when a quorum has it');

$c->signal_receivers('STOP', 1);
apply("SELECT pg_replication_origin_session_setup('provider'); INSERT INTO applied VALUES (3)");
$c->sql_becomes(1, "SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'test apply'", 'SyncRep', 'the next worker waits');
$c->kill_postmaster(1);
is(count_in_log(1, qr/reported to the provider.*\(3\)/), 0, 'it reports nothing if the death of the postmaster ends the wait');
$c->signal_receivers('CONT', 1);
my $p = $c->await_primary;
my ($other) = grep { $_ != $p } 2, 3;
$c->sql_becomes($p, 'SELECT count(*) FROM applied WHERE x = 2', '1', 'the next primary has the reported row');

# ---- an isolated primary ----

$c->create_first($publisher);
$c->sql($_, 'CREATE TABLE t (x int PRIMARY KEY)') for $p, $publisher;
$c->sql($publisher, 'CREATE PUBLICATION p FOR TABLE t');
$c->sql($p, "CREATE SUBSCRIPTION s CONNECTION '" . $c->conninfo($publisher) . "' PUBLICATION p WITH (copy_data = false)");
$c->sql($publisher, 'INSERT INTO t VALUES (1)');
$c->sql_becomes($p, 'SELECT count(*) FROM t', '1', 'the cluster subscribes');
$c->sql($p, "SELECT pg_create_physical_replication_slot('old')");

$c->kill_all($other);
my $refused = qr/ERROR: +cannot apply changes/;
$c->wait_for(sub { count_in_log($p, $refused) >= 1 }, 30, 'the apply worker stops');
my $streams = qr/starting logical decoding for slot "s"/;
is(count_in_log($publisher, $streams), 1, 'the publisher has logged one use of its slot');
$c->wait_for(sub { count_in_log($p, $refused) >= 3 }, 30, 'two more apply workers stop');
is(count_in_log($publisher, $streams), 1, 'restarted apply workers do not acquire the slot');

my $slots = "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name !~ '^quantadb_'";
for my $call ("pg_create_physical_replication_slot('new')", "pg_drop_replication_slot('old')")
{
	like(($c->sql_try($p, "SELECT $call", timeout => 20))[2], qr/25006: cannot create or drop a replication slot/, "$call is refused");
}
is($c->sql($p, $slots), 'old', 'and nothing has changed');
like((QuantaCluster::psql($c->conninfo($p) . ' replication=true', 'CREATE_REPLICATION_SLOT new PHYSICAL', timeout => 20))[2],
	qr/40003.*already taken effect on this node/s, 'a replication command fails, and says that it has taken effect');
is($c->sql($p, $slots), 'new old', 'which is true');

$c->start($other);
$c->sql($publisher, 'INSERT INTO t VALUES (2)');
$c->becomes(sub { $c->sql($c->await_primary, 'SELECT count(*) FROM t') }, '2', 'the subscription resumes with a majority');
done_testing();
