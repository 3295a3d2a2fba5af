# Release 0.4.0 could trim a former primary that needed a rewind (test 580).  Its table then keeps the changes of
# discarded WAL.  quantadb verify finds that, even after the node has become the primary again, and repairs it.
use strict;
use warnings;
use QuantaCluster;
use QuantaVerify qw(verify outcome findings write_out file_of read_at write_at);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nshared_buffers = 1MB\n");
$c->sql(1, q{CREATE TABLE t AS SELECT g, repeat('x', 200) FROM generate_series(1, 10000) g; CREATE TABLE filler (n int)});
$c->sql(1, 'VACUUM FREEZE t');
write_out($c, 1);
my $file = file_of($c, 1, 't');
$c->signal_receivers('STOP', 1);
$c->sql(1, 'BEGIN; DELETE FROM t; ROLLBACK');
$c->kill_all($_) for $c->all;
my $diverged = read_at($file, 0, -s $file);
$c->start($_) for 2, 3;
my $primary = $c->await_primary;
$c->start(1);
$c->wait_complete;

# One of these transactions gets the ID of the one that was rolled back.
$c->sql($primary, "INSERT INTO filler VALUES ($_)") for 1 .. 5;
is(outcome(verify($c, 1)), '0 equal equal equal', 'a rewound member is equal');
write_out($c, $primary);
$c->stop(1);
write_at($file, 0, $diverged);
$c->start(1);
$c->wait_complete;
cmp_ok($c->sql(1, 'SELECT count(*) FROM t'), '<', 10_000, 'with the file that a trim would have left, n1 lacks rows');
like(findings(verify($c, 1)), qr/^n1 differs postgres public.t [-\d ]+$/, 'which is found while its LSNs are in the future');

# As if nobody had verified.
$c->sql($primary, 'INSERT INTO filler SELECT generate_series(1, 100000)');
$c->stop(1);
unlink($c->node(1)->{data} . '/quantadb/differs') or die "unlink: $!";
$c->start(1);
$c->wait_complete;
$c->promote(1);
$c->wait_complete;
is(outcome(verify($c, 2, '--repair')), '2 differs* equal equal', 'and when they are in the past, and n1 is the primary');
$c->sql_becomes(2, q{SELECT count(*) FROM quantadb_journal WHERE event = 'clone_done' AND node = 'n1'},
	1, 'n1 steps down and is cloned');
$c->wait_complete;
is($c->sql($_, 'SELECT count(*) FROM t'), 10_000, "n$_ has every row") for $c->all;
is(outcome(verify($c, 1)), '0 equal equal equal', 'the members are equal');

# No member has a copy from which this page could be repaired.
write_out($c, $c->await_primary);
write_at($_, 8192 + 8, read_at($_, 8192 + 8, 1) ^ "\x55") for map { file_of($c, $_, 't') } $c->all;
my $report = verify($c, 1, '--repair');
is(findings($report), 'n1,n2,n3 unreadable postgres public.t 1-1', 'a wrong checksum needs no majority');
like($report->{repair_refused}, qr/more than one/, 'several members are not cloned');
done_testing();
