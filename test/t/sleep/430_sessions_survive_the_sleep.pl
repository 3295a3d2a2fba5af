# An idle cluster stops, a request or a login starts it, and open sessions keep their state.
use strict;
use warnings;
use QuantaSession qw(execute parse query sync);
use QuantaSleep;
use Test::More;

my $c = QuantaSleep->new_cluster(n => 3);
my $r = $c->{router};
my $session = $c->session;
$session->sql($_) for 'CREATE TABLE t (x int)', q{SET work_mem = '17MB'},
  'CREATE SEQUENCE a START 5 CACHE 10; CREATE SEQUENCE b START 70', q{SELECT nextval('a'), nextval('b')};
my $staging = $c->session;
$staging->sql('CREATE UNLOGGED TABLE u (id serial); INSERT INTO u DEFAULT VALUES; DISCARD SEQUENCES');
$session->put(parse('add', 'INSERT INTO t VALUES ($1)'), sync())->answer;
is($c->sleep_status('state'), '', 'sleep is off by default');

$c->configure_sleep(sleep_after => '300ms');
$c->await_sleep;
is($c->running, 0, 'the servers have stopped');
like(join(' ', $c->http($r, '/readiness')), qr/^200 .*"asleep": true/, 'the router member is ready');
is($c->metric('asleep'), 1, 'and its metric says that the cluster is asleep');
is($session->put(execute('add', 1), sync())->answer, '2 C:INSERT 0 1 Z:I', 'a prepared statement wakes the cluster');
is($session->sql('SHOW work_mem'), '17MB', 'the session has its settings');
is($session->sql(q{SELECT currval('a'), lastval()}), '5|70', 'and its sequence values');

# The command waits before it stops anything.
$c->await_sleep;
my $second = $c->session;
is($second->sql('BEGIN; SELECT count(*) FROM t'), 1, 'a login wakes the cluster');
$c->before(sleep => "until [ -e $c->{dir}/go ]; do sleep 0.05; done");
$second->sql('COMMIT');
$c->wait_for(sub { $c->sleep_status('state') eq 'stopping' }, 60, 'the next stop begins');
$c->becomes(sub { ($c->sql_try($_, 'SELECT 1'))[2] }, qr/the cluster is idle and is being stopped/, "n$_ refuses a direct login during the stop") for 1, 2;
my $wakes = $c->calls('wake');
$session->put(execute('add', 2), sync());

# On a slow machine, the request ends the stop.
$c->becomes(sub { $c->metric('router_waiting_clients') || $c->calls('wake') > $wakes }, 1, 'a request waits for the stop');
QuantaSleep::write_file("$c->{dir}/go", '');
is($session->answer, '2 C:INSERT 0 1 Z:I', 'and then succeeds');
cmp_ok($c->calls('wake'), '>', $wakes, 'after a wake');
is($session->sql(q{SELECT currval('a'), lastval(), nextval('a') > 14}), '5|70|t',
	'sequence values survive a second sleep, and the cached ones are skipped');
is($staging->sql('INSERT INTO u DEFAULT VALUES; DISCARD SEQUENCES; SELECT array_agg(id) FROM u'), '{1,2}',
	'an unlogged table and its sequence survive, and so does the session that has used them');

$c->await_sleep;
$c->kill_all($r);
$c->configure_file($r, "quantadb.sleep_after = '1h'");
$c->start($r);
$c->becomes(sub { ($c->http($r, '/readiness'))[0] }, 200, 'a router member that crashed during the sleep becomes ready');
is($c->running, 0, 'without waking the cluster');
is($c->session->sql('SELECT sum(x) FROM t'), 3, 'and wakes it for a client');
$c->wait_complete;
$c->becomes(sub { $c->metric('asleep') }, 0, 'the metric follows');
done_testing();
