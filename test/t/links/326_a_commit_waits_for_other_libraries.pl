# A library that is loaded before QuantaDB, as Citus is, can be canceled while it prepares a commit,
# and never learns of a commit that is not on a quorum.
use strict;
use warnings;
use QuantaCluster;
use QuantaCommitHooks qw(new_hooked_cluster);
use QuantaSession qw(query parse execute sync);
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

# Citus repeats the worker's error as a warning, adds one of its own, and may raise an error.
my $shard_failed = q{RAISE 'could not commit transaction for shard 1 on at least one active node' USING ERRCODE = 'XX000';};
$c->sql(1, $_) for 'ALTER SYSTEM SET log_min_messages = log', 'SELECT pg_reload_conf()';
$c->sql_becomes(1, 'SHOW log_min_messages', 'log', 'warnings are not logged');
$session = QuantaSession->new($c, 3);
$session->sql('SET client_min_messages = error');
for my $case ([ '40001', '', '08007' ], [ '40001', $shard_failed, '40001' ], [ '08006', $shard_failed, '08007' ])
{
	my ($answer, $error, $expected) = @$case;
	$session->sql("BEGIN; INSERT INTO t VALUES ('failed'); SET LOCAL commit_hooks.before = \$a\$DO \$\$ BEGIN "
		  . "RAISE WARNING USING ERRCODE = '$answer'; RAISE WARNING 'failed to commit transaction on localhost:9501'; $error END \$\$\$a\$");
	is($session->ask('COMMIT'), "N N E:$expected Z:I", "a worker answers COMMIT with $answer, and the library " . ($error ? 'fails' : 'only warns'));
}
my $fail = q{SELECT set_config('commit_hooks.after', 'fail', true)};
is($session->ask($fail), 'T D:fail N E:08007 Z:I', 'a warning after the local commit');
is($session->put(parse('', $fail), execute(''), sync())->answer, '1 2 D:fail C:SELECT 1 N E:08007 Z:I', 'with the extended protocol');
like(($c->sql_try(1, $fail))[2], qr/ERROR:  08007/, 'in a direct session');
is($session->sql('SELECT count(*), current_setting($$client_min_messages$$) FROM t'), '0|error', 'nothing is left of these');
$c->sql(1, $_) for 'ALTER SYSTEM RESET log_min_messages', 'SELECT pg_reload_conf()';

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
