# A cluster sleeps while either its server or its router member runs release 0.4.0, and both keep the same journal.
# The cluster version is raised only when both have been upgraded.
use strict;
use warnings;
use QuantaSleep;
use Test::More;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.4.0/bin/postgres';
plan(skip_all => 'release 0.4.0 needs the history of this checkout') if !-e $old;

my $c = QuantaSleep->new_cluster(n => 1, postgres => $old);
my $r = $c->{router};
delete $c->{postgres};
$c->session->sql('CREATE TABLE t (x int)');

sub entries { my ($i) = @_; return join '', map { "$_->{number} $_->{event}\n" } @{ $c->journal($i) } }

# Returns the events of one sleep with these programs.  undef stands for the current release.
sub sleep_with
{
	my ($server, $router) = @_;
	$c->stop($_) for $r, 1;
	($c->node(1)->{postgres}, $c->node($r)->{postgres}) = ($server, $router);
	$c->start($_) for 1, $r;
	$c->before_each(wake => $server ? "[ -e $c->{dir}/n1/postmaster.pid ] || exec $ENV{PG_BINDIR}/pg_ctl -s -p $old -D $c->{dir}/n1 -t 120 -l $c->{dir}/n1.log start" : '');
	$c->await_primary;
	$c->await_routers($r);
	my $session = $c->session;
	my $before = $session->sql('SELECT max(number) FROM quantadb_journal');
	$c->configure_sleep(sleep_after => '300ms');
	$c->await_sleep;
	$c->configure_sleep(sleep_after => '1h');
	$session->sql('INSERT INTO t VALUES (1)');
	my $events = sub { return join ' ', map { $_->{event} } grep { $_->{number} > $before } @{ $c->journal(1) } };
	$c->wait_for(sub { $events->() =~ /woke/ }, 60, 'the wake is recorded') if !$router;
	$c->becomes(sub { entries(1) eq entries($r) }, 1, 'both members have the same journal');
	return $events->();
}

like(sleep_with($old, undef), qr/slept.* open_epoch .*gate_open.* woke/, 'with an old server, a wake has the entries of an election');
like(sleep_with(undef, $old), qr/open_epoch .*gate_open/, 'the router member can go back, and the same holds');
unlike($c->sql(1, q{SELECT string_agg(reason, ',') FROM quantadb_journal}), qr/raised to 5/, 'the cluster version is unchanged');
unlike(sleep_with(undef, undef), qr/open_epoch|seat|gate_open/, 'after both upgrades, a wake has no such entries');
like($c->sql(1, q{SELECT string_agg(reason, ',') FROM quantadb_journal}), qr/raised to 5/, 'and the version is raised');
is($c->sql(1, 'SELECT count(*) FROM t'), 3, 'every write is there');
done_testing();
