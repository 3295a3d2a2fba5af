# The votes follow quantadb.voters under writes: they are given before any is taken, and the primary
# moves first.  Unlisted members that stay away are removed.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

# n1 and n2 have data, n3 is a witness, n4 is a replica, and n5 is a router member.
my $c = QuantaCluster->new(n => 5);
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
$c->join_witness(3, 1);
$c->join_copy(4, 1, role => 'replica');
$c->create_first(5);
$c->sql(5, 'CREATE EXTENSION quantadb');
my ($code, undef, $err) = $c->ask_join(5, 1, token => $c->sql(1, q{SELECT quantadb_join_token('router')}));
die "quantadb_join on n5: $err" if $code != 0;

sub configure
{
	my ($line, @nodes) = @_;
	for my $i (@nodes)
	{
		QuantaCluster::append_file($c->node($i)->{data} . '/node.conf', "$line\n");
		$c->pg_ctl($i, 'reload') or die "could not reload n$i";
	}
	return;
}

sub list_of
{
	my @nodes = @_;
	my @entries = map { '127.0.0.1:' . $c->node($_)->{http} . ($_ == 3 ? '/witness' : '') } @nodes;
	return "quantadb.voters = '" . join(', ', @entries) . "'";
}

sub roles_become
{
	my ($want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $c->sql_becomes(2, q{SELECT string_agg(name || ' ' || role, ', ' ORDER BY name) FROM quantadb_nodes}, $want, $name);
}

sub set_role_error { my ($i, $role) = @_; return ($c->sql_try(1, "SELECT quantadb_set_role('n$i', '$role')"))[2] }

roles_become('n1 voter, n2 voter, n3 witness, n4 replica, n5 router', 'the cluster is formed');
$c->sql(1, 'CREATE TABLE w (x bigint PRIMARY KEY)');
$c->start_writers(2, 'w');

# ---- manual changes ----
# The witness is the second voter with the list, so it must have read the file of its host.
configure(list_of(1, 2, 3), 1, 3);
$c->becomes(sub { set_role_error(1, 'replica') }, qr/"n1" is in quantadb.voters.*HINT: +Remove the node from/s,
	'a listed node cannot be made a replica');
like(set_role_error(4, 'voter'), qr/"n4" is not in quantadb.voters.*HINT: +Add the node to/s,
	'an unlisted node cannot be made a voter');

# ---- a list of two, without the primary and the witness ----
$c->sql(1, 'SELECT quantadb_pause()');
my $paused = $c->sql(1, 'SELECT max(number) FROM quantadb_journal');
configure(list_of(2, 4), $c->all);
$c->becomes(sub { set_role_error(1, 'voter') }, qr/"n1" is not in quantadb.voters/, 'a majority has the new list');
$c->sql(1, 'SELECT quantadb_resume()');
roles_become('n1 replica, n2 voter, n4 voter, n5 router', 'the listed nodes are the voters, and the witness is removed');
is( $c->sql(2, qq{SELECT string_agg(concat_ws(' ', event, CASE WHEN event IN ('role', 'remove') THEN node END), ', ' ORDER BY number)
		FROM (SELECT min(number) AS number, event, min(node) AS node FROM quantadb_journal
			WHERE number > $paused AND event IN ('set', 'role', 'remove', 'switchover')
			GROUP BY event, CASE WHEN event <> 'switchover' THEN number END) j}),
	'set, role n4, role n4, role n3, remove n3, switchover, role n1',
	'nothing happens during the pause, votes are given first, and the primary moves before it loses its vote');

# ---- a third voter, which has no other learner to wait for ----
configure(list_of(1, 2, 4), 1, 2, 4);
roles_become('n1 voter, n2 voter, n4 voter, n5 router', 'a node that is listed again votes again');
$c->sql_becomes(2, 'SELECT can_lose FROM quantadb_status()', '1', 'the cluster tolerates the loss of one voter');
my $before = $c->acknowledged;
$c->wait_for(sub { scalar($c->acknowledged) >= $before + 10 }, 60, 'more acknowledged rows');
$c->stop_writers;
is(scalar($c->missing_numbers($c->await_primary, 'w')), 0, 'no acknowledged row is lost');

# ---- absent members ----
$c->kill_all($_) for 1, 5;
configure('quantadb.forget_after = 1s', 2, 4);
roles_become('n1 voter, n2 voter, n4 voter', 'an absent router member is removed, and an absent voter is not');
like($c->sql(2, q{SELECT reason FROM quantadb_journal WHERE event = 'remove' AND node = 'n5'}),
	qr/quantadb.forget_after/, 'the journal says why');
done_testing();
