# Clients are served although a command hangs or reports a false success, and failing direct logins are not use.
use strict;
use warnings;
use QuantaSleep;
use Test::More;

my $c = QuantaSleep->new_cluster(n => 3);
my $dir = $c->{dir};
my $session = $c->session;
my $until_go = "until [ -e $dir/go ]; do sleep 0.1; done";
$session->sql('CREATE TABLE t (x text)');

# No case may pass by means of this timeout.
$c->configure_sleep(sleep_timeout => '1h');

sub begin_stop
{
	my $calls = $c->calls('sleep');
	unlink "$dir/go";
	$c->configure_sleep(sleep_after => '300ms');
	$c->wait_for(sub { $c->calls('sleep') > $calls }, 120, 'the sleep command runs');
	$c->configure_sleep(sleep_after => '1h');
	return;
}

sub await_wake { return $c->wait_for(sub { $c->sleep_status('state') eq 'awake' }, 120, 'the wake has ended') }

for my $role (qw(primary replica))
{
	my $primary = $c->await_primary;
	my $stuck = $role eq 'primary' ? $primary : $primary % 3 + 1;
	$c->before_each($_ => "[ \$n != n$stuck ] || $until_go") for qw(sleep wake);
	begin_stop();
	$c->wait_for(sub { $c->running == 1 }, 120, 'the others have stopped');
	is($session->sql("INSERT INTO t VALUES ('$role') RETURNING x"), $role, "a client writes although both commands hang on the $role");
	$c->becomes(sub { $c->problems }, qr/sleep_failed/, 'and the problem is reported');
	QuantaSleep::write_file("$dir/go", '');
	await_wake();
	$c->wait_complete;
}
$c->before_each($_ => '') for qw(sleep wake);

begin_stop();
$c->await_sleep;
$c->before(wake => "[ -e $dir/go ] || { touch $dir/go; exit 0; }");
is($session->sql('SELECT count(*) FROM t'), 2, 'a wake command that succeeds without starting anything is repeated');
await_wake();
$c->wait_complete;
$c->becomes(sub { $c->problems }, qr/^(?!.*sleep_failed)/, 'a complete stop ends the problem');

$c->before($_ => 'exit 0') for qw(sleep wake);
begin_stop();
is($session->sql('SELECT 1'), 1, 'a client is served after a sleep command that has not taken effect');
await_wake();
$c->becomes(sub { $c->problems }, qr/sleep_failed/, 'which is reported');
$c->stop($_) for $c->all;
$c->before($_ => '') for qw(sleep wake);
$c->wait_for(sub { $c->running == 3 }, 120, 'the servers are started');
$c->wait_complete;
is($c->session->sql('SELECT count(*) FROM t'), 2, 'and its late effect is undone');

undef $session;
my $calls = $c->calls('sleep');
my $refusal = sub { return (QuantaCluster::psql($c->conninfo(1) . ' dbname=missing', 'SELECT 1'))[2] };
like($refusal->(), qr/"missing" does not exist/, 'this direct login fails after its authentication');
$c->configure_sleep(sleep_after => '5s');
$c->wait_for(sub { $refusal->(); $c->calls('sleep') > $calls }, 120, 'the sleep command runs');
$c->await_sleep;
is($c->running, 0, 'and does not keep the cluster awake');
done_testing();
