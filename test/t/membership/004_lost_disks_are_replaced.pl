# A server that joins under the name of an unreachable member replaces it, and the cluster gets its
# voters back without losing an acknowledged row.  Two data nodes and a witness are the smallest
# cluster that can do this.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaCluster;
use Test::More;

# n1 and n2 have data, n3 is a witness, and n4 is a replica.  n5 is another machine.
my $c = QuantaCluster->new(n => 5);
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
$c->join_witness(3, 1);
$c->join_copy(4, 1, role => 'replica');

sub empty_server
{
	my ($i) = @_;
	$c->kill_all($i);
	remove_tree($c->node($i)->{data});
	$c->create_first($i);
	$c->sql($i, 'CREATE EXTENSION quantadb');
	return;
}

# Returns the error, or an empty string.  A server that has joined restarts, which can end the session.
sub join_error
{
	my ($i, $through, $token, $arguments) = @_;
	my $peer = '127.0.0.1:' . $c->node($through)->{http};
	my (undef, undef, $err) = $c->sql_try($i, "SELECT quantadb_join('$peer', '$token'" . ($arguments // '') . ')');
	return $err =~ /ERROR: +(?!57P)/ ? $err : '';
}

# A change of the Raft leader starts its 10 s again, so the call may have to say "try again".
sub join_when_absent
{
	my @arguments = @_;
	my $err;
	$c->wait_for(sub { ($err = join_error(@arguments)) !~ /try again/ }, 60, 'the old member counts as absent');
	return $err;
}

sub token { my ($role) = @_; return $c->sql($c->await_primary, "SELECT quantadb_join_token('$role')") }

sub is_complete
{
	my ($name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $c->becomes(
		sub {
			$c->sql($c->await_primary, q{SELECT string_agg(name || ' ' || role, ', ' ORDER BY name), min(can_lose)
				FROM quantadb_nodes, quantadb_status() s});
		},
		'n1 voter, n2 voter, n3 witness, n4 replica|1', $name);
}

is_complete('the cluster tolerates the loss of one voter');
$c->sql(1, 'CREATE TABLE w (x bigint PRIMARY KEY)');

# ---- a name that is in use ----
$c->node(5)->{name} = 'n4';
empty_server(5);
my $replica_token = token('replica');
like(join_error(5, 1, $replica_token), qr/"n4" already exists at another address.*replace => true/,
	'another address needs replace => true');
like(join_error(5, 1, $replica_token, ', false, replace => true'), qr/"n4" already exists and is running/,
	'a running member is not replaced');

# ---- the primary and the replica lose their disks ----
$c->start_writers(2, 'w');
$c->wait_for(sub { scalar($c->acknowledged) >= 20 }, 60, 'acknowledged rows');
my $old = $c->await_primary;
my $new = 3 - $old;
$c->kill_all(4);
empty_server($old);
$c->wait_for(sub { $c->state($new) eq 'primary' }, 60, 'a failover');
like(join_when_absent($old, $new, $replica_token), qr/cannot replace member "n$old": it is a voter/,
	'a voter is not replaced by a replica');
is(join_when_absent($old, $new, token('voter')), '', 'the former primary joins at its old address');
is(join_when_absent(5, $new, $replica_token, ', false, replace => true'), '',
	'the replica joins at another address, with the token that was refused before');
$c->wait_for(sub { $c->state($_) eq 'replica' }, 90, "n$_ streams") for $old, 5;
is_complete('the members have their roles again');

# ---- the witness loses its disk ----
empty_server(3);
my $before = $c->acknowledged;
is(join_when_absent(3, $old, token('witness')), '', 'the witness joins, through a standby');
is_complete('the witness votes again');
$c->wait_for(sub { scalar($c->acknowledged) >= $before + 20 }, 60, 'more acknowledged rows');
is($c->sql($new, q{SELECT string_agg(node, ' ' ORDER BY node) FROM quantadb_journal WHERE event = 'replace'}),
	"n$old n3 n4", 'the journal has each replacement');

# ---- the two new voters are a majority ----
my $voter_token = token('voter');
$c->kill_all($new);
$c->wait_for(sub { $c->state($old) eq 'primary' }, 60, 'a failover to the replaced node');
$c->stop_writers;
is(scalar($c->missing_numbers($old, 'w')), 0, 'the replaced node has every acknowledged row');

# ---- a majority of the disks is lost ----
$c->kill_all(3);
empty_server($new);
like(join_error($new, $old, $voter_token), qr/majority of voters is not reachable.*quantadb_recover/,
	'without a majority, the join names quantadb_recover()');
like(($c->sql_try($old, 'SELECT quantadb_join_token()'))[2], qr/majority of voters is not reachable.*quantadb_recover/,
	'so does the request for a token');
done_testing();
