# A member can measure its relations after the checkpoint has synced them.  If it counted on blocks that are not yet
# durable, a power cut would make it ineligible, and a cut of all members would leave the cluster without a primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use ChaosDisk;
use ChaosFault;
use QuantaCluster;
use QuantaPages qw(settle await_lengths);
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\n");
my $killer = $c->preload_library('killer');
for my $i ($c->all)
{
	my ($shim, @variables) = ChaosDisk::environment($c, $c->node($i), "$FindBin::Bin/../../chaos");
	push @variables, 'QDB_KILL_AT=rename lengths', "QDB_KILL_ARMED=$c->{dir}/armed$i", 'QDB_KILL_STOPS=1';
	$c->node($i)->{env} = [ "$shim $killer", @variables ];
}
$c->create_first(1);
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
settle($c);
await_lengths($c, $c->all);

# Each worker stops at the end of one measurement, and so is late for the next.
QuantaCluster::append_file("$c->{dir}/armed$_", '') for $c->all;
$c->sql(1, 'CREATE TABLE t AS SELECT 0 AS k');
settle($c);
my @workers;
$c->wait_for(
	sub {
		@workers = map { ChaosFault::processes($c, $_, 'quantadb pages') } $c->all;
		return 3 == grep { QuantaCluster::slurp("/proc/$_/stat") =~ /\) T /s } @workers;
	}, 30, 'the workers stop');
$c->sql(1, 'INSERT INTO t VALUES (0)');
settle($c);
ChaosDisk::begin($c);
$c->sql(1, 'INSERT INTO t SELECT generate_series(1, 1000)');
$c->wait_replayed($_, 1) for 2, 3;
kill 'CONT', @workers;
await_lengths($c, $c->all);

$c->freeze($_) for $c->all;
$c->kill_all($_) for $c->all;
ChaosDisk::order($c, $_, 'lose', 0) for $c->all;
$c->start($_) for $c->all;
is($c->sql($c->await_primary, 'SELECT count(*) FROM t'), 1002, 'a primary is elected, and has all rows');

done_testing();
