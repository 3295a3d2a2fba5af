# A member that starts late or not at all delays the wake only briefly, and is started in the end.
use strict;
use warnings;
use QuantaSession qw(query);
use QuantaSleep;
use Test::More;

my $c = QuantaSleep->new_cluster(n => 3);
my ($r, $dir) = ($c->{router}, $c->{dir});
my $session = $c->session;
my $primary = $c->await_primary;
my $missing = $primary % 3 + 1;
$session->sql($_) for 'CREATE TABLE t AS SELECT 1 AS x', 'DELETE FROM t', q{SELECT quantadb_set('open_timeout', '60s')};

sub sleep_once
{
	$c->configure_sleep(sleep_after => '300ms');
	$c->await_sleep;
	$c->configure_sleep(sleep_after => '1h');
	return;
}

# The primary starts once the others have a Raft leader that has missed it.
sleep_once();
my $stopped_cleanly = `$ENV{PG_BINDIR}/pg_controldata $dir/n$primary` =~ /state: *shut down$/m;
my %logged = map { $_ => length $c->log_of($_) } grep { $_ != $primary } $c->all;
$c->before_each(wake => "while [ \$n = n$primary -a ! -e $dir/go ]; do sleep 0.1; done");
$session->put(query(q{SELECT n_tup_del FROM pg_stat_user_tables WHERE relname = 't'}));
my $began = time;
$c->wait_for(sub { grep { substr($c->log_of($_), $logged{$_}) =~ /Transitioning to LEADER/ } keys %logged }, 60, 'a Raft leader');
$c->wait_for(sub { (($c->http($r, '/cluster/journal'))[1] // '') =~ /"node_lost"/ }, 60, 'the primary is missed');
QuantaSleep::write_file("$dir/go", '');
my $released = time;
my $answer = $session->answer;
SKIP:
{
	skip 'the machine is too slow for the waits, which are limited', 1
	  if $answer !~ /D:1 / && (!$stopped_cleanly || time - $began > 19 || time - $released > 4);
	like($answer, qr/D:1 /, 'the statistics survive a late start of the primary');
}
$c->wait_complete;

for my $status (1, 0)
{
	sleep_once();
	$c->before_each(wake => "[ \$n != n$missing ] || exit $status");
	is($session->sql('SELECT 1'), 1, "a majority serves although the wake command leaves a member out and exits with $status");
	$c->wait_for(sub { $c->problems =~ /wake_incomplete/ }, 120, 'the problem is reported');
	if ($status == 1)
	{
		$c->stop($r);
		$c->start($r);
	}
	$c->before_each(wake => '');
	$c->wait_for(sub { $c->postmaster($missing) }, 120, 'the member is started');
	$c->wait_complete;
	$c->becomes(sub { $c->metric('wake_failures') }, 0, 'the wake is complete');
}

sleep_once();
$c->start($_) for grep { $_ != $missing } $c->all;
$c->becomes(sub { $c->postmaster($missing) ? 'runs' : 'stopped' }, 'runs', 'a wake that an administrator has begun is completed');
done_testing();
