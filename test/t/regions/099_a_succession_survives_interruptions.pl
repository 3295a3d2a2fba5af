# Nodes die in the middle of a region's recovery, and it completes without another call.  A node
# that was down follows later.  The notice of a removed member stops nobody.
use strict;
use warnings;
use QuantaRegions;
use Test::More;

my $c = QuantaRegions->new(regions => [ eu => 1, us => 3 ]);
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1, role => 'replica') for 2 .. 4;
$c->sql_becomes($_, q{SELECT count(DISTINCT node) FROM quantadb_journal WHERE reason = 'region changed'}, '4', "n$_ knows the regions") for 2 .. 4;
$c->sql(1, 'CREATE TABLE k AS SELECT 1 AS x');

sub recover { return $c->sql_try($_[0], "SELECT quantadb_recover('shop', region => 'us'" . ($_[1] // '') . ')') }
sub voters { return $c->sql(2, q{SELECT string_agg(name, ',' ORDER BY name) FROM quantadb_nodes WHERE role = 'voter'}) }

# ---- n1 is lost, and n4 is down ----
$c->wait_replayed($_, 1) for 3, 4;
$c->stop($_, 'immediate') for 3, 4;
$c->sql(1, 'INSERT INTO k VALUES (2)');
$c->wait_replayed(2, 1);
$c->stop($_, 'immediate') for 1, 2;
$c->start_with_killer(2, 'rename', 'ca.key');
$c->start(3);
$c->sql_becomes($_, 'SELECT 1', '1', "n$_ runs") for 2, 3;
like((recover(3))[2], qr/55000.*node "n4" has not reported.*HINT.*force => true/s, 'the call is refused while a node is missing');

# ---- the founder dies with half of its new keys ----
$c->stop(3, 'immediate');
my $pid = $c->postmaster(2);
$c->arm_killer;
isnt((recover(2, ', force => true'))[0], 0, 'the founder dies during the call');
$c->await_killer(2, $pid);
$c->start_with_killer(3, 'rename', 'ca.crt');
$c->sql_becomes(3, 'SELECT 1', '1', 'n3 runs');
like((recover(3))[2], qr/55000.*node "n2" has not reported.*created the new cluster already/s, 'a second call creates no second cluster');

# ---- a follower dies with half of its new certificates ----
$pid = $c->postmaster(3);
$c->arm_killer;
$c->start(2);
$c->await_killer(3, $pid);
$c->wait_for(sub { $c->write_ok(2) }, 60, 'n2 accepts writes');
like($c->log_of(2), qr/completing the interrupted creation of cluster/, 'the founder completes the recovery by itself');
$c->start($_) for 3, 4;
$c->becomes(\&voters, 'n2,n3,n4', 'the interrupted node and the absent one become voters');
$c->sql_becomes($_, 'SELECT count(*) FROM k', '2', "n$_ has all rows") for 3, 4;
$c->stop($_, 'immediate') for 2 .. 4;

# ---- the former cluster removes the region before it hears of the successor ----
$c->start(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 accepts writes');
$c->sql(1, "SELECT quantadb_remove('n$_')") for 2, 3;
$c->start($_) for 2, 3;
$c->becomes(sub { $c->log_of($_) }, qr/WARNING:.*node "n1" of the former cluster rejected the notice of succession: the sender was removed/,
	"the notice of n$_, which was removed, is rejected") for 2, 3;
ok($c->write_ok(1), 'n1 still accepts writes');

# ---- n4 is still a member there, but offers the notice with another key ----
my $key = $c->node(4)->{data} . '/quantadb/pgsql_tmp_keys/former.key';
rename($key, "$key.saved") or die "$key: $!";
link($c->node(3)->{data} . '/quantadb/pgsql_tmp_keys/former.key', $key) or die "$key: $!";
$c->start(4);
$c->becomes(sub { $c->log_of(1) }, qr/rejected a notice .*: the sender does not have the key/, 'a notice under another member\'s name is rejected');
ok($c->write_ok(1), 'n1 still accepts writes');

$c->stop(4, 'immediate');
rename("$key.saved", $key) or die "$key: $!";
$c->start(4);
$c->sql_becomes(1, 'SELECT pg_is_in_recovery()', 't', 'with its own key, n4 stops n1');
done_testing();
