# A cluster of 32 members, among them a witness and a router member, spreads reads over all its replicas
# and survives a failover.  A 33rd server is refused with a hint, and can join once there is room.
use strict;
use warnings;
use DBI;
use List::Util qw(sum uniq);
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time);

my ($witness, $router, $last, $extra) = (5, 6, 32, 33);
my @replicas = 7 .. $last;
my $c = QuantaCluster->new(n => $extra, conf => "shared_buffers = 4MB\nmax_wal_senders = 32\nautovacuum = off\nquantadb.read_timeout = 2min\n");

sub members { my ($i) = @_; return $c->sql($i, 'SELECT count(*) FROM quantadb_nodes') }
sub servers { my (@sessions) = @_; return uniq map { $_->selectrow_array('SHOW quantadb.node_name') } @sessions }

sub open_reader
{
	return DBI->connect('dbi:Pg:' . $c->conninfo_routed($router) . q{ options='-c quantadb.route=replica -c quantadb.read_consistency=strict'},
		'', '', { RaiseError => 1, PrintError => 0 });
}

# Returns the CPU seconds that the processes of these nodes have used.
sub cpu_seconds
{
	my (@nodes) = @_;
	my @pids = map { QuantaCluster::children_of($c->postmaster($_)) } @nodes;
	return sum(map { (split ' ', QuantaCluster::slurp("/proc/$_/schedstat"))[0] // 0 } @pids) / 1e9;
}

$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->sql(1, 'CREATE TABLE w (x bigint PRIMARY KEY)');
$c->join_copy($_, 1) for 2 .. 4;
$c->create_first($_, initdb => ['--wal-segsize=1']) for $witness, $router;
$c->join_witness($witness, 1);
$c->sql($router, 'CREATE EXTENSION quantadb');
is(($c->ask_join($router, 1, token => $c->sql(1, q{SELECT quantadb_join_token('router')})))[0], 0, 'a router member joins');
$c->join_copy($_, 1, role => 'replica') for @replicas;
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 2, 'five members vote');
is(members(1), 32, 'the cluster has 32 members');

$c->copy_node($extra, 1);
my $token = $c->sql(1, q{SELECT quantadb_join_token('replica')});
like(($c->ask_join($extra, 1, token => $token))[2], qr/maximum number of members.*HINT: +A cluster can have at most 32 members, including/s,
	'a 33rd is refused');
is(members(1), 32, 'and not added');

# The router may learn of the last replica a moment later.
my @sessions;
$c->wait_for(sub { push @sessions, open_reader(); servers(@sessions) == @replicas + 3 }, 120, 'every replica has a session');
pass('reads reach all 29 replicas');
note(scalar(@sessions) . ' sessions were opened for that');

my ($began, $all, $one) = (time, cpu_seconds(1 .. $last), cpu_seconds($last));
$c->wait_for(sub { time > $began + 10 }, 30, 'ten seconds pass');
note(sprintf('idle, all members use %.0f%% of a core, and a replica %.1f%%',
	100 * (cpu_seconds(1 .. $last) - $all) / (time - $began), 100 * (cpu_seconds($last) - $one) / (time - $began)));

my $p;
{
	local $c->{n} = 4;
	$c->start_writers(1, 'w');
	$c->wait_for(sub { scalar $c->acknowledged }, 60, 'a write is acknowledged');
	my $killed = $c->kill_all($c->await_primary);
	$c->wait_for(sub { defined $c->outage_ms($killed) }, 120, 'writes resume');
	note('writes resumed after ' . $c->outage_ms($killed) . ' ms');
	$c->stop_writers;
	$p = $c->await_primary;
}
$c->sql($p, 'INSERT INTO w VALUES (-1)');
is(scalar(grep { $_->selectrow_array('SELECT count(*) FROM w WHERE x = -1') != 1 } @sessions), 0,
	'after a failover, every open session reads the newest row');
is(scalar(map { $c->missing_numbers($_, 'w') } $p, @replicas), 0, 'no replica lacks an acknowledged commit');
$_->disconnect for @sessions;

$c->sql($p, "SELECT quantadb_remove('n$last')");
$c->ask_join($extra, $p, token => $token);
$c->wait_for(sub { $c->state($extra) eq 'replica' }, 120, "n$extra streams");
is(members($p), 32, 'the 33rd server joins with the same token when another member was removed');
done_testing();
