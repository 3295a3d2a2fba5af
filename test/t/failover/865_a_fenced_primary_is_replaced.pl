# A firewall closes the primary's Raft port.  Its heartbeats still reach the others, but no answer reaches it, so it
# is fenced.  The others replace it, unless failover is paused.  The simulator has the same with five voters.
use strict;
use warnings;
use QuantaNet;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time);

my $net = QuantaNet->new(3);
my $c = QuantaCluster->new_cluster(n => 3, net => $net);
my $old = $c->await_primary;
my @others = $c->all_but($old);
my $epoch = 'SELECT epoch FROM quantadb_status()';
$c->sql($old, $_) for 'CREATE TABLE t AS SELECT 1 x', 'SELECT quantadb_pause()';
my $before = $c->sql($old, $epoch);

$net->refuse($_, $old, $c->node($old)->{raft}) for @others;
$c->becomes(sub { $c->state($old) }, 'fenced', 'the primary is fenced');
my $until = time + 10;
$c->wait_for(sub { time > $until }, 30, 'more than failover_timeout passes');
is($c->sql($others[0], $epoch), $before, 'a paused cluster starts no election');

$c->sql($others[0], 'SELECT quantadb_resume()');
$c->becomes(sub { scalar grep { $c->state($_) eq 'primary' } @others }, 1, 'otherwise the others replace it')
  or die 'no failover';
my $new = $c->await_primary;
ok($c->write_ok($new), 'and writes resume');
is($c->sql($new, 'SELECT x FROM t'), 1, 'with the acknowledged row');
like($c->sql($new, "SELECT reason FROM quantadb_journal WHERE event = 'open_epoch' ORDER BY number DESC LIMIT 1"),
	qr/^primary n$old /, 'the journal names the former primary');

$net->heal;
$c->becomes(sub { $c->state($old) }, 'replica', 'which rejoins when the port is open');
done_testing();
