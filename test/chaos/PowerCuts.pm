# PowerCuts.pm
#	Records one promotion, election, trim, rewind and clone, and then starts the cluster from a
#	power cut at each of their syncs.
#
# n1 to n3 vote, and n3 is kept behind, so that only two disks have the latest commits.  n4 has no vote:
# it can receive WAL that the next primary lacks, and is the node that trims.
package PowerCuts;

use strict;
use warnings;
use ChaosFault;
use List::Util qw(first);
use QuantaRandom;
use StorageCluster;
use SyncRecording;
use Test::More;

sub operations { return qw(promotion election trim rewind clone) }

my $rows = 2000;

# "counters" and "diverged" are larger than the buffers.  "diverged" is written only past a switch point,
# so no later full-page image hides a page that a rewind has missed.
my @schema = (
	'CREATE TABLE commits (id int PRIMARY KEY)',
	'CREATE TABLE counters (id int PRIMARY KEY, n int, pad text) WITH (fillfactor = 10)',
	"INSERT INTO counters SELECT g, 0, repeat('c', 200) FROM generate_series(1, 300) g",
	"CREATE TABLE diverged AS SELECT g AS id, repeat('d', 500) AS pad FROM generate_series(1, $rows) g");

# ---- the recording ----

# The following syncs of these nodes belong to $operation.
sub begin
{
	my ($self, $operation, @nodes) = @_;
	unshift @{ $self->{phases} },
	  { from => $self->{recording}->position, operation => $operation, nodes => { map { $_ => 1 } @nodes } };
	return;
}

sub commit
{
	my ($self, $primary) = @_;
	my $id = @{ $self->{acknowledged_at} } + 1;
	$self->{c}->sql($primary, "WITH u AS (UPDATE counters SET n = n + 1) INSERT INTO commits VALUES ($id)");
	push @{ $self->{acknowledged_at} }, $self->{recording}->position;
	return;
}

# Stops a process while it sleeps, so that it holds no lock, and returns its process ID.
sub hold
{
	my ($self, $i, $type) = @_;
	my $c = $self->{c};
	my $activity = "FROM pg_stat_activity WHERE backend_type = '$type'";
	my $pid;
	$c->wait_for(
		sub {
			$pid = $c->sql($i, "SELECT pid $activity") or return 0;
			$self->{recording}->between_syncs(sub { QuantaCluster::halt($pid) });
			return 1 if eval { $c->sql($i, "SELECT wait_event_type $activity", timeout => 2) =~ /Activity|Timeout/ };
			kill 'CONT', $pid;
			return 0;
		}, 30, "the $type of n$i is stopped while it sleeps");
	return $pid;
}

# On PostgreSQL 19, a promotion waits for every process.
sub hold_checkpointer
{
	my ($self, $i) = @_;
	return QuantaCluster::server_version() < 19 ? $self->hold($i, 'checkpointer') : ();
}

sub await_event
{
	my ($self, $i, $event) = @_;
	my $c = $self->{c};
	my $count = "SELECT count(*) FROM quantadb_journal WHERE node = 'n$i' AND event = '$event'";
	return $c->wait_for(sub { $c->sql(1, $count) && $c->state($i) =~ /replica|primary/ }, 120, "$event of n$i");
}

sub record_promotion
{
	my ($self) = @_;
	my $c = $self->{c};
	$c->kill_all(3);
	$self->commit(1);
	# n1 gets a later redo point than its successor.
	$c->sql(1, 'CHECKPOINT');
	$c->wait_replayed(2, 1);
	$self->hold_checkpointer(2);
	$self->begin('promotion', 1, 2);
	$c->promote(2);
	$self->commit(2) for 1, 2;
	$c->wait_replayed($_, 2) for 1, 4;
	return;
}

# n2 writes more than a segment that only n4 receives, and crashes.
sub record_election
{
	my ($self) = @_;
	my $c = $self->{c};
	$self->{startup} = $self->hold(4, 'startup');
	$self->{checkpointer} = [ $self->hold_checkpointer(1) ];
	my $receiver = $self->hold(1, 'walreceiver');
	$c->sql(2, 'BEGIN; DELETE FROM diverged; ROLLBACK; SET synchronous_commit = local; INSERT INTO commits VALUES (0)');
	my $end = $c->sql(2, 'SELECT pg_current_wal_flush_lsn()');
	$c->wait_for(sub { $c->sql(4, "SELECT pg_last_wal_receive_lsn() >= '$end'") eq 't' }, 60, 'n4 has the WAL');
	($self->{coordinator}) = ChaosFault::processes($c, 4, 'quantadb coordinator');
	$self->{recording}->between_syncs(sub { QuantaCluster::halt($self->{coordinator}) });
	$self->begin('election', 1, 3);
	$c->kill_all(2);
	kill $_, $receiver for qw(TERM CONT);
	$c->start(3);
	$c->wait_for(sub { $c->state(1) eq 'primary' && $c->state(3) eq 'replica' }, 120, 'n1 is elected');
	$self->commit(1);
	return;
}

sub record_trim
{
	my ($self) = @_;
	my $c = $self->{c};
	my $logged = length $c->log_of(4);
	$self->begin('trim', 4);
	kill 'CONT', $self->{coordinator};
	$c->wait_for(sub { substr($c->log_of(4), $logged) =~ /pausing replay at/ }, 60, 'n4 is about to trim');
	kill 'CONT', $self->{startup};
	$self->await_event(4, 'trimmed');
	$c->wait_replayed(4, 1);
	$c->kill_all(4);
	return;
}

sub record_rewind
{
	my ($self) = @_;
	my $c = $self->{c};
	$self->hold(3, 'walreceiver');
	$self->begin('rewind', 1, 2);
	$c->launch(2);
	$self->await_event(2, 'rewind_done');
	$self->commit(1);
	return;
}

sub record_first_checkpoint
{
	my ($self) = @_;
	$self->begin('promotion', 1, 2);
	kill 'CONT', @{ $self->{checkpointer} };
	$self->{c}->sql(1, 'CHECKPOINT');
	$self->commit(1);
	return;
}

sub record_clone
{
	my ($self) = @_;
	my $c = $self->{c};
	$self->begin('clone', 1, 2);
	$c->sql(2, q{SELECT quantadb_reclone('n2')});
	$self->await_event(2, 'clone_done');
	$self->commit($c->await_primary) for 1, 2;
	return;
}

# Returns the syncs of each operation.
sub record
{
	my ($self) = @_;
	my ($c, $recording) = @$self{qw(c recording)};
	$c->node($_)->{env} = [ $recording->environment ] for $c->all;
	$c->form(@schema);
	$c->join_copy(4, 1, role => 'replica');
	$c->sql(1, q{SELECT quantadb_set('open_timeout', '60s')});
	$recording->start;
	$self->$_ for map { "record_$_" } qw(promotion election trim rewind first_checkpoint clone);
	$self->begin('teardown');
	$c->teardown;
	$self->move_logs('recording');
	my %syncs;
	for my $sync ($recording->finish)
	{
		my $phase = first { $_->{from} <= $sync->{number} } @{ $self->{phases} };
		push @{ $syncs{ $phase->{operation} } }, $sync if $phase && $phase->{nodes}{ $sync->{node} };
	}
	return %syncs;
}

# ---- the cuts ----

sub move_logs
{
	my ($self, $suffix) = @_;
	rename($_, "$_.$suffix") or die "could not rename \"$_\": $!" for glob "$self->{c}{dir}/n?.log";
	return;
}

# Dies unless node $i has every commit up to $acknowledged, and all or nothing of each other one.
sub check_rows
{
	my ($c, $i, $acknowledged) = @_;
	my $found = $c->sql($i, "SELECT (SELECT count(*) FROM commits WHERE id BETWEEN 1 AND $acknowledged),
		(SELECT count(*) FROM counters WHERE n = (SELECT count(*) FROM commits WHERE id > 0)),
		(SELECT count(*) FROM diverged), bt_index_check('commits_pkey', true), bt_index_check('counters_pkey', true)");
	my $expected = "$acknowledged|300|$rows||";
	die "n$i has $found commits, counters and rows instead of $expected\n" if $found ne $expected;
	return;
}

# The voter that is behind and one other must elect a primary before the rest start.
sub recover
{
	my ($self, $sync, $partner, @nodes) = @_;
	my $c = $self->{c};
	my $acknowledged = grep { $_ <= $sync->{number} } @{ $self->{acknowledged_at} };
	$c->launch($_) for 3, $partner;
	$c->await_primary;
	$c->launch($_) for grep { $_ != 3 && $_ != $partner } @nodes;
	my $p;
	$c->wait_for(sub { ($p = $c->primary) && !grep { $_ != $p && $c->state($_) ne 'replica' } @nodes }, 60, 'all stream');

	# These reuse the IDs of discarded transactions.
	$c->sql($p, "INSERT INTO commits VALUES (-$_)") for 1 .. 3;
	my $digest = 'SELECT ' . join(', ',
		map { "(SELECT md5(string_agg(ctid || t::text, '' ORDER BY ctid)) FROM $_ t)" } qw(commits counters diverged));
	my $expected = $c->sql($p, $digest);
	my @standbys = grep { $_ != $p } @nodes;
	$c->wait_replayed($_, $p) for @standbys;
	check_rows($c, $_, $acknowledged) for @nodes;
	$c->sql($_, $digest) eq $expected or die "n$_ differs from n$p\n" for @standbys;

	# A repair from another member would hide a missing sync.
	my $damage = $c->sql($p, q{SELECT node, reason FROM quantadb_journal WHERE event = 'damage_found'});
	die "the cut was reported as damage: $damage\n" if $damage ne '';
	$c->stop_and_verify_checksums(@standbys, $p);
	return;
}

sub cut
{
	my ($self, $operation, $sync) = @_;
	my $c = $self->{c};
	my $random = QuantaRandom->new("$self->{seed} $sync->{number}");
	my @nodes = (1 .. 3, $operation eq 'trim' ? 4 : ());
	my $partner = $sync->{node} <= 2 ? $sync->{node} : $random->pick(1, 2);
	my @losses = map { $self->{recording}->restore($sync, $_, $random) } @nodes;
	# Otherwise, the wait for Raft's first election would take most of the time.
	QuantaCluster::append_file($c->node($_)->{data} . '/node.conf', "quantadb.heartbeat_interval = 40ms\n") for @nodes;
	$self->{losses} += @losses;
	my $error = eval { $self->recover($sync, $partner, @nodes); 1 } ? '' : $@;
	$c->teardown;
	$error .= join('', map { $c->log_of($_) =~ /^(.*(?:TRAP: |PANIC: ).*\n)/m } @nodes);
	$self->move_logs($error ? $sync->{number} : 'last');
	ok(!$error, "$operation: a cut at sync $sync->{number} ($sync->{kind}, $sync->{path})")
	  or diag(join("\n", $error, "n3 and n$partner started first; the logs are n*.log.$sync->{number}; lost:", @losses));
	return;
}

sub new
{
	my ($class, $seed) = @_;
	my $c = StorageCluster->new(n => 4, conf => "wal_receiver_timeout = 0\nwal_sender_timeout = 0\n");
	my $self = bless { c => $c, recording => SyncRecording->new($c->{dir}), seed => $seed, acknowledged_at => [] }, $class;
	$self->{syncs} = { $self->record };
	return $self;
}

# Cuts at $limit syncs of the operation, or at all of them.
sub cut_operation
{
	my ($self, $operation, $limit) = @_;
	my $all = $self->{syncs}{$operation} or die "no sync was recorded for \"$operation\"\n";
	my @writing = grep { $_->{writes} } @$all;
	my @chosen = QuantaRandom->new("$self->{seed} $operation")->shuffle(@writing);
	splice(@chosen, $limit) if $limit && $limit < @chosen;
	$self->{losses} = 0;
	$self->cut($operation, $_) for @chosen;
	ok($self->{losses} > 0, sprintf('%s: cut %d of %d syncs, which tore %d files; %d more had nothing to write',
		$operation, scalar @chosen, scalar @writing, $self->{losses}, @$all - @writing));
	return;
}

1;
