# A router member is refused while a member runs 0.2.0, and can join the upgraded cluster.  From then on,
# 0.2.0 cannot take part.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Test::More;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.2.0/bin/postgres';
plan(skip_all => 'release 0.2.0 needs the history of this checkout, and a PostgreSQL version that it supports') if !-e $old;

my $c = QuantaCluster->new(n => 4);
$c->{n} = 3;
$c->node($_)->{postgres} = $old for $c->all;
$c->create_first(1);
$c->sql(1, q{CREATE EXTENSION quantadb VERSION '0.2.0'});
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;

sub restart_with
{
	my ($i, $postgres) = @_;
	$c->stop($i);
	$c->node($i)->{postgres} = $postgres;
	return $c->start($i);
}

for my $i (2, 1)
{
	restart_with($i, undef);
	$c->wait_complete;
}
$c->promote(1) if $c->primary != 1;
$c->wait_complete;
my $request = q{SELECT quantadb_join_token('router')};
like(($c->sql_try(1, $request, timeout => 60))[2], qr/older version of quantadb.*router member needs 0\.3\.0/s,
	'no token is created while a member runs 0.2.0');

restart_with(3, undef);
$c->wait_complete;
my $p = $c->primary;
$c->create_first(4);
$c->sql(4, 'CREATE EXTENSION IF NOT EXISTS quantadb');
my ($code, undef, $err) = $c->ask_join(4, $p, token => $c->sql($p, $request));
is($code, 0, 'a router member joins when all are upgraded') or diag $err;
$c->becomes(sub { ($c->http(4, '/readiness'))[0] }, 200, 'it becomes ready');
is(QuantaSession->new($c, 4)->sql('SHOW quantadb.node_name'), "n$p", 'and leads to the primary');

my ($other) = $c->all_but($p);
my $log = $c->node($p)->{log};
restart_with($other, undef);
$c->wait_complete;
unlike(QuantaCluster::slurp($log), qr/is excluded from elections/, 'a restarted member is not mistaken for an old one');
restart_with($other, $old);
$c->becomes(sub { scalar(QuantaCluster::slurp($log) =~ /n$other.* is excluded from elections/) }, 1, 'a member of 0.2.0 takes no part any more');
restart_with($other, undef);
$c->wait_complete;
ok($c->write_ok($c->primary), 'until it is upgraded again');

done_testing();
