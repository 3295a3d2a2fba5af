# A replica with frequent strict reads reuses the primary's answer.  It still shows every acknowledged commit, also if
# it has stopped receiving WAL, and it then delays a commit only briefly.
use strict;
use warnings;
use List::Util qw(max);
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time);

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.read_timeout = 2min\nautovacuum = off\n");

sub session
{
	my ($i, @parameters) = @_;
	return QuantaAsyncSession->new(@{ $c->node($i) }{qw(host sql)}, database => 'postgres', @parameters);
}

sub process
{
	my ($i, $title) = @_;
	return (grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ $title }
		QuantaCluster::children_of($c->postmaster($i)))[0];
}

my $writer = session(1);
$writer->sql('CREATE TABLE t AS SELECT 0 AS x');
my %readers = map { ($_ => session($_, 'quantadb.read_consistency' => 'strict')) } 2, 3;
my $increment = 'UPDATE t SET x = x + 1 RETURNING x';

my $coordinator = process(1, qr/quantadb coordinator/);
my $wakeups = sub { (QuantaCluster::slurp("/proc/$coordinator/status") =~ /^voluntary_ctxt_switches:\s+(\d+)/m)[0] };
my $before = $wakeups->();
$readers{2}->sql('TABLE t') for 1 .. 300;
timing_ok($wakeups->() - $before, '<', 100, 'wake-ups of the primary for 300 strict reads');

my @missed;
for (1 .. 100)
{
	$readers{$_}->sql('TABLE t') for (2, 3) x 3;
	my $x = $writer->sql($increment);
	push @missed, map { "n$_ lacks $x" } grep { $readers{$_}->sql('TABLE t') != $x } 2, 3;
}
is("@missed", '', 'a strict read shows the commit that has just been acknowledged');

# The other voter completes the majority.  Only the lease keeps the read from being answered with the old position.
my @seconds;
for my $i (2, 3)
{
	my $receiver = process($i, qr/walreceiver/);
	my $monitor = session($i);
	my $waits = q{SELECT count(*) FROM pg_stat_activity
		WHERE query = 'TABLE t' AND state = 'active' AND wait_event IS NOT NULL};
	$readers{$i}->sql('TABLE t') for 1 .. 50;
	kill 'STOP', $receiver;
	my $began = time;
	my $x = $writer->sql($increment);
	$readers{$i}->put(query('TABLE t'));
	push @seconds, time - $began;
	my $answer;
	$c->wait_for(sub { ($answer = $readers{$i}->poll(0)) || $monitor->sql($waits) }, 60, 'the read waits or ends');
	kill 'CONT', $receiver;
	like($answer // $readers{$i}->answer, qr/\bD:$x C:/, "n$i does not miss a commit while it receives no WAL");
}
timing_ok(max(@seconds), '<', 0.05, 'seconds of a commit beside a stalled replica');
done_testing();
