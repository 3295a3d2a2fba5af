# Each kind of fault of the chaos test appears in the list of problems within 15 s, and leaves it afterward.
# FAULTS='ring clock_rate' selects some of them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use QuantaNet;
use ChaosDisk;
use ChaosFault;
use ChaosNet;
use POSIX ();
use QuantaCluster;
use QuantaTiming qw(timing_ok);
use QuantaWitness;
use Test::More;
use Time::HiRes qw(time sleep);

# The names that may report the fault, and the fault with its arguments.
my $lost = 'member_unreachable|no_primary|member_interrupted';
my @faults = (
	[ $lost, kill_all => 'primary' ],
	[ $lost, kill_postmaster => 'replica' ],
	[ $lost, kill_process => 'replica', 'walreceiver' ],
	[ $lost, pause => 'replica', 'node' ],
	[ $lost, pause => 'replica', 'quantadb coordinator' ],
	[ 'commits_stalled|member_unhealthy|recent_election', pause => 'primary', 'postmaster' ],
	[ 'commits_stalled|recent_election', pause => 'primary', 'quantadb streamer' ],
	[ 'recent_election', 'switchover' ],
	[ $lost, isolate => 'primary' ],
	[ $lost, one_way => 'replica', 'out' ],
	[ $lost, flapping => 'replica' ],
	[ 'network_partition', 'ring' ],
	[ 'network_slow', bad_network => loss => 5, delay => 20, jitter => 100 ],
	[ 'commits_slow|commits_stalled|standby_slow', slow_sync => 'primary', '/pg_wal/' ],
	[ 'standby_slow|member_unhealthy', slow_sync => 'replica', '/pg_wal/' ],
	[ $lost, fail_sync => 'replica', '/pg_wal/' ],
	[ "$lost|not_streaming|disk_filling", disk_full => 'replica', '/pg_wal/' ],
	[ 'clock_unsteady', clock_rate => 'replica', 0.5 ],
	[ 'clock_unsteady', clock_jump => 'any', -3600 ]);
@faults = grep { " $ENV{FAULTS} " =~ / $_->[1] / } @faults if $ENV{FAULTS};

my $chaos = "$FindBin::Bin/../../chaos";
my $net = QuantaNet->new(3);
my $c = QuantaWitness->new_cluster(n => 3, witnesses => 0, net => $net, conf => "quantadb.http_tls = off\n",
	env => sub { ChaosDisk::environment(@_, $chaos) });
@$c{qw(net chaos)} = ($net, $chaos);
$c->sql(1, 'CREATE TABLE t (x int)');

my $writer = fork() // die "could not fork: $!";
if ($writer == 0)
{
	open(STDERR, '>', '/dev/null') or POSIX::_exit(1);
	open(STDOUT, '>', '/dev/null') or POSIX::_exit(1);
	setpgrp(0, 0);
	exec('sh', '-c', q{while :; do printf '%s\n' 'INSERT INTO t VALUES (1) \watch 0.2' | "$0" -Xq "$1"; sleep 0.5; done},
		"$ENV{PG_BINDIR}/psql", $c->conninfo_rw(2)) or POSIX::_exit(1);
}
END { kill 'KILL', -$writer if $writer }

# A member that is stopped does not answer.
sub listed
{
	return map { ($c->http($_, '/cluster/problems', '-m', '1'))[1] // '' } $c->all;
}

for my $fault (@faults)
{
	my ($names, $function, @arguments) = @$fault;
	my ($code) = grep { defined } map { $_->can($function) } qw(ChaosFault ChaosNet ChaosDisk);
	my $pattern = qr/"name": *"($names)"/;
	my $began = time;
	my ($words, $heal) = $code->($c, @arguments) or die "$function found no victim";

	# This fault returns only after its brief cuts, during which nothing polls.
	$began = time if $function eq 'flapping';
	my $name;
	$c->wait_for(sub { sleep 0.5; ($name) = join('', listed()) =~ $pattern }, 15, "$words is listed");
	my $seconds = time - $began;
	pass(sprintf('%s: %s after %.1f s', $words, $name, $seconds));
	timing_ok($seconds, '<', 15, 'within 15 s');
	$heal->();

	# Several faults in a row are also repeated fencing, which is listed for minutes.
	$c->becomes(sub {
		sleep 2;
		$c->pg_ctl($_, '-w', '-l', $c->node($_)->{log}, 'start') for grep { !$c->postmaster($_) } $c->all;
		my @left = map { $_ eq '' ? 'no answer' : (/$pattern/g, /"name": *"(?!repeated_fencing)(\w+)", *"severity": *"(?!notice)/g) } listed();
		return "@left";
	}, '', 'and leaves the list');
}
done_testing();
