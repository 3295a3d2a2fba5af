# With the shipped files for keepalived, the clients' address stays through changes of primary.  If its machine
# vanishes, it moves, and clients that send nothing get a reset.  It does not move back.
use strict;
use warnings;
use QuantaNet;
use QuantaAddress;
use QuantaSession qw(query);
use QuantaTiming qw(timing timing_ok);
use Socket qw(inet_aton pack_sockaddr_in);
use Test::More;
use Time::HiRes qw(time);

my $SIOCOUTQ = 0x5411;

my $net = QuantaNet->new(3);

# On a busy machine, a demotion or an election can take any number of checks.
my $address = QuantaAddress->new($net, quick => timing(), failed_checks => 120);
my $c = $address->{cluster};

is(QuantaAddress::output_of($address->enter(1), 'sh', '-c', '/usr/sbin/keepalived --config-test 2>&1; echo $?'),
	"0\n", 'keepalived accepts the configuration');
like($address->check(1, 'db.example', 9432, 8432), qr/^[1-9]\d* usage: /, 'the check refuses a name as the address');
like($address->check(1, QuantaAddress::HOST, 9, 8432), qr/^1 the router does not answer on port 9;/,
	'and fails without a router');

my $direct = QuantaAsyncSession->new($net->host(1), $c->node(1)->{sql}, database => 'postgres');
QuantaCluster::append_file("$c->{dir}/events", qq{INSTANCE "quantadb" BACKUP 200\n});
QuantaCluster::run_ok($address->enter(1), '/etc/keepalived/quantadb-reset.pl',
	$net->host(1), 9433, QuantaAddress::TEST_HOST, "$c->{dir}/events");
is($direct->ask('SELECT 1'), 'T D:1 C:SELECT 1 Z:I', "given the machine's own address, the script closes nothing");
close $direct->{socket};

my $idle = $address->session;
$idle->sql('CREATE TABLE t (x int PRIMARY KEY)');
$c->promote(2);
$idle->sql('INSERT INTO t VALUES (1)');
$c->wait_complete;
$c->kill_all(2);
$idle->sql('INSERT INTO t VALUES (2)');
$c->start(2);
$c->wait_complete;
$c->promote(1) if $c->await_primary != 1;
$c->wait_complete;
$idle->sql('INSERT INTO t VALUES (3)');
$address->await_state($_, 'BACKUP') for 2, 3;
is(join(' ', $address->states(1)) =~ s/.*?MASTER//r, '', 'n1 keeps the address through a switchover and a failover');
is($address->takeovers, 1, 'and no other machine takes it');

# No list of established connections has this one, so only its SYN can have been reported.
my $refused = IO::Socket::INET->new(Proto => 'tcp', LocalAddr => QuantaAddress::TEST_HOST, LocalPort => 9999)
  or die "could not create a socket: $!";
ok($address->announced(sub { connect($refused, pack_sockaddr_in(9, inet_aton(QuantaAddress::HOST))); $refused }),
	'the peers learn of a connection as it is opened');

# A request that is not acknowledged yet would be retransmitted, and get its reset in that way.
my $waiting = $address->session->put(query('SELECT pg_sleep(600)'));
for my $session ($idle, $waiting)
{
	my $unsent = pack('i', 0);
	$c->wait_for(sub { ioctl($session->{socket}, $SIOCOUTQ, $unsent) && !unpack('i', $unsent) }, 30, 'an ACK');
}

my $began = time;
$net->unplug(1);
is($waiting->poll(60), 'closed', 'a client that waits for an answer learns that the machine has vanished');
is($idle->poll(60), 'closed', 'so does an idle client');

# A router refuses logins if the failover takes long, as it does with the timeouts that allow for stalls.
my $session;
$c->wait_for(sub { $session = $address->session }, 60, 'a login through the address');
$session->sql('INSERT INTO t VALUES (4)');
timing_ok(time - $began, '<=', 1.5, 'seconds until the next commit, although the machine was also the primary');
my $holder = $address->await_move(1);

$net->plug(1);
$c->wait_complete(120);
$address->await_state(1, 'BACKUP');

# A machine that preempts would do so after four heartbeats at most.
is($session->poll(timing() ? 2 : 9), undef, 'the return of the machine with the highest priority ends no session');
is(join(' ', $address->holders), $holder, 'the address stays');
is($session->sql(q{SELECT string_agg(x::text, ' ' ORDER BY x) FROM t}), '1 2 3 4', 'every row is there');
done_testing();
