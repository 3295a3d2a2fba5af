# QuantaMigration.pm
#	Checks for the tests that move servers into a cluster and out of it.
package QuantaMigration;

use strict;
use warnings;
use Exporter qw(import);
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time);

our @EXPORT_OK = qw(await_writes commits_wait crash_keeps_commits longest_pause plain_servers run_step slots_of steps_of);

# A primary and standbys that stream through the slots s2, s3 and so on, under the names n2, n3.
# Spare nodes are not created.
sub plain_servers
{
	my ($n, $synchronous, %args) = @_;
	my $senders = $args{senders} // 32;
	my $c = QuantaCluster->new(n => $n + ($args{spare} // 0),
		conf => "max_wal_senders = $senders\nwal_retrieve_retry_interval = 100ms\nsynchronous_standby_names = '$synchronous'");
	$c->create_first(1);
	$c->sql(1, 'SET synchronous_commit = local; CREATE EXTENSION quantadb; CREATE TABLE w (x bigint PRIMARY KEY);
		CREATE ROLE replicator LOGIN REPLICATION');
	for my $i (2 .. $n)
	{
		$c->sql(1, "SELECT pg_create_physical_replication_slot('s$i', true)");
		$c->copy_node($i, 1);
		$c->sql($i, $_) for "ALTER SYSTEM SET primary_slot_name = 's$i'",
		  "ALTER SYSTEM SET primary_conninfo = 'host=localhost port=" . $c->node(1)->{sql} . " user=replicator application_name=n$i'",
		  'SELECT pg_reload_conf()';
	}
	$c->wait_for(sub { $c->sql(1, 'SELECT count(replay_lsn) FROM pg_stat_replication') == $n - 1 }, 60, 'the standbys stream');
	return $c;
}

# Returns [node number, statement] for each row of a query with these two columns.
sub steps_of
{
	my ($c, $i, $query) = @_;
	return map { [ /^n(\d)\|(.*)/ ] } split /\n/, $c->sql($i, $query);
}

# The server restarts its processes, which can end the session.  Returns the messages.
sub run_step
{
	my ($c, $step, $state) = @_;
	my ($i, $statement) = @$step;
	my $checkpointer = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'};
	my $before = $c->sql($i, $checkpointer);
	my (undef, undef, $messages) = $c->sql_try($i, $statement);
	die "n$i: $statement: $messages" if $messages =~ /ERROR: +(?!57P)/;
	$c->wait_for(sub { $c->sql($i, $checkpointer) ne $before && $c->state($i) eq $state }, 60, "n$i is $state");
	return $messages;
}

# The users' slots, each followed by whether it is in use.
sub slots_of
{
	my ($c, $i) = @_;
	return $c->sql($i, q{SELECT string_agg(slot_name || ':' || active, ' ' ORDER BY slot_name) FROM pg_replication_slots
		WHERE slot_name <> 'quantadb_members' OR (quantadb_status()).cluster IS NULL});
}

sub await_writes
{
	my ($c) = @_;
	my $before = $c->acknowledged;
	$c->wait_for(sub { $c->acknowledged >= $before + 5 }, 60, 'acknowledged writes');
	return;
}

# Runs a step under load, and returns the longest time in ms between two acknowledged writes.
sub longest_pause
{
	my ($c, $step) = @_;
	await_writes($c);
	my $previous = time;
	$step->();
	await_writes($c);
	my $longest = 0;
	for my $at (grep { $_ > $previous } map { $_->[2] } $c->acknowledged)
	{
		$longest = $at - $previous if $at - $previous > $longest;
		$previous = $at;
	}
	return int(1000 * $longest);
}

# Does a commit go unanswered for a second?  A slow machine can only turn no into yes.
sub commits_wait
{
	my ($c, $primary) = @_;
	my (undef, undef, $err) = $c->sql_try($primary, 'SELECT pg_current_xact_id(), pg_logical_emit_message(true, $$a$$, $$b$$)', timeout => 1);
	return $err =~ /timed out/ ? 1 : 0;
}

# Under load, keeps WAL from the standbys and kills the primary.  A standby must have every
# acknowledged row without the primary's help.  The primary is then started again.
sub crash_keeps_commits
{
	my ($c, $primary, $when) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	await_writes($c);

	# A receiver that starts later would not be stopped.
	$c->wait_replayed($_, $primary) for $c->all_but($primary);
	$c->signal_receivers('STOP', $primary);
	ok(commits_wait($c, $primary), "$when: commits wait for a standby");
	$c->kill_all($primary);
	my @acknowledged = map { $_->[0] } $c->acknowledged;
	$c->signal_receivers($_, $primary) for qw(TERM CONT);
	my $query = 'SELECT count(*) FROM unnest(ARRAY[' . join(',', @acknowledged) . ']) n WHERE n NOT IN (SELECT x FROM w)';
	$c->becomes(sub { join ' ', map { ($c->ask($_, $query))[1] } $c->all_but($primary) }, qr/\b0\b/,
		"$when: a standby has every acknowledged row after a crash");
	$c->start($primary);
	await_writes($c);
	return;
}

1;
