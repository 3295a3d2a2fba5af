# A node reports a database that clients could not use on it, but still becomes the primary if no other node
# can.  A node that has lost its stored promise refuses to start.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1, conf => 'quantadb.heartbeat_interval = 10s');
$c->create_first(1);
$c->init(1);
my $why_not = "SELECT why_not FROM quantadb_nodes WHERE name = 'n1'";

# Simulate a machine that lacks a locale by changing the catalog.
$c->sql(1, 'CREATE DATABASE shop');
$c->sql(1, "UPDATE pg_database SET datcollate = 'xx_XX.UTF-8' WHERE datname = 'shop'");
$c->wait_for(sub { $c->sql(1, $why_not) =~ /database "shop" needs the locale "xx_XX.UTF-8"/ }, 30, 'a locale is missing');
$c->sql(1, "UPDATE pg_database SET datcollate = 'en_US.UTF-8', datcollversion = '1.0' WHERE datname = 'shop'")
  if $c->sql(1, "SELECT count(*) FROM pg_collation WHERE collname = 'en_US.utf8'") ne '0';
$c->kill_all(1);
$c->start(1);
$c->wait_for(sub { $c->state(1) eq 'primary' && $c->write_ok(1) }, 60, 'primary, since there is no better one');
$c->wait_for(sub { $c->sql(1, $why_not) =~ /database "shop"/ }, 30, 'and it says so again');
$c->sql(1, 'DROP DATABASE shop');
$c->wait_for(sub { $c->sql(1, $why_not) eq '' }, 30, 'gone with the database');
pass('a database that cannot be used is seen, and closes nothing else');

$c->stop(1);
my $promise = $c->node(1)->{data} . '/quantadb/promise';
ok(-e $promise, 'a member has a promise');
rename $promise, "$promise.gone" or die $!;
unlink $c->node(1)->{data} . '/quantadb/pgsql_tmp_raft/promise.copy' or die $!;
ok(!$c->pg_ctl(1, '-w', '-t', '60', '-l', $c->node(1)->{log}, 'start'), 'without it and its copy a member does not start');
like(QuantaCluster::slurp($c->node(1)->{log}), qr/FATAL:.*promise" is missing.*HINT:.*cannot vote safely/s, 'and the log says why');

done_testing();
