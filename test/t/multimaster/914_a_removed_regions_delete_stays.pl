# The last delete of a lost region has reached only one of the others.  A purge must leave it for the resynchronization.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us asia)], conf => "quantadb.compare_rate = 0\n");
my $keys = "SELECT string_agg(k::text, ' ' ORDER BY k) FROM t";
$p->sql_all("CREATE TABLE t (k int PRIMARY KEY); SELECT quantadb_share('t', 'latest')");
$p->sql('asia', 'INSERT INTO t VALUES (1), (2), (3)');
$p->converge;

$p->stop_changes('asia', 'us');
$p->sql('asia', 'DELETE FROM t WHERE k = 1');
$p->sql_becomes('eu', $keys, '2 3', 'one region has the delete');
$p->cluster('asia')->stop(1);
$p->sql($_, "SELECT quantadb_remove_peer('asia')") for qw(eu us);
$p->sql('eu', 'DELETE FROM t WHERE k = 2');
is($p->sql('eu', 'SELECT quantadb_purge_deleted()'), '1', 'only the delete of a remaining region is purged');
$p->converge;
$p->sql('eu', "SELECT quantadb_resync_peer('us')", timeout => 300);
$p->converge;
is($p->sql($_, $keys), '3', "the row stays deleted in $_") for qw(eu us);

# The resynchronization has brought the other key back.
$p->sql('eu', "SELECT quantadb_remove_peer('us')");
is($p->sql('eu', 'SELECT quantadb_purge_deleted()'), '2', 'a region without peers purges both');
done_testing();
