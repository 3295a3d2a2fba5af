# A link leads to the primary of another cluster from every member, through failovers of both clusters,
# for ordinary sessions, postgres_fdw and a subscription.  Replication through a link waits for the quorum.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaLinks qw(new_linked_cluster add_link link_conninfo link_session link_sql sql_address);
use QuantaSession qw(query);
use Test::More;

my $conf = "quantadb.router_replay_window = 1min\nwal_level = logical\nwal_retrieve_retry_interval = 200ms\nquantadb.router_timeout = 2min";
my $app = new_linked_cluster(n => 3, conf => $conf);
my $store = new_linked_cluster(n => 3, conf => $conf);
my $port = add_link($app, 'store', $store);

$store->sql(1, 'CREATE TABLE t (x int PRIMARY KEY); CREATE TABLE u (x int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t');
is((link_sql($app, $_, $port, 'SELECT inet_server_port()'))[1], $store->node(1)->{sql}, "the link of n$_ leads to the primary") for $app->all;
$app->sql_becomes(1, 'SELECT name, port, cluster_name, primary_node, can_lose, why_not FROM quantadb_links', "store|$port|test|n1|1|",
	'the view describes the other cluster');
$app->sql_becomes(2, 'SELECT members FROM quantadb_links', join(', ', map { sql_address($store, $_) } $store->all),
	'the addresses of all members are stored');
$app->becomes(sub { (link_sql($app, 1, $port, 'SELECT pg_is_in_recovery()', q{options='-c quantadb.route=replica'}))[1] }, 't',
	'a session can ask for a replica');
is(join('|', @{ $app->status(1)->{links}[0] }{qw(name port primary can_lose)}), "store|$port|n1|1", '/status has the link');
like(($app->http(1, '/metrics'))[1], qr/^quantadb_link_up\{link="store"\} 1$/m, '/metrics has the link');

$app->sql(1, <<"SQL");
CREATE EXTENSION postgres_fdw;
CREATE SERVER store FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host 'localhost', port '$port', dbname 'postgres');
CREATE USER MAPPING FOR postgres SERVER store;
CREATE FOREIGN TABLE far (x int) SERVER store OPTIONS (table_name 't');
CREATE TABLE t (x int PRIMARY KEY);
CREATE SUBSCRIPTION s CONNECTION 'host=localhost port=$port dbname=postgres user=postgres' PUBLICATION p;
SQL
$app->await_routers;
my $client = QuantaSession->new($app, 1);
my $rows = 0;

sub write_and_receive
{
	my ($when) = @_;
	$rows++;
	is($client->ask("INSERT INTO far VALUES ($rows)"), 'C:INSERT 0 1 Z:I', "a foreign table accepts a row $when");
	$app->sql_becomes($app->await_primary, 'SELECT count(*) FROM t', $rows, "the subscription receives it $when");
	return;
}
write_and_receive('at first');

{
	my $wal = "$store->{dir}/received";
	my $conninfo = link_conninfo($app, 1, $port);
	my $has_wal = sub { scalar grep { QuantaCluster::slurp($_) =~ /beyond the quorum/ } glob("$wal/*") };
	my $waits = sub {
		$store->sql(1, "SELECT wait_event_type FROM pg_stat_activity WHERE application_name = '$_[0]'") eq 'Extension';
	};
	mkdir $wal or die "could not create $wal: $!";
	my $receiver = IPC::Run::start([ "$ENV{PG_BINDIR}/pg_receivewal", '-d', $conninfo, '-D', $wal, '-n' ]);
	$store->sql_becomes(1, q{SELECT state FROM pg_stat_replication WHERE application_name = 'pg_receivewal'},
		'streaming', 'physical replication works through the link');

	$store->signal_receivers('STOP', 1);

	# A page header can split the text of one row, but not of both.
	$store->sql(1, q{SET synchronous_commit = local;
		CREATE TABLE marker AS SELECT 'beyond the quorum' AS x FROM generate_series(1, 2)});
	$store->wait_for(sub { $has_wal->() || $waits->('pg_receivewal') }, 60, 'the walsender sends or waits');
	ok(!$has_wal->(), 'WAL that no quorum has is held back');
	my $create = IPC::Run::start(
		[ "$ENV{PG_BINDIR}/pg_receivewal", '-d', "$conninfo application_name=creator", '-S', 'far', '--create-slot' ]);
	my $has_ended = sub { $create->pump_nb if $create->pumpable; !$create->pumpable };
	$store->wait_for(sub { $has_ended->() || $waits->('creator') }, 60, 'a slot command ends or waits');
	ok(!$has_ended->(), 'a slot command waits for the quorum');

	$store->signal_receivers('CONT', 1);
	ok($create->finish, 'the command completes when the quorum is back');
	$store->becomes($has_wal, 1, 'and the WAL arrives');
	$receiver->kill_kill;
	$store->sql(1, q{SELECT pg_drop_replication_slot('far')});
}

my $session = link_session($app, 2, $port);

# The subscription reconnects at once, and can overtake a replay that has not been announced.
# So the transaction uses the same router, whose announcement comes first.
my $writer = link_session($app, 1, $port);
$_->sql(q{SET work_mem = '7MB'; PREPARE add (int) AS INSERT INTO u VALUES ($1)}) for $session, $writer;
$writer->sql('BEGIN');
$writer->sql('EXECUTE add(1)');
$store->promote(2);
is($writer->ask('COMMIT'), 'C:COMMIT Z:I', 'an open transaction survives a switchover');
is($session->sql(q{SELECT current_setting('work_mem'), inet_server_port(), count(*) FROM u}), '7MB|' . $store->node(2)->{sql} . '|1',
	'the session is on the new primary, with its settings');
write_and_receive('after a switchover');

# The member whose address was given is among those that fail.
for my $round (1 .. 2)
{
	$store->wait_complete;
	my $victim = $store->primary;
	$store->kill_all($victim);
	is($session->ask("EXECUTE add(1 + $round)"), 'C:INSERT 0 1 Z:I', "a statement waits for the successor of n$victim");
	write_and_receive("after n$victim was killed");
	$store->start($victim);
}

$store->wait_complete;
my $silent = $store->primary;
$store->freeze($silent);
is($session->ask('EXECUTE add(4)'), 'C:INSERT 0 1 Z:I', 'a statement that was sent to a silent primary is sent again');
$store->thaw($silent);
write_and_receive('after a silent primary was replaced');
is($session->sql('SELECT count(*) FROM u'), 4, 'each statement took effect once');

$store->wait_complete;
$session->put(query('SELECT pg_sleep(600)'));
$store->sql_becomes($store->await_primary, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}, 1, 'a statement runs');
$session->cancel;
is($session->answer, 'T E:57014 Z:I', 'and is canceled through the link');

# The calling cluster fails over, and restarts while the other one lacks the member that was named.
$store->promote(2) if $store->primary == 1;
$store->stop(1);
$app->kill_all(1);
my $successor = $app->await_primary;
$client = QuantaSession->new($app, $successor);
write_and_receive('after a failover of the calling cluster');
$app->start(1);
$app->sql_becomes(1, 'SELECT can_lose, why_not FROM quantadb_links', '0|', 'a restarted member finds the other cluster by the stored addresses');

my ($router) = grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ / link \d/ } $app->routers(1);
kill 'KILL', $router;
$app->becomes(sub { (link_sql($app, 1, $port, 'SELECT count(*) FROM u'))[1] }, 4, 'the router of a link is restarted');

$app->sql($successor, q{SELECT quantadb_drop_link('store')});
is($session->answer, 'FATAL:57P01 closed', 'dropping the link ends its sessions');
$app->becomes(sub { (link_sql($app, 1, $port, 'SELECT 1'))[2] }, qr/Connection refused/, 'and closes its port');

done_testing();
