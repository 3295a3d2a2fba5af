# With 30,000 tables, a server can join, the HTTP API and quantadb_rehearse() respond, a former primary
# rejoins by a rewind, and a member whose WAL is gone rejoins by fetching the pages that differ.
# QUANTADB_SCALE (default 5) is the scale factor of additional pgbench tables: 1400 is 20 GB on each node.
# QUANTADB_WITNESSES=1 saves the disk space of one of the three copies.
use strict;
use warnings;
use QuantaWitness;
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaWitness->new(n => 3, witnesses => $ENV{QUANTADB_WITNESSES}, conf => "max_locks_per_transaction = 512\nshared_buffers = 128MB\n");

sub timed
{
	my ($what, $do) = @_;
	my $begin = time;
	my $result = $do->();
	note(sprintf('%s: %.2f s', $what, time - $begin));
	return $result;
}

$c->create_first;
$c->init(1);
$c->sql(1, "DO \$\$ BEGIN FOR i IN 1..5000 LOOP EXECUTE format('CREATE TABLE t${_}_%s (x int PRIMARY KEY)', i); END LOOP; END \$\$", timeout => 600)
  for 1 .. 6;
QuantaCluster::run_long("$ENV{PG_BINDIR}/pgbench", '-i', '-q', '-s', $ENV{QUANTADB_SCALE} || 5, $c->conninfo(1));
for my $i (2, 3)
{
	timed("n$i joins", sub { $c->is_witness($i) ? $c->join_witness($i) : $c->join_fresh($i, 1, timeout => 1800) });
}
$c->wait_complete;
for my $path ('/', '/metrics', '/cluster/status', '/cluster/rehearse?node=n2')
{
	is(timed($path, sub { ($c->http(1, $path, '-H', 'Accept: text/html'))[0] }), 200, "$path answers");
}
my $p = timed('failover', sub { $c->diverge(1, 'INSERT INTO t1_1 VALUES (1); CHECKPOINT') });
$c->sql($p, 'INSERT INTO t1_1 VALUES (2)');
timed('n1 comes back', sub { $c->start(1); $c->wait_complete(600) });
$c->sql_becomes($p, q{SELECT string_agg(event, ' ') FROM quantadb_journal WHERE node = 'n1' AND event IN ('rewind_done', 'clone_due')},
	'rewind_done', 'it was rewound, and not cloned');
timed('switchover', sub { $c->sql(1, 'SELECT quantadb_promote()'); $c->wait_complete(600) });
is($c->sql(1, 'SELECT x FROM t1_1'), 2, 'it has the rows of the cluster');

$c->stop(2);
$c->sql(1, 'UPDATE t1_1 SET x = 3');
$c->remove_old_wal(1, grep { $_ > 2 } $c->data_nodes);
timed('n2 comes back', sub { $c->start(2); $c->wait_for(sub { $c->sql(2, 'SELECT x FROM t1_1') == 3 }, 900, 'n2 has the row') });
like(QuantaCluster::slurp($c->node(2)->{log}), qr/Clone reuses \d+ MB of existing files/, 'it has kept its files');
done_testing();
