# Commands that fail or hang and a crash of the router member leave no cluster stopped, and an administrator's
# stop is not undone.
use strict;
use warnings;
use QuantaSession qw(query);
use QuantaSleep;
use Test::More;

my $c = QuantaSleep->new_cluster(n => 1);
my $r = $c->{router};
my $session = $c->session;
my $record = $c->node($r)->{data} . '/quantadb_witness/pg_replslot/quantadb/asleep';

sub await_calls
{
	my ($kind, $more) = @_;
	my $before = $c->calls($kind);
	return sub { $c->wait_for(sub { $c->calls($kind) >= $before + $more }, 60, "$more more calls of the $kind command") };
}

sub is_not_woken
{
	my ($name) = @_;
	my $wakes = $c->calls('wake');
	my $login = eval { $c->session; 'logged in' } // $@;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	like(join(' ', $c->calls('wake') - $wakes, $c->running, $c->metric('asleep'), $login), qr/^0 0 0 .*57P03/, $name);
	return $c->becomes(sub { ($c->http($r, '/readiness'))[0] }, 503, 'and the router member is not ready');
}

$c->before($_ => 'exit 1') for qw(sleep wake);
my $called = await_calls(wake => 1);
$c->configure_sleep(sleep_after => '300ms');
$called->();
is($session->sql('SELECT 1'), 1, 'clients are served although both commands fail');
$c->becomes(sub { ($c->sql_try(1, 'SELECT 1'))[0] }, 0, 'direct ones too');
like($c->problems, qr/sleep_failed/, 'the failed stop is reported');
$c->before($_ => '') for qw(sleep wake);
$c->await_sleep;

$c->before(wake => 'exit 1');
$called = await_calls(wake => 2);
$session->put(query('SELECT 2'));
$called->();
cmp_ok($c->metric('wake_failures'), '>', 0, 'a failed wake is counted and repeated');
is($c->metric('asleep'), 0, 'and the cluster no longer counts as asleep');
$c->before(wake => '');
like($session->answer, qr/D:2 /, 'the request succeeds with the command');

# A slow machine may also exceed this timeout with a command that works.
$c->await_sleep;
$c->before(wake => 'sleep 1000');
$c->configure_sleep(sleep_timeout => '1s');
$session->put(query('SELECT 3'));
$c->wait_for(sub { $c->log_of($r) =~ /wake_command failed: it was stopped by quantadb.sleep_timeout/ }, 60, 'the command is stopped');
$c->before(wake => "touch $c->{dir}/tried; [ -e $c->{dir}/go ] || exit 1");
$c->wait_for(sub { -e "$c->{dir}/tried" }, 60, 'no command hangs any more');
$c->configure_sleep(sleep_timeout => '2min');
$c->becomes(sub { $c->sql($r, 'SHOW quantadb.sleep_timeout') }, '2min', 'a command that hangs is stopped');
$c->before(sleep => "$ENV{PG_BINDIR}/pg_ctl -s -D $c->{dir}/n1 -t 120 stop; touch $c->{dir}/stopped; sleep 1000");
QuantaSleep::write_file("$c->{dir}/go", '');
like($session->answer, qr/D:3 /, 'and repeated');

$c->wait_for(sub { -e "$c->{dir}/stopped" }, 60, 'the next sleep command has stopped the server');
$c->kill_all($r);
$c->before(sleep => '');
$c->configure_file($r, "quantadb.sleep_after = '1h'");
$c->start($r);
$c->becomes(sub { $c->state(1) }, 'primary', 'a router member that crashed during the stop starts the cluster');
$c->wait_for(sub { $c->sleep_status('state') eq 'awake' && !-e $record }, 60, 'the wake has ended');

$c->stop(1);
is_not_woken('a cluster that was stopped while awake stays stopped');

$c->start(1);
$c->configure_sleep(sleep_after => '300ms');
$c->await_sleep;
$c->configure_sleep(wake_command => '');
$c->wait_for(sub { !-e $record }, 60, 'the record is removed');
$c->write_commands;
is_not_woken('so does one whose wake command was empty during its sleep');

$c->configure_sleep(sleep_after => '1h');
$c->start(1);
$c->configure_sleep(sleep_after => '300ms');
$c->await_sleep;
$c->kill_all($r);
$c->configure_file($r, "quantadb.sleep_after = '1h'");
$c->start($r);
$c->start(1);
$c->wait_for(sub { $c->sleep_status('state') eq 'awake' && !-e $record }, 60, 'the router member notices the start');
$c->stop(1);
is_not_woken('and one that an administrator has started and stopped');
done_testing();
