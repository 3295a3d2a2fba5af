# A library that is loaded before QuantaDB, as Citus is, can be canceled while it prepares a commit,
# and never learns of a commit that is not on a quorum.
use strict;
use warnings;
use QuantaCluster;
use QuantaCommitHooks qw(new_hooked_cluster);
use QuantaSession qw(query);
use Test::More;

my $c = new_hooked_cluster();
$c->sql(1, 'CREATE TABLE t (x text)');
my $waiting = 'SELECT pid FROM pg_stat_activity WHERE wait_event = ';
my $session = QuantaSession->new($c, 3);

sub commit_until
{
	my ($event, $setup) = @_;
	$session->sql("BEGIN; $setup");
	$session->put(query('COMMIT'));
	$c->wait_for(sub { $c->sql(1, "$waiting '$event'") ne '' }, 30, "the commit waits in $event");
	return $c->sql(1, "$waiting '$event'");
}

my $slow = q{INSERT INTO t VALUES ('canceled'); SET LOCAL commit_hooks.before = 'SELECT pg_sleep(600)'};
commit_until('PgSleep', $slow);
$session->cancel;
is($session->answer, 'E:57014 Z:I', 'a COMMIT that waits in the library is canceled');
$c->sql(1, 'SELECT pg_terminate_backend(' . commit_until('PgSleep', $slow) . ')');
is($session->answer, 'FATAL:57P01 closed', 'or terminated');
is($c->sql(1, 'SELECT count(*) FROM t'), 0, 'and rolled back');

sub decide { my ($x) = @_; return "SET LOCAL commit_hooks.before = \$\$INSERT INTO t VALUES ('$x')\$\$; SET LOCAL commit_hooks.after = '$x'" }
sub told { return join(' ', QuantaCluster::slurp($c->node(1)->{log}) =~ /after the commit: (\w+)/g) }

$session = QuantaSession->new($c, 3);
$c->signal_receivers('STOP', 1);
my $pid = commit_until('SyncRep', decide('kept'));
$c->sql(1, "SELECT pg_cancel_backend($pid)");
like(QuantaCluster::slurp("/proc/$pid/status"), qr/^ShdPnd:\s*0*2$/m, 'a cancel does not reach the wait for the quorum');
$c->signal_receivers('CONT', 1);
is($session->answer, 'C:COMMIT Z:I', 'the commit completes');
is(told(), 'kept', 'and the library is told');

$c->signal_receivers('STOP', 1);
commit_until('SyncRep', decide('doubtful'));
$c->kill_postmaster(1);
is(told(), 'kept', 'it is not told if the death of the postmaster ends the wait');
$c->signal_receivers('CONT', 1);

done_testing();
