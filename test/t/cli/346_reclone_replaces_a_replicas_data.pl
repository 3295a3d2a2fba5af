# quantadb reclone repairs a damaged replica under load, and is refused if that would stop writes.
# After a failure or an election, the node continues with its old data.
use strict;
use warnings;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
$c->sql(1, 'CREATE TABLE w (x bigint PRIMARY KEY); CREATE TABLE t AS SELECT generate_series(1, 100000) x');
$c->sql(1, 'VACUUM FREEZE t');
my $file = $c->node(3)->{data} . '/' . $c->sql(1, q{SELECT pg_relation_filepath('t')});

sub runs
{
	my ($i, $node, $status, $output, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return like(join(' ', quantadb($c, $i, 'reclone', $node)), qr/^$status .*$output/s, $name);
}

runs(1, 'n1', 2, qr/cannot replace the data of the primary/, 'the primary is refused');
runs(2, 'n3', 2, qr/from a session on node "n2"/, "and so is another node's name");

$c->sql(1, 'CHECKPOINT');
$c->wait_replayed(3, 1);
$c->sql(3, 'CHECKPOINT');
$c->stop(3);
$c->wait_for(sub { $c->sql(2, q{SELECT NOT connected FROM quantadb_nodes WHERE name = 'n3'}) eq 't' }, 60, 'n2 misses n3');
runs(2, 'n2', 2, qr/commits need it for their majority/, 'and a voter that commits need');

# Only the checksum is damaged, which a comparison of pages would not notice.  A query would repair the page.
open(my $pages, '+<', $file) or die "$file: $!";
sysseek($pages, 8192 + 8, 0) and sysread($pages, my $checksum, 2) or die "read: $!";
sysseek($pages, 8192 + 8, 0) and syswrite($pages, $checksum ^ "\x55\x55") or die "write: $!";
close($pages) or die "close: $!";
$c->start(3);
$c->wait_complete;

$c->start_writers(2, 'w');
runs(3, 'n3', 0, qr/Cloning n3.*has new data and is streaming/s, 'the tool waits for the clone');
is($c->sql(3, 'SELECT count(*) FROM t'), 100_000, 'which has repaired the page');
$c->wait_complete;
$c->stop_writers;
$c->wait_replayed(3, 1);
is(scalar($c->missing_numbers(3, 'w')), 0, 'the node has every acknowledged row');

# A sparse file of 4 TB on the sources does not fit.
my @holds = map { $c->node($_)->{data} . '/base/1/99999' } 1, 2;
for my $path (@holds)
{
	QuantaCluster::append_file($path, '');
	chmod 0644, $path;
	truncate($path, 4 << 40) or die "truncate: $!";
}
runs(3, 'n3', 2, qr/could not be cloned: not enough disk space/, 'a failure is reported');
unlink @holds;
$c->sql(1, 'INSERT INTO w VALUES (0)');
$c->sql_becomes(3, 'SELECT count(*) FROM w WHERE x = 0', 1, 'and the node streams with its old data');
$c->wait_complete;

# A low rate keeps the clone from finishing.
my $failures = q{SELECT string_agg(reason, '; ') FROM quantadb_journal WHERE event = 'clone_failed'};
$c->limit_clones(1, 3);
$c->sql(3, q{SELECT quantadb_reclone('n3')});
$c->sql_becomes(3, 'SELECT state FROM quantadb_status()', 'standby', 'a node that is being cloned does not stream');
is(($c->sql_try(3, q{SELECT quantadb_reclone('n3')}))[0], 0, 'the request can be repeated');
$c->sql_becomes(1, q{SELECT state FROM quantadb_nodes WHERE name = 'n3'}, 'standby', 'the primary knows that');
like(($c->sql_try(1, q{SELECT quantadb_remove('n2')}))[2], qr/55006.*remaining voters would not be streaming/s,
	'the other replica cannot be removed');
ok($c->write_ok(1), 'writes continue');
is($c->sql(1, 'SELECT operation, node FROM quantadb_operations'), 'reclone|n3', 'the cluster has a record of the reclone');
like(($c->sql_try(1, 'SELECT quantadb_restart()'))[2], qr/a reclone is in progress/, 'which a rolling restart names');
like(join(' ', quantadb($c, 3, qw(reclone n3 --timeout=0.1))), qr/^3 .*timed out waiting for the clone/s,
	'the tool gives up on a node that answers but makes no progress');
$c->promote(2);
$c->becomes(sub { $c->sql(3, $failures) }, qr/canceled by an election/, 'an election cancels the clone');
$c->wait_complete;
$c->sql(2, 'INSERT INTO t VALUES (0)');
$c->sql_becomes(3, 'SELECT count(*) FROM t', 100_001, 'and the node streams again');
$c->sql_becomes(2, 'SELECT count(*) FROM quantadb_operations', 0, 'which clears the record');

done_testing();
