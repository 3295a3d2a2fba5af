# The cluster subscribes to an external server.  A publisher discards what its subscriber has flushed, so the
# cluster reports only what a quorum has.  Rows that only a failed primary had applied are sent again.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $outside = 4;
my $c = QuantaCluster->new(n => 4, conf => "wal_level = logical\nwal_retrieve_retry_interval = 100ms\n");
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;
$c->create_first($outside);
$c->sql($_, 'CREATE TABLE t (x bigint PRIMARY KEY)') for 1, $outside;
$c->sql($outside, 'CREATE PUBLICATION p FOR TABLE t; INSERT INTO t VALUES (1)');
$c->sql(1, "CREATE SUBSCRIPTION s CONNECTION '" . $c->conninfo($outside, 2) . "' PUBLICATION p");
$c->sql_becomes(1, 'SELECT count(*) FROM t', '1', 'the first row is copied');
# The end of the table synchronization needs a quorum, and the apply worker waits for it.
$c->wait_for(sub { $c->sql(1, "SELECT srsubstate IN ('s', 'r') FROM pg_subscription_rel") eq 't' }, 30, 'the table is synchronized');
$c->sql($outside, 'INSERT INTO t VALUES (2)');
my $behind = q{SELECT pg_current_wal_lsn() > confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 's'};
$c->sql_becomes($outside, $behind, 'f', 'the publisher is told soon what a quorum has');

$c->signal_receivers('STOP', 1);
my $end = $c->sql($outside, 'INSERT INTO t SELECT generate_series(3, 100); SELECT pg_current_wal_lsn()');
$c->wait_for(sub { $c->sql(1, 'SELECT count(*) FROM t') eq '100' }, 30, 'the primary has applied them');
$c->sql($outside, 'SELECT pg_sleep(1.5)');
is($c->sql($outside, "SELECT confirmed_flush_lsn < '$end' FROM pg_replication_slots WHERE slot_name = 's'"), 't',
	'rows that one disk has are not reported');
$c->kill_all(1);
$c->signal_receivers('TERM', 1);
$c->signal_receivers('CONT', 1);
$c->wait_for(sub { my $p = $c->primary; $p && $p != 1 && $c->write_ok($p) }, 60, 'another primary');
my $p = $c->primary;
$c->sql($outside, 'INSERT INTO t VALUES (101)');
$c->sql_becomes($p, 'SELECT count(*), sum(x) FROM t', '101|5151', 'the new primary gets them all');
$c->sql_becomes($outside, $behind, 'f', 'and says so');
done_testing();
