# Faults of a member's host: the disk is reverted to a snapshot, the postmaster cannot fork, and a new primary
# is shut down while no standby can stream from it.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use Test::More;

my $net = QuantaNet->new(3);
my $c = QuantaCluster->new_cluster(n => 3, net => $net, conf => "quantadb.stall_timeout = 4s\nquantadb.http_tls = off\n");
my $p = $c->primary;

# ---- reverted to a snapshot ----

# The Raft leader remembers the member's last log position.
my $leader = $c->sql($p, 'SELECT raft_leader FROM quantadb_status()');
my ($reverted) = grep { "n$_" ne $leader } $c->all_but($p);
my $data = $c->node($reverted)->{data};
my $snapshot = "$c->{dir}/snapshot";
$c->freeze($reverted);
QuantaCluster::run_ok('cp', '-a', $data, $snapshot);
$c->thaw($reverted);
$c->wait_complete;
$p = $c->primary;
$c->sql($p, q{CREATE TABLE t AS SELECT 1 AS x; SELECT quantadb_set('open_timeout', '30s')});
my $index = $c->sql($p, 'SELECT raft_last_index FROM quantadb_status()');
my $has_raft_log = "SELECT raft_last_index >= $index FROM quantadb_status()";
$c->sql_becomes($reverted, $has_raft_log, 't', 'the Raft log grows after the snapshot');
$c->kill_all($reverted);

# In place, because new inodes would identify the directory as a copy.
for my $file (split /\n/, QuantaCluster::run_ok('find', $data, '-type', 'f', '-printf', '%P\n'))
{
	-e "$snapshot/$file" or unlink "$data/$file" or die "could not remove $file: $!";
}
QuantaCluster::run_ok('cp', '-a', "$snapshot/.", $data);
$c->start($reverted);
$c->sql_becomes($reverted, $has_raft_log, 't', 'a reverted member receives the Raft log again');
$c->sql_becomes($reverted, 'SELECT x FROM t', '1', 'and the WAL');
$c->wait_complete;

# ---- cannot fork ----

$p = $c->primary;
my @prlimit = (@{ $c->node($p)->{enter} }, 'prlimit', '--pid', $c->postmaster($p));
QuantaCluster::run_ok(@prlimit, '--nproc=1:');
like(($c->sql_try($p, 'SELECT 1'))[2], qr/could not fork|error response during SSL exchange/, 'the primary cannot start a session');
my $next;
$c->wait_for(sub { ($next) = grep { $c->state($_) eq 'primary' } $c->all_but($p); $next }, 60, 'another node is the primary');
ok($c->write_ok($next), 'so it steps down, and writes continue on another node');
$c->kill_all($p) if $c->postmaster($p);
$c->start($p);
$c->wait_complete;

# ---- shut down before it accepts writes ----

$p = $c->primary;
my @rest = $c->all_but($p);
$net->refuse($rest[$_], $rest[ 1 - $_ ], $c->node($rest[ 1 - $_ ])->{replication}) for 0, 1;
$c->kill_all($p);
my $elected;
$c->wait_for(
	sub {
		my $last = (grep { $_->{event} =~ /^(?:seat|open_epoch)$/ } @{ $c->journal($rest[0]) })[-1];
		return ($elected) = grep { $last && $last->{event} eq 'seat' && $last->{node} eq "n$_" } @rest;
	}, 60, 'a node is elected');
my ($code) = QuantaCluster::psql($c->conninfo_routed($elected) . ' connect_timeout=3', 'INSERT INTO t VALUES (2)', timeout => 5);
isnt($code, 0, 'a new primary without a standby accepts no write');
ok($c->pg_ctl($elected, qw(-w -t 20 -m fast stop)), 'and a fast shutdown does not wait for one');
done_testing();
