# An export from each replica is stalled because its client does not read.  Failover still succeeds, both
# when replay waits for their snapshots and when only PostgreSQL 19's promotion waits for them.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "max_standby_streaming_delay = -1\nhot_standby_feedback = off\n");
$c->sql(1, q{CREATE TABLE t AS SELECT 1 AS x; SELECT quantadb_set('open_timeout', '10min')});

sub await_event
{
	my ($i, $event) = @_;
	return $c->wait_for(sub { $c->sql($i, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = '$event'") }, 60, "n$i waits in $event");
}

sub stalled_export
{
	my ($i) = @_;
	local $c->node($i)->{router} = $c->node($i)->{sql};
	my $session = QuantaSession->new($c, $i);
	# A single row is larger than the socket buffers.
	$session->put(query(q{COPY (SELECT generate_series(1, 9), repeat('a', 30000000)) TO STDOUT}));
	await_event($i, 'ClientWrite');
	return $session;
}

for my $conflict (0, 1)
{
	my $p = $c->primary;
	my @replicas = grep { $_ != $p } $c->all;
	my @exports = map { stalled_export($_) } @replicas;
	if ($conflict)
	{
		$c->sql($p, 'UPDATE t SET x = 2; VACUUM t');
		await_event($_, 'RecoveryConflictSnapshot') for @replicas;
	}
	$c->kill_all($p);
	$c->becomes(sub { scalar grep { $c->state_now($_) eq 'primary' } @replicas }, 1,
		'another primary opens beside exports that stand still' . ($conflict ? ' and hold up replay' : ''));
	@exports = ();
	$c->start($p);
	$c->wait_complete;
}
done_testing();
