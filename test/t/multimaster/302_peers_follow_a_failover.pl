# When the machine of a primary disappears, its peers find the new primary, and the new primary takes
# over the slot on the peer, without waiting for PostgreSQL's replication timeouts.  A host that accepts
# connections and never answers does not hide the primary.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(members => { eu => 3 }, net => 1, round_trip => 0, conf => "wal_sender_timeout = 1h\nwal_receiver_timeout = 1h\n");
my $eu = $p->cluster('eu');
$p->sql_all("CREATE TABLE t (k int PRIMARY KEY); SELECT quantadb_share('t', 'latest')");
$p->sql('eu', 'INSERT INTO t VALUES (1)');
$p->sql('us', 'INSERT INTO t VALUES (2)');
$p->sql('us', "SELECT quantadb_wait_for_peers('2 min')", timeout => 180);
$eu->sql_becomes(2, 'SELECT name, state FROM quantadb_peers', 'us|standby', 'a replica lists the peer');
like(($eu->sql_try(2, 'SELECT quantadb_wait_for_peers()'))[2], qr/25006/, 'and does not wait for it');

# Region eu has the first three hosts.
$p->{net}->unplug(1);
my $primary;
$eu->wait_for(sub { ($primary) = grep { $eu->state($_) eq 'primary' && $eu->write_ok($_) } 2, 3 }, 60, 'eu fails over');
$eu->sql($primary, 'INSERT INTO t VALUES (3)');
$p->sql('us', 'INSERT INTO t VALUES (4)');
$p->sql('us', "SELECT quantadb_wait_for_peers('2 min')", timeout => 180);
is($p->sql('us', 'SELECT sum(k) FROM t'), '10', 'the peer receives from the new primary');
is($eu->sql($primary, 'SELECT sum(k) FROM t'), '10', 'the new primary receives from the peer');

$p->{net}->plug(1);
$eu->wait_complete;
$eu->freeze(1);
$p->sql('us', 'SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_subscription');
$eu->sql($primary, 'INSERT INTO t VALUES (5)');
$p->sql_becomes('us', 'SELECT sum(k) FROM t', '15', 'an apply worker gets past a frozen host');
$eu->thaw(1);
done_testing();
