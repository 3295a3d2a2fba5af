# A data node goes down with the beginning of a record of several segments, and misses a change of primary.
# It can still take the WAL of the new timeline from a witness, and become the primary.
use strict;
use warnings;
use QuantaWitness;
use Test::More;

my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, conf => "autovacuum = off\nwal_buffers = 64kB\nwal_writer_delay = 5ms\n",
	env => sub {
		my ($cluster, $node) = @_;
		my $library = { n1 => 'cut_record', n2 => 'bad_read' }->{ $node->{name} } or return;
		return ('LD_PRELOAD=' . $cluster->preload_library($library),
			"QDB_KILL_ARMED=$cluster->{dir}/armed", "QDB_READ_ARMED=$cluster->{dir}/unreadable");
	});
$c->sql(1, 'CREATE TABLE t (x int); SELECT pg_switch_wal()');

# The second record begins about 300 kB before the end of the segment, and stops after one megabyte.
my $emit = q{SELECT pg_logical_emit_message(false, 'x', repeat('x', %d))};
my $begin = $c->sql(1, sprintf($emit, 16_400_000));
my $next_segment = $c->wal_folder(2) . '/' . $c->sql(1, "SELECT pg_walfile_name('$begin'::pg_lsn + 700000)");
$c->arm_killer;
my $session = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-Xq', '-d', $c->conninfo(1), '-c', sprintf($emit, 12_000_000) ],
	'<', \undef, '>&', \my $output);
$c->sql_becomes(2, "SELECT pg_last_wal_receive_lsn() - '$begin' > 700000", 't', 'n2 has the beginning of the record');
$c->kill_all($_) for 2, 1;
$session->finish;
# A primary flushes whole segments of a long record, so a standby's part often ends with a segment.
unlink $next_segment or die "$next_segment: $!";

$c->start(1);
is($c->await_primary, 1, 'n1 begins a timeline without that record');
$c->sql(1, 'INSERT INTO t VALUES (1)');
my $epoch = $c->sql(1, 'SELECT epoch FROM quantadb_status()');
$c->kill_all(1);

# If n2 scanned its WAL before the election, it would remove the record in order to follow n1.
QuantaCluster::append_file("$c->{dir}/unreadable", '');
$c->start(2);
$c->sql_becomes(2, "SELECT epoch > $epoch FROM quantadb_status()", 't', 'an election begins');
unlink "$c->{dir}/unreadable" or die "unlink: $!";
is($c->await_primary, 2, 'n2 takes over');
is($c->sql(2, 'TABLE t'), 1, 'with the commit that only the witness had');
done_testing();
