# When the primary of the calling cluster hangs, its successor gets the rows and the replication slot that it held.
# A link whose router hangs is reported.
use strict;
use warnings;
use QuantaCluster;
use QuantaLinks qw(new_linked_cluster add_link link_conninfo link_session link_sql);
use Test::More;

my $app = new_linked_cluster(n => 3, conf => "max_worker_processes = 16\nwal_retrieve_retry_interval = 200ms");
my $store = new_linked_cluster(n => 1, conf => "wal_level = logical\nwal_sender_timeout = 0");
my $port = add_link($app, 'store', $store);

my ($router) = grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ / link \d/ } $app->routers(2);
QuantaCluster::halt($router || die 'the link has no router');
$app->sql_becomes(2, 'SELECT why_not FROM quantadb_links', qr/\(PID $router\) is not responding/,
	'a link whose router hangs is not usable');
$app->sql_becomes(1, q{SELECT node FROM quantadb_problems WHERE name = 'link_down'}, 'n2', 'which is a problem');
kill 'CONT', $router;
$app->sql_becomes(2, 'SELECT why_not IS NULL FROM quantadb_links', 't', 'until the router runs again');

$_->sql(1, 'CREATE TABLE t (i int PRIMARY KEY, v text)') for $app, $store;
$store->sql(1, q{INSERT INTO t VALUES (1, 'first'); CREATE PUBLICATION p FOR TABLE t});
$app->sql(1, "CREATE SUBSCRIPTION s CONNECTION 'host=localhost port=$port user=postgres dbname=postgres' PUBLICATION p");

# The subscription's workers commit asynchronously, so a failover could undo the end of the copy.
$app->sql_becomes($_, 'SELECT srsubstate FROM pg_subscription_rel', 'r', "n$_ knows that the table is copied") for $app->all;

my $other_port = add_link($app, 'other', $store);
my $of_other_token = link_session($app, 1, $other_port);
my $other_exists = 'SELECT count(*) FROM pg_stat_activity WHERE pid = '
  . $of_other_token->sql('SELECT pg_backend_pid()');
my ($writer, $idle, $of_replica) = map { link_session($app, $_, $port) } 1, 1, 3;
my %pid = map { $_->[0] => $_->[1]->sql('SELECT pg_backend_pid()') } [ idle => $idle ], [ of_replica => $of_replica ];
$writer->sql(q{BEGIN; UPDATE t SET v = 'lost'});

$app->freeze(1);
my $successor;
$app->wait_for(sub { ($successor) = grep { $app->state($_) eq 'primary' } 2, 3 }, 120, 'another node is the primary');
is((link_sql($app, $successor, $port, q{UPDATE t SET v = 'second' RETURNING v}))[1], 'second', 'the new primary can update the locked row');
$app->sql_becomes($successor, 'SELECT v FROM t', 'second', 'and its subscription continues');
$store->sql_becomes(1, "SELECT count(*) FROM pg_stat_activity WHERE pid = $pid{idle}", 0, 'an idle backend of the former primary has ended');
is($store->sql(1, "SELECT count(*) FROM pg_stat_activity WHERE pid = $pid{of_replica}"), 1, 'that of a replica has not');
is($store->sql(1, $other_exists), 1, 'nor one that came with another token');
link_session($app, $successor, $other_port);
$store->sql_becomes(1, $other_exists, 0, 'until the new primary logs in with that token');

# Only the server hangs, so the router of the link can tell its clients.
is($writer->answer, 'FATAL:57P01 closed', 'the session with an open transaction has ended');
is($idle->sql('SELECT v FROM t'), 'second', 'the idle one continues with another backend');

$app->thaw(1);
done_testing();
