# A primary that was built without multimaster neither writes to shared tables nor skips the changes of a peer.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use QuantaPeers;
use QuantaReduced qw(restart_with lacks);
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)]);
$p->sql_all('CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE local (id int)');
$p->sql_all(q{SELECT quantadb_share('t', 'latest')});
my $c = $p->cluster('eu');
my $rows = q{SELECT string_agg(id::text, ' ' ORDER BY id) FROM t};
$p->sql('us', 'INSERT INTO t VALUES (1)');
$c->sql_becomes(1, $rows, '1', 'the table is shared');

sub restart_eu
{
	my ($build) = @_;
	restart_with($c, 1, $build);
	return $c->wait_for(sub { ($c->ask(1, 'INSERT INTO local VALUES (1)'))[0] == 0 }, 60, 'local tables are writable');
}

restart_eu('reduced');
$p->refused('eu', $_, lacks('multimaster'), $_) for 'INSERT INTO t VALUES (2)', 'DELETE FROM t', 'DROP TABLE t';
$p->refused('eu', 'TRUNCATE t', qr/ERROR/, 'TRUNCATE t');
my @create = ($c->conninfo(1) . ' dbname=template1', 'CREATE EXTENSION quantadb_multimaster CASCADE');
like((QuantaCluster::psql(@create))[2], lacks('multimaster'), 'no other database gets the extension');
$p->sql('us', 'INSERT INTO t VALUES (3)');
$c->becomes(sub { $c->log_of(1) }, qr/logical replication .*ERROR: +QuantaDB was built without/, 'applying fails');
is($c->sql(1, $rows), '1', 'the table can be read');

restart_eu('full');
$c->sql_becomes(1, $rows, '1 3', 'a full build applies the change');

done_testing();
