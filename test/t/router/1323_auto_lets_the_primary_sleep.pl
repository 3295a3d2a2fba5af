# When a session with the route auto leaves the primary, its backend there is not woken.  That backend still passes on
# a reload and a cancel request, and does not take the session for idle.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query);
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\ntimezone = UTC\n");
$c->await_routers(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
my $s = QuantaAuto->new($c, 1, 'read_consistency=session');
$s->sql('SET application_name = visitor');
my $backend = q{FROM pg_stat_activity WHERE application_name = 'visitor'};
my $pid = $c->sql(1, "SELECT pid $backend");
my $marks = 0;

# Only the primary runs SHOW.
sub visit_and_leave
{
	my $mark = 'm' . ++$marks;
	$s->sql('SHOW port');
	return $s->on_replica($mark, query("TABLE t --$mark"));
}

# A backend is always woken at its first departure.
visit_and_leave();
my $wakeups = sub { (QuantaCluster::slurp("/proc/$pid/status") =~ /^voluntary_ctxt_switches:\s+(\d+)/m)[0] };
my $before = $wakeups->();
$s->sql($_) for ('SHOW port', ('TABLE t') x 3) x 100;
timing_ok($wakeups->() - $before, '<', 130, 'wake-ups of the backend for 100 requests between reads');

visit_and_leave();
$c->sql(1, q{ALTER SYSTEM SET timezone = 'Asia/Tokyo'});
$c->sql(1, 'SELECT pg_reload_conf()');
$c->becomes(sub { $s->sql(q{SELECT 'epoch'::timestamptz}) }, '1970-01-01 09:00:00+09', 'a reload reaches the reads');

visit_and_leave() for 1, 2;
$s->put(query('SELECT pg_sleep(600)'));
$c->sql_becomes(1, "SELECT state $backend", 'active', 'a long read is shown on the primary');
$c->sql(1, "SELECT pg_cancel_backend($pid)");
like($s->answer, qr/E:57014 Z:I$/, 'and can be canceled there');

# A long read would get a stand-in, which stops the timer too.
visit_and_leave() for 1, 2;
$s->sql(q{SET idle_session_timeout = '3s'});
my $until = time + 3.2;
$s->sql('SELECT pg_sleep(0.01)') while time < $until;
is($s->ask('TABLE t'), 'T D:1 C:SELECT 1 Z:I', 'a session that reads on a replica is not idle');
done_testing();
