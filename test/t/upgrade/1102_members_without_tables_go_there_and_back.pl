# A cluster of 0.5.0 with a witness and a router member is upgraded, and those two go back.  All keep the same state.
use strict;
use warnings;
use QuantaCluster;
use QuantaRelease;
use Test::More;

my $old = QuantaRelease->new($ENV{QUANTADB_RELEASES}, '0.5.0');
my $c = QuantaCluster->new(n => 4, postgres => $old->postgres);
$c->create_first(1);
$c->init(1);
$c->join_copy(2, 1);
$c->join_witness(3, 1);
$c->create_first(4);
$c->sql(4, 'CREATE EXTENSION IF NOT EXISTS quantadb');
$c->ask_join(4, 1, token => $c->sql(1, q{SELECT quantadb_join_token('router')}));
$old->take_over($c);

sub journal
{
	my ($i) = @_;
	return join '', map { "$_->{number} $_->{event} $_->{reason}\n" } @{ $c->journal($i) || [] };
}

sub all_work
{
	my ($p) = grep { $c->state($_) eq 'primary' } 1, 2;
	return $p && $c->state(3 - $p) eq 'replica' && $c->witness_state(3) eq 'replica'
	  && ($c->http(4, '/readiness'))[0] == 200 && $c->sql($p, 'SELECT can_lose FROM quantadb_status()') eq '1';
}

sub settle
{
	my ($name) = @_;
	$c->wait_for(\&all_work, 60, 'all members work');
	return $c->becomes(sub { my $first = journal(1); scalar grep { journal($_) eq $first } 2 .. 4 }, 3, $name);
}

sub restart_with
{
	my ($i, $postgres) = @_;
	$c->stop($i);
	$c->node($i)->{postgres} = $postgres;
	$c->start($i);
	return settle("the journals are equal after n$i has " . ($postgres ? 'gone back' : 'been upgraded'));
}

settle('the journals are equal at first');
restart_with($_, undef) for 4, 3, 1, 2;
is(QuantaRelease::cluster_version($c, 1), 6, 'the way back is open');
restart_with($_, $old->postgres) for 3, 4;
done_testing();
