# The line between two regions is cut, and one call makes the standby region a cluster of its own.
# When the line heals, the former cluster stops for good, and its members join by a rewind.
use strict;
use warnings;
use QuantaNet;
use QuantaRegions;
use Test::More;

my $c = QuantaRegions->new(regions => [ eu => 3, us => 3 ], networks => 1, conf => "quantadb.http_tls = off\n");
my @eu = $c->nodes_in('eu');
my @us = $c->nodes_in('us');
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1, role => $_ <= 3 ? 'voter' : 'replica') for 2 .. 6;
my $old = $c->wait_voters('eu');

sub rows { return $c->sql($_[0], q{SELECT string_agg(x, ',' ORDER BY x) FROM k}) }
sub routed { return QuantaCluster::psql($c->conninfo_routed($_[0]), $_[1]) }
sub why_not { return $c->sql($_[0], 'SELECT why_not FROM quantadb_status()') }

$c->sql_becomes($_, q{SELECT count(DISTINCT node) FROM quantadb_journal WHERE reason = 'region changed'}, '6', "n$_ knows the regions") for @us;
$c->sql($old, q{CREATE TABLE k (x text); INSERT INTO k VALUES ('all')});
$c->sql($old, q{SELECT pg_create_physical_replication_slot('outside', true)});
$c->sql_becomes($_, q{SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'outside'}, '1', "n$_ has the slot") for @us;

# ---- refusals ----
for my $case (
	[ 4, q{'shop', region => 'us', force => true}, qr/55000.*majority of voters is reachable.*HINT.*quantadb_promote_region/s ],
	[ 4, q{'shop', region => 'asia'}, qr/55000.*region "asia" has no data nodes/s ],
	[ 1, q{'shop', region => 'us'}, qr/55000.*not a data node of region "us".*HINT.*"n4"/s ],
	[ 4, q{'shop', region => ''}, qr/22023.*invalid region name/s ],
	[ 4, q{'shop', region => NULL}, qr/22004.*region/s ])
{
	like(($c->sql_try($case->[0], "SELECT quantadb_recover($case->[1])"))[2], $case->[2], "refused on n$case->[0]: $case->[1]");
}

# ---- the line is cut while n4 lacks a commit; both sides write ----
$c->stop(4, 'immediate');
$c->sql($old, q{INSERT INTO k VALUES ('not on n4')});
$c->sql_becomes($_, 'SELECT count(*) FROM k', '2', "n$_ has the commit") for 5, 6;
$c->cut_line('us');
$c->start(4);
$c->sql($old, "INSERT INTO k VALUES ('lost $_')") for 1 .. 3;
$c->promote(2);
$c->wait_for(sub { $c->write_ok(2) }, 60, 'the former cluster has a new primary');
$c->sql_becomes($_, q{SELECT count(*) FROM quantadb_nodes WHERE role = 'voter' AND connected}, '0', "n$_ reaches no voter") for @us;
like(($c->sql_try(4, q{SELECT quantadb_promote_region('us')}))[2], qr/HINT.*quantadb_recover/, 'a swap is refused, also after a restart');

my (undef, $id, $err) = $c->sql_try(4, q{SELECT quantadb_recover('shop', region => 'us')});
like($id, qr/^[0-9a-f-]{36}$/, 'the call returns the new ID') or diag($err);
like($err, qr/NOTICE.*DETAIL:\s+Node "n[56]" becomes the primary.*lost/s, 'a node with more WAL is the founder');
my $new;
$c->becomes(sub { ($new) = grep { $c->state($_) eq 'primary' } @us; $new ? 1 : 0 }, 1, 'the region has a primary');
$c->sql_becomes($new, q{SELECT string_agg(name || ' ' || role, ',' ORDER BY name) FROM quantadb_nodes},
	'n4 voter,n5 voter,n6 voter', 'all of its nodes vote');
is((routed($new, q{INSERT INTO k VALUES ('new')}))[0], 0, 'it accepts writes');
my $expected = 'all,new,not on n4';
$c->becomes(sub { (routed($_, q{SELECT count(*), pg_is_in_recovery() FROM k}))[1] }, '3|f', "the router of n$_ leads to it") for @us;
$c->becomes(sub { rows($_) }, $expected, "n$_ has everything that had reached the region") for @us;
is(($c->http(2, '/primary'))[0], 200, 'the former cluster still has a primary');

# ---- the founder fails, and the line heals while n3 is down ----
my $founder = $new;
$c->wait_for(sub { $c->sql($new, 'SELECT can_lose FROM quantadb_status()') eq '1' }, 60, 'the region tolerates a failure');
$c->kill_all($founder);
$c->wait_for(sub { ($new) = grep { $_ != $founder && $c->state($_) eq 'primary' } @us }, 60, 'the new cluster fails over');
is($c->sql($new, q{SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'outside'}), '1', 'the slot has survived');
$c->stop(3, 'immediate');

# Only n1 becomes reachable, so the primary n2 depends on n1 to pass the notice on.
for my $i (@us)
{
	$c->net->inside($i, qw(iptables -I INPUT -s), $c->net->host(1), qw(-j ACCEPT));
	$c->net->inside($i, qw(iptables -I OUTPUT -d), $c->net->host(1), qw(-j ACCEPT));
}
$c->becomes(sub { why_not($_) }, qr/superseded by cluster $id/, "n$_ stops by itself") for 1, 2;
$c->sql_becomes(2, 'SELECT pg_is_in_recovery()', 't', 'the former primary becomes a standby');
$c->wait_for(sub { ($c->http(2, '/primary'))[0] != 0 }, 30, 'n2 answers HTTP requests');
is(($c->http(2, '/primary'))[0], 503, '/primary says so');
isnt((routed($_, q{INSERT INTO k VALUES ('never')}))[0], 0, "the router of n$_ accepts no writes") for 1, 2;
$c->heal_line;
$c->start($_) for 3, $founder;
$c->becomes(sub { why_not(3) }, qr/superseded by cluster $id/, 'a node that returns alone stops too');

$c->cut_line('us');
$c->kill_all($_) for 1, 2;
$c->start($_) for 1, 2;
$c->becomes(sub { why_not($_) }, qr/superseded by cluster $id/, "n$_ remembers it after a restart") for 1, 2;
ok(!$c->write_ok($_), "n$_ accepts no writes") for @eu;
$c->heal_line;
$c->sql_becomes($new, q{SELECT count(DISTINCT node) FROM quantadb_journal WHERE event = 'superseded'}, qr/^[1-3]$/, 'the journal records it');

# ---- the way back ----
like(($c->ask_join(1, $new, keep => 1))[2], qr/55000.*HINT.*discard_local_data/s, 'a join does not discard commits unasked');
for my $i (@eu)
{
	my (undef, undef, $error) = $c->ask_join($i, $new, token => $c->sql($new, q{SELECT quantadb_join_token('replica')}));
	unlike($error, qr/ERROR/, "n$i joins");
}
for my $i (@eu)
{
	$c->wait_for(sub { $c->state($i) eq 'replica' }, 90, "n$i streams");
	$c->becomes(sub { rows($i) }, $expected, "n$i has the new cluster's data");
	like($c->sql($i, 'SELECT transactions, relations FROM quantadb_lost_writes'), qr/^(?:[3-9]|\d\d)\|/, "n$i reports the lost commits");
}
$c->sql_becomes($new, q{SELECT count(DISTINCT node) FROM quantadb_journal WHERE event = 'rewind_done'}, '3', 'they were rewound');
is($c->sql($new, q{SELECT count(*) FROM quantadb_journal WHERE event LIKE 'clone%'}), '0', 'and not cloned');
$c->becomes(sub { (routed(2, 'SELECT pg_is_in_recovery()'))[1] }, 'f', 'their routers lead to the new primary');
$c->becomes(sub { scalar grep { -e $c->node($_)->{data} . '/quantadb/pgsql_tmp_keys/former.key' } @us },
	0, 'the offers have ended');
done_testing();
