# An unresponsive name server does not delay the cluster, even if nodes die or start meanwhile.  All members
# and a webhook are addressed by host name.
use strict;
use warnings;
use lib 'test/lib';
use QuantaCluster;
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time sleep);

my $library;
my $lookup_seconds = 10;		# as in silent_names.c

# The environment that makes a node use the test's name server.
sub names
{
	my ($c) = @_;
	$library = "$c->{dir}/silent_names.so";
	QuantaCluster::run_ok('cc', '-shared', '-fPIC', '-O1', '-o', $library, 'test/lib/c/silent_names.c', '-ldl') unless -e $library;
	chmod 0755, $library;
	return ("LD_PRELOAD=$library", "QDB_NAMES_SILENT=$c->{dir}/silent");
}

my $c = QuantaCluster->new_cluster(n => 3, env => \&names,
	conf_of => sub { "quantadb.advertise_host = 'n$_[0].test'\n" });
my $silent = "$c->{dir}/silent";
$c->sql(1, 'CREATE TABLE t (x int)');
is($c->sql(1, "SELECT string_agg(host, ' ' ORDER BY host) FROM quantadb_nodes"), 'n1.test n2.test n3.test', 'members go by names');

# The longest duration of a write, or of a health check of any of these nodes, during a period of some seconds.
sub longest
{
	my ($seconds, @nodes) = @_;
	my ($until, $write, $check) = (time + $seconds, 0, 0);
	while (time < $until)
	{
		my $begun = time;
		my ($code) = $c->psql_rw('INSERT INTO t VALUES (1)', timeout => 30);
		my $took = $code == 0 ? time - $begun : 999;
		$write = $took if $took > $write;
		for my $node (@nodes)
		{
			$begun = time;
			$c->http($node, '/health');
			$check = time - $begun if time - $begun > $check;
		}
	}
	return ($write, $check);
}

QuantaCluster::append_file($silent, '');
$c->sql(1, "SELECT quantadb_set('webhooks', 'http://hook.test:1/')");
$c->stop(3);
my ($write, $check) = longest(4, 1, 2);
cmp_ok($write, '<', $lookup_seconds, 'no write waits for the name server when a replica is lost');
cmp_ok($check, '<', $lookup_seconds, 'no health check waits for the host of a webhook to resolve');
timing_ok($_, '<', 1, 'seconds for the slowest') for $write, $check;

$c->start(3);
$c->wait_for(sub { $c->state(3) eq 'replica' }, 20, 'n3 streams');
pass('a member that starts finds the others where they were');

$c->kill_all($_) for 1 .. 3;
$c->start($_) for 1 .. 3;
$c->wait_complete;
is($c->sql($c->primary, "SELECT count(*) > 0 FROM t"), 't', 'so does a whole cluster that was off');

# The name server answers again, but gives the others a wrong address for n3, as a cache does after a move.
unlink $silent;
my ($moved, $other) = (3, 2);
$c->stop($_) for $c->all;
for my $i (1, 2)
{
	push @{ $c->node($i)->{env} }, 'QDB_NAMES_STALE=n3.test';
	$c->start($i);
}
$c->await_primary;
$c->start(3);
$c->wait_complete;
$c->promote($moved);
$c->wait_complete;
is($c->primary, $moved, 'the standbys stream from a primary whose name is stale');
is((QuantaCluster::psql($c->conninfo_routed($other), 'INSERT INTO t VALUES (1)'))[0], 0, 'and their routers reach it');
is(QuantaCluster::slurp("$c->{dir}/n1.log") =~ /name server|terminated by signal/ ? 1 : 0, 0, 'no process died');
done_testing();
