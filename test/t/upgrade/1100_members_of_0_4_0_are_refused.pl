# This build and release 0.4.0 do not take part in one cluster, whichever has the majority, and the refusal names the
# release to install.  The cluster version waits for the refused member, so either side can still be changed.
use strict;
use warnings;
use QuantaCluster;
use QuantaRelease;
use Test::More;

my $old = QuantaRelease->new($ENV{QUANTADB_RELEASES}, '0.4.0');
my $c = QuantaCluster->new(n => 4, postgres => $old->postgres);
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;
$old->take_over($c);
my $refusal = qr/the node runs a release before QuantaDB 0[.]5[.]0; install 0[.]5[.]0 on all members/;

sub restart_with
{
	my ($postgres, @nodes) = @_;
	$c->stop($_) or die "could not stop n$_" for @nodes;
	$c->node($_)->{postgres} = $postgres for @nodes;
	$c->start($_) for @nodes;
	return;
}

$c->create_first(4);
$c->sql(4, 'CREATE EXTENSION quantadb; CREATE TABLE own AS SELECT 7');
like(($c->ask_join(4, 1))[2], qr/0A000: cannot join: .* before QuantaDB 0[.]5[.]0.*HINT: +Install 0[.]5[.]0/s,
	'a new server does not join an old cluster');

restart_with(undef, 3);
$c->becomes(sub { $c->log_of(3) }, qr/rejected connection from node n$_: $refusal/, "a new member refuses n$_")
  for 1, 2;
ok($c->write_ok(1), 'the old majority goes on');
restart_with($old->postgres, 3);
$c->wait_complete;
is($c->state(3), 'replica', 'and the member can go back');

restart_with(undef, 2, 1);
my $p = QuantaRelease::await_writable($c, 1, 2);
$old->update_extension($c, $p);
$c->sql_becomes($p, q{SELECT why_not FROM quantadb_nodes WHERE name = 'n3'}, $refusal,
	'a new majority goes on without the old member, and shows why');
is(QuantaRelease::cluster_version($c, $p), 2, 'the cluster version stays');
restart_with(undef, 3);
$c->wait_complete;
$c->becomes(sub { QuantaRelease::cluster_version($c, 3) }, 6, 'until that member has been upgraded');

# The request of an old server looks like any other, so it fails only at the answer.
$c->sql(4, 'DROP EXTENSION quantadb');
restart_with($old->postgres, 4);
$c->sql(4, 'CREATE EXTENSION quantadb');
like(($c->ask_join(4, $p))[2], qr/malformed response from the peer/, 'an old server does not join a new cluster');
is($c->sql(4, 'TABLE own'), 7, 'it keeps its data');
$c->sql($p, q{SELECT quantadb_remove('n4')});
is($c->sql($p, 'SELECT count(*) FROM quantadb_nodes'), 3, 'and its entry can be removed');
$c->stop(4);
done_testing();
