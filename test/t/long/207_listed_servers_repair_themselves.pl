# Servers with quantadb.voters need no operator: each disk is lost in turn,
# and router members with ever new names do not exhaust the member slots.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaBootstrap;
use Test::More;

my $c = QuantaBootstrap->new(n => 4, voters => [ 1, 2, '3/witness' ]);

sub start_blank
{
	my ($i) = @_;
	$c->kill_all($i);
	remove_tree($c->node($i)->{data});
	$c->create_first($i);
	return;
}

sub ask { my ($query) = @_; return $c->sql($c->await_primary, $query) }

$c->create_first($_) for 1 .. 3;
$c->sql($c->await_cluster(1 .. 3), 'CREATE TABLE w (x bigint PRIMARY KEY)');
$c->start_writers(1, 'w');
for my $i (1 .. 3)
{
	my $before = $c->acknowledged;
	$c->wait_for(sub { scalar($c->acknowledged) > $before }, 60, 'an acknowledged row');
	start_blank($i);
	$c->becomes(sub { ask(qq{SELECT count(*) FROM quantadb_journal WHERE event = 'replace' AND node = 'n$i'}) },
		'1', "n$i replaces itself");
	$c->sql_becomes($c->await_cluster(1 .. 3), 'SELECT can_lose FROM quantadb_status()', '1', "n$i votes again");
}
$c->stop_writers;
is(scalar($c->missing_numbers($c->await_primary, 'w')), 0, 'no acknowledged row is lost');

# Three voters and 29 router members fill the cluster.
$c->configure(4, "quantadb.join_as = router\nquantadb.advertise_host = '127.0.0.1'");
for my $pod (1 .. 30)
{
	$c->node(4)->{name} = "pod$pod";
	start_blank(4);
	$c->wait_for(sub { ask("SELECT connected FROM quantadb_nodes WHERE name = 'pod$pod'") eq 't' }, 60, "pod$pod joins");
}
is(ask('SELECT count(*) FROM quantadb_nodes'), '32', 'a router member joins a full cluster');
like(ask(q{SELECT string_agg(node || ' ' || reason, ', ') FROM quantadb_journal WHERE event = 'remove'}),
	qr/^pod1 removed to make room[^,]*, because[^,]*$/, 'only the member that was absent the longest is removed');
done_testing();
