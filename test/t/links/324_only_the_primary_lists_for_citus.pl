# A node whose list of prepared transactions may be incomplete does not show it to Citus (I19).
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Test::More;

# The placeholder stands in for Citus.
my $conf = "citus.version = '14.0.1'\nmax_prepared_transactions = 10\nquantadb.router_timeout = 2min";
my $c = QuantaCluster->new_cluster(n => 3, conf => $conf);
$c->await_routers;
$c->sql(1, q{BEGIN; CREATE TABLE t (); PREPARE TRANSACTION 'citus_0_1_2_3'});
my $list = q{SELECT gid FROM pg_prepared_xacts WHERE gid LIKE 'citus\_0\_%' AND database = current_database()};
my $name = 'citus_internal gpid=10000000001';
my $refused = qr/25006: cannot list prepared transactions for Citus/;

sub ask_as
{
	my ($application, $i, $sql) = @_;
	my (undef, $out, $err) = QuantaCluster::psql($c->conninfo($i) . " application_name='$application'", $sql);
	return $err || $out;
}

is(ask_as($name, 1, $list), 'citus_0_1_2_3', 'the primary answers');
like(ask_as($name, 2, $list), $refused, 'a replica refuses');
is(ask_as($name, 2, 'SELECT count(*) FROM pg_database WHERE datname = current_database()'), 1, 'it answers other queries of Citus');
is(ask_as('psql', 2, $list), '', 'and this query of other clients');

my $routed = QuantaSession->new($c, 3, application_name => $name);
$c->promote(2);
is($routed->sql($list), 'citus_0_1_2_3', 'a routed session gets the list from the new primary');
$c->wait_complete;
like(ask_as($name, 1, $list), $refused, 'the former primary refuses');

# Until its lease would have expired, n2 still accepts writes, and could have a successor all the same.
$c->freeze($_) for 1, 3;
$c->becomes(sub { ask_as($name, 2, $list) }, $refused, 'a primary that cannot reach a majority refuses');
$c->becomes(sub { $c->state(2) }, 'fenced', 'it is fenced');
like(ask_as($name, 2, $list), $refused, 'and still refuses');
is(ask_as('psql', 2, $list), 'citus_0_1_2_3', 'an administrator can look');
$c->thaw($_) for 1, 3;
$c->becomes(sub { ask_as($name, $c->await_primary, $list) }, 'citus_0_1_2_3', 'the list returns with the majority');

done_testing();
