# A cancel key leaves a machine only encrypted, and a member that loses its vote gives up the key of the CA.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, env => sub { 'LD_PRELOAD=' . $_[0]->preload_library('plain_cancel') });

sub plain_requests { return scalar map { $c->log_of($_) =~ /sent a plain cancel request/g } $c->all }

sub is_canceled
{
	my ($router, $through, $name) = @_;
	my $session = QuantaSession->new($c, $router)->put(query('SELECT FROM pg_sleep(600)'));
	$c->wait_for(sub { $c->sql(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}) },
		60, 'a statement runs');
	$session->cancel($through);
	return is($session->answer, 'T E:57014 Z:I', $name);
}

$c->await_routers;
QuantaSession->await_forwarding($c, 3, 2);
is_canceled(2, 3, 'a cancel request goes through two routers to the primary');
is(plain_requests(), 0, 'and is never sent in plain text');
is_canceled(1, 1, "the primary's own router cancels too");
cmp_ok(plain_requests(), '>', 0, 'which needs no encryption');

sub ca_keys { return scalar(() = glob($c->node($_[0])->{data} . '/quantadb/pgsql_tmp_keys/ca.key*')) }

$c->becomes(sub { ca_keys(3) }, 2, 'a voter has the key of the CA, and a copy');
$c->sql(1, q{SELECT quantadb_set_role('n3', 'replica')});
$c->becomes(sub { ca_keys(3) }, 0, 'it removes both when it becomes a replica');
$c->make_voter(3);
$c->becomes(sub { ca_keys(3) > 0 }, 1, 'gets the key again with its vote');
$c->sql(1, q{SELECT quantadb_remove('n3')});
$c->becomes(sub { ca_keys(3) }, 0, 'and removes it when it is removed');
ok(ca_keys(1) && ca_keys(2), 'the voters keep theirs');

done_testing();
