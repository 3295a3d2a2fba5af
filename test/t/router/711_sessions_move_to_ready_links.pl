# A router with many sessions keeps processes ready on the likely successor, and its sessions move to those.
use strict;
use warnings;
use QuantaBench;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "max_connections = 80\nauthentication_timeout = 4s\nquantadb.router_ready_links = 6\n",
	conf_of => sub { $_[0] == 3 ? "quantadb.priority = 0\n" : '' });
$c->await_routers;
$c->sql(1, 'CREATE TABLE t (x int); CREATE ROLE app LOGIN');

sub ready { return QuantaBench::children_named($c, $_[0], qr/quantadb ready link/) }

# Waits until the router has six links to that node, none of which has one of these processes.
sub await_ready
{
	my ($node, @former) = @_;
	my %former = map { $_ => 1 } @former;
	$c->becomes(sub { scalar grep { !$former{$_} } ready($node) }, 6, "six processes are ready on n$node");
	$c->becomes(sub { ($c->http(3, '/metrics'))[1] }, qr/^quantadb_router_ready_links\S* 6$/m, 'the router counts them');
	return ready($node);
}

my $app = QuantaSession->new($c, 3, user => 'app');
my @sessions = map { QuantaSession->new($c, 3) } 1 .. 60;
my @stale = await_ready(2);
is(ready(1) + ready(3), 0, 'none is on the primary, or on a node that cannot be elected');
is($c->sql(2, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'}), 1, 'they take no connection slot');

my $hba = $c->node(2)->{data} . '/pg_hba.conf';
my $rules = QuantaCluster::slurp($hba);
truncate $hba, 0 or die "$hba: $!";
QuantaCluster::append_file($hba, "host all app all reject\n$rules");
$c->sql(2, 'SELECT pg_reload_conf()');
my @ready = await_ready(2, @stale);
is(scalar @ready, 6, 'a reload replaces them');
$c->sql(2, 'SELECT pg_sleep(4.2)');
is_deeply([ sort(ready(2)) ], [ sort @ready ], 'they outlast authentication_timeout');

my @open = @sessions[ 0 .. 2 ];
$_->sql('BEGIN; INSERT INTO t VALUES (1)') for @open;
$c->kill_all(1);
$app->put(query('SELECT 1'));
is($app->answer, 'FATAL:28000 closed', 'the current pg_hba.conf applies');
is($_->ask('COMMIT'), 'C:COMMIT Z:I', 'an open transaction is replayed') for @open;
my %used = map { $_->sql('SELECT pg_backend_pid()') => 1 } @sessions;
cmp_ok(scalar(grep { $used{$_} } @ready), '>=', 5, 'sessions have the processes that were ready');
is($c->sql(2, 'SELECT count(*) FROM t'), 3, 'each row is there once');

$c->start(1);
await_ready(1);
$c->stop(1);
is($c->postmaster(1), 0, 'they do not block a shutdown');
$c->start(1);
await_ready(1);
splice @sessions, 40;
$c->becomes(sub { scalar ready(1) }, 0, 'few sessions need none');
done_testing();
