# I17: servers create a cluster only if all of them agree, data is never overwritten, and a new
# cluster accepts no writes before all listed servers vote in it.  Each refusal names its cause.
use strict;
use warnings;
use File::Path qw(remove_tree);
use Test::More;
use QuantaBootstrap;

my $c = QuantaBootstrap->new(n => 3, voters => [ 1, 2, 3 ], conf => 'quantadb.found = never');
my $other = "$c->{dir}/other_secret";

$c->create_first($_) for 1, 2;
$c->create_with_data(3);
$c->await_reason(1, qr/quantadb.found is "never"/, 'no cluster is created if that is forbidden');

sub expect_refusal
{
	my ($setting, $node, $reason, $name) = @_;
	$c->configure(2, $setting);
	$c->await_reason($node, $reason, $name);
	$c->configure(2, '');
	return;
}

$c->set_secret('a secret that the others do not have', $other);
expect_refusal("quantadb.secret_file = '$other'", 2, qr/the secret in quantadb.secret_file differs/, 'a wrong secret is named');
$c->set_secret('short', $other);
expect_refusal("quantadb.secret_file = '$other'", 2, qr/at least 22 characters/, 'a short secret is refused');
expect_refusal("quantadb.secret_file = '$other.none'", 2, qr/could not read secret file.*No such file/, 'a missing file is named');
expect_refusal('quantadb.cluster_name = other', 2, qr/cluster_name is "shop", not "other"/, 'another name is named');

# From now on only the difference on node 2 prevents the cluster.
$c->configure(2, sprintf("quantadb.found = auto\nquantadb.voters = '%s, %s, localhost:1'", $c->entry(1), $c->entry(2)));
$c->configure($_, 'quantadb.found = auto') for 1, 3;
$c->await_reason(3, qr/quantadb.voters differs on \Q${\ $c->entry(2)}\E/, 'lists that differ are named');

$c->stop(2);
remove_tree($c->node(2)->{data});
$c->configure(2, 'quantadb.found = auto');
$c->create_with_data(2, 'CREATE ROLE app LOGIN');
$c->await_reason(1, qr/both \S+ and \S+ have data/, 'two servers with data stop the others');
like((QuantaCluster::psql($c->conninfo(2) . ' user=app', 'SELECT 1'))[2], qr/not yet part of a working cluster/,
	'only superusers can connect meanwhile');

# Node 2 promises, but cannot join, because a member needs a higher wal_level.
$c->stop(2);
remove_tree($c->node(2)->{data});
$c->configure(2, "quantadb.found = auto\nwal_level = minimal\nmax_wal_senders = 0");
$c->create_first(2);
$c->await_reason(2, qr/"wal_level" must be/, 'a server that cannot join says why');
$c->sql_becomes(3, "SELECT state FROM quantadb_nodes WHERE name = 'n1'", 'replica', 'the server with data created the cluster');
$c->kill_all(3);
$c->start(3);
$c->wait_for(sub { $c->state(3) eq 'primary' }, 30, 'n3 is the primary again');
like(($c->sql_try(3, 'INSERT INTO own VALUES (0)'))[2], qr/57P03.*to get a vote in the new cluster/s,
	'with one voter of three it refuses writes, also after a restart');
is(($c->http(3, '/primary'))[0], 503, 'and load balancers are told so');

# Its promise is lost with its disk.  The secret file has two lines, as during a change.
$c->stop(2);
remove_tree($c->node(2)->{data});
$c->set_secret("a secret that the others do not have\r\n" . $c->secret . "\r\n");
$c->configure(2, 'quantadb.found = auto');
$c->create_first(2);
my $primary = $c->await_cluster(1, 2, 3);
$c->sql_becomes(2, 'SELECT i FROM own', 3, 'the cluster forms with the data of that server');

# One surviving disk is enough to prevent a new cluster.
my $id = $c->status(3)->{cluster_id};
$c->kill_all($_) for 1 .. 3;
remove_tree($c->node($_)->{data}) for 1, 2;
$c->create_first($_) for 1, 2;
$c->await_reason(1, qr/waiting for \Q${\ $c->entry(3)}\E to answer/, 'two empty servers wait for the third');
$c->start(3);
$c->await_reason($_, qr/has no majority.*quantadb_recover/, "n$_ names the recovery function") for 1, 2;
$c->wait_for(sub { ($c->sql_try(3, "SELECT quantadb_recover('shop')"))[2] !~ /ERROR/ }, 30, 'n3 recovers');
$primary = $c->await_cluster(1, 2, 3);
isnt($c->status($primary)->{cluster_id}, $id, 'after the recovery they join by themselves');
is($c->sql($primary, 'SELECT i FROM own'), 3, 'and the data is there');

my $lost = $primary == 1 ? 2 : 1;
$c->stop($lost);
remove_tree($c->node($lost)->{data});
$c->create_with_data($lost, 'CREATE PUBLICATION own');
$c->await_reason($lost, qr/has data of its own/, 'a server with other data does not join');
is($c->sql($lost, 'SELECT pubname FROM pg_publication'), 'own', 'and keeps it');

done_testing();
