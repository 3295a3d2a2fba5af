# A swap does not take the last vote from a region that alone has the CA key.  If that region is lost
# in the middle of the swap, the other one is recovered, and can swap back later.
use strict;
use warnings;
use QuantaRegions;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaRegions->new_cluster(regions => [ eu => 1, us => 2 ]);
$c->sql(1, 'CREATE TABLE k AS SELECT 1 AS x');
# A swap that is blocked for four times this long is undone.
$c->sql(1, q{SELECT quantadb_set('open_timeout', '30s')});

my $voters = q{SELECT string_agg(name, ',' ORDER BY name) FROM quantadb_nodes WHERE role = 'voter'};

# A directory in place of the temporary file keeps n2 from storing the key.
my $obstacle = $c->node(2)->{data} . '/quantadb/pgsql_tmp_keys/ca.key.tmp';
mkdir $obstacle or die "$obstacle: $!";
my $caller = QuantaSession->new($c, 3)->put(query(q{SELECT quantadb_promote_region('us')}));
$c->sql_becomes(2, q{SELECT count(*) > 0 FROM quantadb_journal WHERE event = 'swap_blocked' AND reason LIKE '%CA key%'}, 't',
	'the swap waits for the CA key');
$c->wait_for(sub { $c->write_ok(2) }, 60, 'n2 accepts writes');
is($c->sql(2, $voters), 'n1,n2', 'the primary has moved, and both regions vote');
$c->sql(2, 'INSERT INTO k VALUES (2)');

$c->kill_all(1);
$c->sql_becomes($_, q{SELECT connected FROM quantadb_nodes WHERE name = 'n1'}, 'f', "n$_ has lost n1") for 2, 3;
rmdir $obstacle or die "$obstacle: $!";
my (undef, $id, $err) = $c->sql_try(3, q{SELECT quantadb_recover('shop', region => 'us')});
like($id, qr/^[0-9a-f-]{36}$/, 'the region is recovered during the swap') or diag($err);
unlike($caller->answer, qr/C:SELECT/, 'the caller of the swap is not told of a success');
$c->sql_becomes($_, $voters, 'n2,n3', "n$_ is in the new cluster") for 2, 3;
my $new;
$c->wait_for(sub { ($new) = grep { $c->write_ok($_) } 2, 3 }, 60, 'the new cluster accepts writes');
is($c->sql($new, 'SELECT sum(x) FROM k'), '3', 'no commit is lost');

QuantaCluster::append_file($c->node(1)->{data} . '/node.conf', "quantadb.voters = '" . $c->node(1)->{host} . ':' . $c->node(1)->{http} . "'\n");
$c->start(1);
$c->sql_becomes(1, 'SELECT why_not FROM quantadb_status()', qr/superseded by cluster $id; .*quantadb_join/,
	'the former voter stops, and says that quantadb.voters does not bring it back');
unlike(($c->ask_join(1, $new, token => $c->sql($new, q{SELECT quantadb_join_token('replica')})))[2], qr/ERROR/, 'and joins');
$c->sql($new, "SELECT quantadb_set_role('n" . (5 - $new) . "', 'replica')");
$c->sql_becomes($_, q{SELECT region, state FROM quantadb_nodes WHERE name = 'n1'}, 'eu|replica', "n$_ sees it stream") for 2, 3;
is(($c->sql_try(5 - $new, q{SELECT quantadb_promote_region('eu')}, timeout => 150))[2], '', 'nothing of the old swap prevents a new one');
is($c->wait_voters('eu'), 1, 'n1 is the primary again');
done_testing();
