# A rolling restart of all members breaks no routed connection.  A fast shutdown of the primary waits
# for open transactions, as a switchover does.
use strict;
use warnings;
use QuantaCluster;
use QuantaProtocol qw(open_socket);
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.switchover_grace = 5s\nquantadb.router_timeout = 2min\nquantadb.router_linger = 10min");
$c->await_routers;
my @idle = map { QuantaSession->new($c, $_) } $c->all;
$idle[0]->sql('CREATE TABLE t (x int); CREATE TABLE done (x int)');

# pgbench has no other way to stop on request than an error.
my $script = "$c->{dir}/script.sql";
QuantaCluster::append_file($script, "BEGIN;\nINSERT INTO t VALUES (1);\nINSERT INTO t VALUES (-1);\nCOMMIT;\nSELECT 1 / (1 - count(*)) FROM done;\n");
my $pgbench = readlink('/proc/' . $c->postmaster(1) . '/exe') =~ s/postgres$/pgbench/r;
my $routed = $c->conninfo_routed(1);
open(my $bench, '-|', "$pgbench -n -M prepared -c 4 -R 100 -T 600 -f $script '$routed' 2>&1") or die "could not run pgbench: $!";

sub await_progress
{
	my $count = sub { $c->sql($c->await_primary, 'SELECT count(*) FROM t') };
	my $before = $count->();
	$c->wait_for(sub { $count->() > $before + 20 }, 60, 'pgbench commits');
	return;
}

await_progress();
for my $i (3, 2, 1)
{
	$c->stop($i);
	await_progress();
	$c->start($i);
	$c->wait_complete;
}
is($_->sql('SELECT sum(x) FROM t'), 0, 'an idle session has survived') for @idle;
$idle[0]->sql('INSERT INTO done VALUES (1)');
my $output = do { local $/; <$bench> };
close $bench;
is(scalar(() = $output =~ /aborted in command 4 .*division by zero/g), 4, 'all pgbench clients ran until they were stopped') or diag($output);
like($output, qr/number of failed transactions: 0 /, 'no transaction failed');

# After the transaction, the backend reads pg_depend to learn that the session can move again.
my $first = $c->await_primary;
my ($closer, $next) = @idle[ $first % 3, $first - 1 ];
my $locker = bless({ socket => open_socket(@{ $c->node($first) }{qw(host sql)}) }, 'QuantaSession');
$locker->log_in('directly', database => 'postgres');
$closer->sql('DECLARE pin CURSOR WITH HOLD FOR SELECT 1');
$locker->sql('BEGIN; LOCK pg_depend');
$closer->put(query('CLOSE pin'));
my $waiting = q{SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = 'pg_depend'::regclass};
$c->wait_for(sub { $locker->sql($waiting) }, 30, 'the backend waits');
$next->put(query(sprintf(q{SELECT FROM quantadb_promote('n%d')}, $first % 3 + 1)));
$c->wait_for(sub { QuantaCluster::slurp($c->node($first)->{log}) =~ /starting switchover to/ }, 30, 'it begins');
is($locker->ask('SELECT FROM pg_sleep(1); COMMIT'), 'T D: C:SELECT 1 C:COMMIT Z:I', 'a switchover waits');
is($closer->answer, 'C:CLOSE CURSOR Z:I', 'the request is answered');
$next->answer;
$c->wait_complete;
is($closer->sql('SHOW quantadb.node_name'), 'n' . ($first % 3 + 1), 'and the session moves');

# The temporary table keeps the transaction from continuing on another server.
my $p = $c->await_primary;
my $s = $idle[ $p - 1 ];
$s->sql('BEGIN; CREATE TEMP TABLE pin (x int) ON COMMIT DROP; INSERT INTO t VALUES (7)');
kill 'INT', $c->postmaster($p);
$c->wait_for(sub { QuantaCluster::slurp($c->node($p)->{data} . '/postmaster.pid') =~ /^stopping/m }, 30, 'the shutdown begins');
is($s->ask('SELECT FROM pg_sleep(2); COMMIT'), 'T D: C:SELECT 1 C:COMMIT Z:I', 'a transaction commits during a fast shutdown');
$c->wait_for(sub { !$c->postmaster($p) }, 60, 'the server exits');
is($s->sql('SELECT sum(x) FROM t'), 7, 'and its session continues on the next primary');

done_testing();
