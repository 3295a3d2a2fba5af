# A failover occurs while data checksums are being enabled one node at a time.  A former primary without
# checksums is rewound from a node that has them, and vice versa.  Each keeps its checksum setting and remains
# readable.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $bindir = $ENV{PG_BINDIR} || '/usr/lib/postgresql/15/bin';
my $c = QuantaCluster->new(n => 3);
$c->create_first(1, no_checksums => 1);
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;

# After its next start, n1 logs hint bits, which a rewind requires.
sub restart
{
	my ($i, $between) = @_;
	$c->stop($i);
	$between->() if $between;
	$c->start($i);
	$c->wait_complete(90);
}

sub lead
{
	my ($i) = @_;
	return if $c->primary == $i;
	$c->promote($i);
	$c->wait_for(sub { $c->primary == $i && $c->write_ok($i) }, 60, "n$i leads");
	$c->wait_complete(90);
}

# The primary dies with WAL that no other node has, and then rejoins.
sub rewind
{
	my ($old) = @_;
	my $new = $c->diverge($old, 'INSERT INTO t VALUES (0)', 'CHECKPOINT', 'INSERT INTO t VALUES (0)');
	$c->start($old);
	$c->wait_complete(120);
	like(QuantaCluster::slurp($c->node($old)->{log}), qr/Rewind is staged/, "n$old was rewound");
	return $new;
}

sub enable { my ($i) = @_; return sub { QuantaCluster::run_ok(@{$c->node($i)->{enter}}, "$bindir/pg_checksums", '--enable', '-D', $c->node($i)->{data}) } }

restart(1);
lead(1);
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 5000) x');
restart($_, enable($_)) for 2, 3;
my $old = rewind(1);
is($c->sql(1, 'SELECT count(*) FROM t WHERE x > 0'), '5000', 'the old primary came back from a node with checksums, and can be read');
is($c->sql(1, 'SHOW data_checksums'), 'off', 'it has none, as before');

my $rest = 5 - $old;					# the other one with checksums
QuantaCluster::append_file($c->node($rest)->{data} . '/node.conf', "quantadb.priority = 0\n");
$c->sql($rest, 'SELECT pg_reload_conf()');
$c->wait_for(sub { $c->sql($old, "SELECT why_not FROM quantadb_nodes WHERE name = 'n$rest'") =~ /priority/ }, 30, "n$rest stands back");
is(rewind($old), 1, 'now the one without leads');
is($c->sql($old, 'SHOW data_checksums'), 'on', 'who had checksums keeps them');
is($c->sql($old, 'SELECT count(*) FROM t WHERE x > 0'), '5000', 'and can be read');
$c->stop($old);
QuantaCluster::run_ok(@{$c->node($old)->{enter}}, "$bindir/pg_checksums", '--check', '-D', $c->node($old)->{data});
pass('each page has its checksum');

done_testing();
