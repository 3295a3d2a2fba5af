# A session with the route auto can cancel a request that waits for a replica's replay.  It keeps its connection, even
# if the request has a BEGIN, and its next read still sees what it has committed.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query parse execute sync);
use Test::More;

# While the sessions' clock is stopped, a replica does not leave a waiting request to the primary.
sub stoppable_clock
{
	my ($cluster) = @_;
	return ('LD_PRELOAD=' . $cluster->preload_library('stopped_clock'), "QDB_CLOCK_STOPPED=$cluster->{dir}/clock");
}

my $c = QuantaCluster->new_cluster(n => 3, env => \&stoppable_clock, conf => 'autovacuum = off');
$c->await_routers(1);
$c->sql(1, q{CREATE TABLE t (x int);
	CREATE FUNCTION noted() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE LOG 'has %', 'run'; END $$});
my $rows = 0;

sub pause_replay
{
	for my $i (2, 3)
	{
		$c->sql($i, 'SELECT pg_wal_replay_pause()');
		$c->wait_for(sub { $c->sql($i, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 90, "n$i pauses");
	}
	return;
}

# Returns the node that has the session's request.
sub node_of
{
	my ($name) = @_;
	my $has = "SELECT count(*) FROM pg_stat_activity WHERE application_name = '$name' AND ";
	return (grep { $c->sql($_, $has . ($_ == 1 ? q{state <> 'idle'} : q{wait_event_type = 'Extension'})) } $c->all)[0];
}

# Returns a session that has inserted a row and canceled the request, and the answer to that.
sub cancel_on_replica
{
	my ($level, @request) = @_;
	my ($s, $node, $answer);
	$c->wait_for(
		sub {
			my $name = 'm' . ++$rows;
			$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
			$s = QuantaAuto->new($c, 1, "read_consistency=$level");
			$s->sql("SET application_name = $name");
			$s->on_replica($name, query("TABLE t --$name"));
			pause_replay();
			$s->sql("INSERT INTO t VALUES ($rows)");
			QuantaCluster::append_file("$c->{dir}/clock", '');
			$s->put(@request);
			$c->wait_for(sub { $node = node_of($name) }, 90, 'the request has arrived');
			$s->cancel;
			unlink "$c->{dir}/clock";
			$answer = $s->answer;
			return $node != 1;
		},
		180, 'a replica gets the request');
	return ($s, $answer);
}

my $sleep = 'SELECT pg_sleep(600), (SELECT max(x) FROM t)';
my ($s, $answer) =
  cancel_on_replica('strict', parse('', 'BEGIN'), execute(''), parse('', $sleep), execute(''), sync());
is($answer, '1 2 C:BEGIN E:57014 Z:E', 'a query that is sent with its BEGIN is canceled');
is($s->ask('ROLLBACK'), 'C:ROLLBACK Z:I', 'and the session continues');

($s, $answer) = cancel_on_replica('session', query($sleep));
$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
$c->wait_replayed($_, 1) for 2, 3;
$s->sql('SELECT noted()');
is(scalar(grep { $c->log_of($_) =~ /LOG: .*has run/ } $c->all), 1, 'the query after a canceled one runs on one server');

($s, $answer) = cancel_on_replica('session', query('BEGIN'));
is($answer, 'C:BEGIN Z:T', 'a BEGIN alone succeeds');
is($s->ask('SELECT max(x) FROM t'), "T D:$rows C:SELECT 1 Z:T", 'and its block sees the last commit');
done_testing();
