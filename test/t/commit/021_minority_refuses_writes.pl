# A primary that has lost both other nodes acknowledges nothing and, when its lease
# has run out, refuses; with one of them back it goes on.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(sleep time);

my $c = QuantaCluster->new_cluster(n => 3);
my $p = $c->primary;
my @others = grep { $_ != $p } $c->all;
$c->sql($p, 'CREATE TABLE m (x int)');

# Others that stand still for a moment are waited for, although the lease has run out.
$c->sql($p, "SELECT quantadb_set('failover_timeout', '1min')");
my ($say, $heard) = ("SELECT 'here';\n", '');
my $session = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-A', '-t', '-d', $c->conninfo($p) ], '<', \$say, '>', \$heard, '2>&1');
$c->wait_for(sub { $session->pump_nb; $heard =~ /here/ }, 30, 'a session');
$c->freeze($_) for @others;
$c->wait_for(sub { ($c->http($p, '/primary'))[0] == 503 }, 30, 'the fence');
$say = "INSERT INTO m VALUES (0);\n";
$c->wait_for(sub { $session->pump_nb; !length $say }, 30, "psql has it");
sleep 0.3;
$c->thaw($_) for @others;
$session->finish;
like($heard, qr/here\nINSERT 0 1\n/, 'a short fence costs no error');
$c->be_patient($p);

$c->kill_all($_) for @others;

# What is sent at once may wait for a quorum, but must not be acknowledged.
my ($code, $out, $err) = $c->sql_try($p, 'INSERT INTO m VALUES (1)', timeout => 4);
isnt($code, 0, 'no acknowledgement without a quorum');

# Of one that waited in vain nobody knows, and of one that was refused everybody does.
my ($row, @refused) = (100);
$c->wait_for(
	sub {
		$row++;
		($code, $out, $err) = $c->sql_try($p, "INSERT INTO m VALUES ($row)", timeout => 10);
		push @refused, $row if $code != 0 && $err =~ /\b(25006|57P03)\b/;
		return @refused;
	},
	30, 'writes are refused');
pass('a minority refuses writes');
my $state;
$c->wait_for(sub { $state = $c->state_now($p) }, 30, "n$p answers");
isnt($state, 'primary', 'and does not call itself primary');
$c->becomes(sub { ($c->http($p, '/primary'))[0] }, 503, 'nor does /primary');
($code) = $c->psql_rw('INSERT INTO m VALUES (3)', timeout => 60);
isnt($code, 0, 'libpq finds nobody that takes writes');

$c->start($others[0]);
$c->wait_for(sub { my ($code) = $c->psql_rw('INSERT INTO m VALUES (4)', timeout => 60); $code == 0 },
	60, 'writes with two of three');
pass('two of three go on');
my $now = $c->await_primary;
is($c->sql($now, 'SELECT count(*) FROM m WHERE x IN (' . join(', ', 3, @refused) . ')'), '0', 'what was refused is not there');
cmp_ok($c->sql($now, 'SELECT count(*) FROM m WHERE x = 4'), '>=', 1, 'what was acknowledged is');

# ---- an epoch that stays open because its majority is gone ----
$c->start($others[1]);
$c->wait_complete;
my $next = $c->primary;
($now, my $third) = grep { $_ != $next } $c->all;
# It votes for the epoch, but reports only when its receiver has stopped writing.
$c->signal_children('STOP', $third, 'walreceiver');
my $epoch = $c->sql($next, 'SELECT epoch + 1 FROM quantadb_status()');
$c->kill_all($next);
$c->wait_for(sub { $c->sql($now, 'SELECT epoch FROM quantadb_status()') eq $epoch }, 60, 'an epoch is opened');
$c->kill_all($third);
my $line = qr/reporting WAL position for the election of epoch $epoch:/;
my $log = sub { return grep { /$line/ } split /\n/, QuantaCluster::slurp($c->node($now)->{log}) };
my $since;
$c->wait_for(sub { $since ||= time if $log->(); return $since && time > $since + 3 }, 60, "n$now reports for seconds");
is(scalar($log->()), 1, 'and says so once');
isnt($c->state_now($now), 'primary', 'it is no primary');

done_testing();
