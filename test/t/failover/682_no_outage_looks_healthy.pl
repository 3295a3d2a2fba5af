# A primary steps down if its shared memory segments are gone.  A standby that streams, but accepts no sessions, fails
# its health checks and gets no ready links.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaBench;
use QuantaBroken;
use QuantaSession;
use Test::More;

my $c = QuantaBroken->new_cluster(n => 3, conf => "max_connections = 80\n");
my $old = $c->await_eligible;

# Every login needs the segments that hold the cumulative statistics.
my $maps = $c->sql($old, q{SELECT pg_read_file('/proc/self/maps')});
ok(unlink($maps =~ m{(/dev/shm/PostgreSQL\.\d+)}g), 'the segments are removed');
like((QuantaCluster::psql($c->conninfo($old), 'SELECT 1'))[2], qr/could not open shared memory segment/, 'no login works');
$c->steps_down($old, qr/^logins fail: .*shared memory/, 'the primary steps down');

# A standby cannot take a snapshot while a transaction with so many subtransactions is open.
my $p = $c->await_eligible;
my ($closed, $open) = $c->all_but($p);
$c->sql($p, 'CREATE TABLE t (x int)');
my $session = QuantaAsyncSession->new(@{ $c->node($p) }{qw(host sql)});
$session->sql('BEGIN;' . 'SAVEPOINT s; INSERT INTO t VALUES (1);' x 70);
$c->sql($p, 'CHECKPOINT');
$c->wait_replayed($closed, $p);
$c->sql($closed, 'CHECKPOINT');
$c->stop($closed);
$c->pg_ctl($closed, '-W', '-l', $c->node($closed)->{log}, 'start');
for my $path ('/replica', '/readiness')
{
	$c->becomes(sub { join ' ', grep { defined } $c->http($closed, $path) }, qr/^503 .*does not accept sessions yet/, "$path says why it fails");
}

$c->await_routers($p);
my @sessions = map { QuantaSession->new($c, $p) } 1 .. 55;
sub ready { return scalar QuantaBench::children_named($c, $_[0], qr/quantadb ready link/) }
$c->becomes(sub { ready($open) }, 5, 'the other standby gets ready links');
is(ready($closed), 0, 'this one gets none');

$session->sql('COMMIT');
$c->sql($p, 'CHECKPOINT');
$c->becomes(sub { ($c->http($closed, '/replica'))[0] }, 200, 'it passes when it accepts sessions');
done_testing();
