# Without checksums, quantadb verify finds a flipped bit, also in a page that keeps changing.  It needs three data
# nodes to tell which is wrong.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use QuantaVerify qw(verify outcome findings write_out file_of read_at write_at);
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\nshared_buffers = 1MB\ncheckpoint_timeout = 1h\n");
$c->create_first(1, no_checksums => 1);
$c->init(1);
$c->sql(1, q{CREATE TABLE hot AS SELECT 1 k, 0 n, 'needle' t; INSERT INTO hot VALUES (2, 0);
	CREATE TABLE broken AS SELECT generate_series(1, 1000) x; CREATE TABLE failing AS SELECT 1 x});
is(outcome(verify($c, 1)), '1 incomplete', 'a single node has nothing to compare with');
$c->join_copy(2);
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
my $file = file_of($c, 2, 'hot');
write_at($file, index(read_at($file, 0, 8192), 'needle'), 'N');
is(outcome(verify($c, 1)), '2 undecided undecided', 'of two nodes that differ, neither is marked');
like(join(' ', quantadb($c, 2, qw(verify --repair))), qr/^2 .*Nothing was repaired.*Cannot tell/s, 'nor repaired');

$c->join_copy(3);
$c->wait_complete;
write_out($c, 1);

# The first change after a checkpoint replaces the whole page.  Then n2 evicts it, and reads it with the wrong bit.
$c->sql(1, 'CREATE EXTENSION pg_prewarm; UPDATE hot SET n = 1 WHERE k = 2');
$c->wait_replayed(2, 1);
$c->sql(2, q{SELECT sum(pg_prewarm(oid)) FROM generate_series(1, 5), pg_class WHERE relkind = 'r' AND relname LIKE 'pg%'});
write_at($file, index(read_at($file, 0, 8192), 'eedle') - 1, 'N');
QuantaCluster::append_file("$c->{dir}/load.sql", "UPDATE hot SET n = n + 1 WHERE k = 2;\n");
my $load = IPC::Run::start([ "$ENV{PG_BINDIR}/pgbench", qw(-n -T 900 -f), "$c->{dir}/load.sql", $c->conninfo(1) ], '>&', \my $out);
$c->sql_becomes(2, 'SELECT max(t), max(n) > 10 FROM hot', 'Needle|t', 'replay keeps the wrong bit');
is(findings(verify($c, 1)), 'n2 differs postgres public.hot 0-0', 'a third node decides, although the LSNs are equal');
$load->kill_kill;

# An invalid header, line pointers that lead out of the page, and a failing read.
$file = file_of($c, 2, 'broken');
write_at($file, 0, "\xff" x 24);
write_at($file, 8192 + 24, "\xff" x 100);
$file = file_of($c, 2, 'failing');
unlink($file) and mkdir($file) or die "$file: $!";

# The primary cannot list the relations of template1. Page repair accepts this page.
write_at($c->node(1)->{data} . '/base/1/2662', 24, 'no magic');
is(findings(verify($c, 3)) . "\n", <<'END', 'unreadable pages are found, and so is damage to the catalog of the primary');
n1 undecided template1 pg_catalog.pg_class_oid_index 0-0
n2 differs postgres public.hot 0-0
n2 unreadable postgres public.broken 0-1
n2 unreadable postgres public.failing 0-0
END
done_testing();
