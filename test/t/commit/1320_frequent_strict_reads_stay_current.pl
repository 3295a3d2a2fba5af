# Frequent strict reads, which the coordinators serve between their turns, show every acknowledged commit.  That also
# holds on a replica that has stopped receiving WAL.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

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

my @missed;
for (1 .. 100)
{
	$readers{$_}->sql('TABLE t') for (2, 3) x 3;
	my $x = $writer->sql($increment);
	push @missed, map { "n$_ lacks $x" } grep { $readers{$_}->sql('TABLE t') != $x } 2, 3;
}
is("@missed", '', 'a strict read shows the commit that has just been acknowledged');

# The other voter completes the majority.  The read must not use the answer that the earlier ones have left.
for my $i (2, 3)
{
	my $receiver = process($i, qr/walreceiver/);
	my $monitor = session($i);
	my $waits = q{SELECT count(*) FROM pg_stat_activity
		WHERE query = 'TABLE t' AND state = 'active' AND wait_event IS NOT NULL};
	$readers{$i}->sql('TABLE t') for 1 .. 50;
	kill 'STOP', $receiver;
	my $x = $writer->sql($increment);
	$readers{$i}->put(query('TABLE t'));
	my $answer;
	$c->wait_for(sub { ($answer = $readers{$i}->poll(0)) || $monitor->sql($waits) }, 60, 'the read waits or ends');
	kill 'CONT', $receiver;
	like($answer // $readers{$i}->answer, qr/\bD:$x C:/, "n$i does not miss a commit while it receives no WAL");
}
done_testing();
