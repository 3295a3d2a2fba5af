# Two procedures of docs/scale/sharding.md with the real Citus: a cluster that has direct addresses is converted to
# links, and then every group is restarted under load, as for a minor upgrade.
use strict;
use warnings;
use QuantaNet;
use QuantaCitus qw(require_citus new_groups add_shard on_primary open_bank stop_processes start_tellers transfers audit);
use QuantaLinks qw(sql_address);
use QuantaRestart qw(roll);
use Test::More;

require_citus();
my $net = QuantaNet->new(9);
my @groups = new_groups($net, qw(coordinator w1 w2));
my ($c, @workers) = @groups;

sub direct
{
	my $node = $_[0]->node($_[0]->await_primary);
	return "'$node->{host}', $node->{sql}";
}

on_primary($_, 'CREATE EXTENSION citus') for @workers;
on_primary($c, 'SELECT citus_set_coordinator_host(' . direct($c) . ')');
on_primary($c, 'SELECT citus_add_node(' . direct($_) . ')') for @workers;
open_bank($c);

my $port = 9600;
for my $worker (@workers)
{
	my $token = on_primary($worker, 'SELECT quantadb_link_token()');
	my $address = sql_address($worker, $worker->await_primary);
	$worker->{port} = ++$port;
	on_primary($_, "SELECT quantadb_add_link('$worker->{name}', '$address', '$token', $port)") for @groups;
}
on_primary($c, "SELECT citus_update_node(nodeid, 'localhost', $_->{port}) FROM pg_dist_node WHERE (nodename, nodeport) = (" . direct($_) . ')')
  for @workers;
$c->becomes(sub { on_primary($c, 'SELECT bool_and(metadatasynced) FROM pg_dist_node') }, 't', 'Citus passes the addresses on');
add_shard($c, $_) for @workers;
for my $group (@groups)
{
	$group->becomes(sub { on_primary($group, q{SELECT count(*), count(*) FILTER (WHERE nodename = 'localhost') FROM pg_dist_node}) },
		'3|3', "$group->{name} reaches every group through a link");
}
$c->becomes(sub { on_primary($c, 'SELECT count(*) FROM quantadb_shards WHERE why_not IS NULL') }, 3, 'all groups are fit');

my @tellers = (start_tellers($c, 1, 1, 2), start_tellers($workers[0], 1, 3));
for my $group (@groups)
{
	like(roll($group, 0), qr/^completed/, "$group->{name} restarts");
	$group->wait_complete(120);
	my $done = grep { $_->{outcome} eq 'done' } transfers(@groups);
	$c->wait_for(sub { grep({ $_->{outcome} eq 'done' } transfers(@groups)) > $done + 20 }, 90, 'transfers continue');
}
stop_processes(@tellers);
audit(@groups);

done_testing();
