# QuantaBacklog.pm
#	Standbys that replay at a given rate, and fall behind.  It needs nothing of QuantaDB.
package QuantaBacklog;

use strict;
use warnings;
use Exporter qw(import);
use QuantaCluster;

our @EXPORT_OK = qw(slow_replay_env limit_replay write_wal fall_behind);

# For the argument "env" of a cluster.
sub slow_replay_env
{
	my ($c) = @_;
	my $library = $c->preload_library('slow_replay');
	# It may have been compiled by root.
	chmod 0755, $library;
	return "LD_PRELOAD=$library";
}

# Limits these nodes to that many bytes per second.  0 lifts the limit.
sub limit_replay
{
	my ($c, $rate, @nodes) = @_;
	for my $path (map { $c->node($_)->{data} . '/slow_replay' } @nodes)
	{
		unlink $path;
		next if $rate == 0;
		QuantaCluster::append_file($path, int(8192 * 1e6 / $rate));
		chmod 0644, $path;
	}
	return;
}

# Writes at least that much WAL, in records of about 1 kB that change no table.
sub write_wal
{
	my ($c, $primary, $bytes) = @_;
	my $records = int($bytes / 1000) + 1;
	return $c->sql($primary, "SELECT count(pg_logical_emit_message(true, 'test', repeat('x', 950))) FROM generate_series(1, $records)");
}

# Afterward the node has all WAL, but needs about that many seconds to replay it.  The other standby is current.
sub fall_behind
{
	my ($c, $primary, $slow, $seconds) = @_;
	my $rate = 1_000_000;
	limit_replay($c, $rate, $slow);
	write_wal($c, $primary, $rate * $seconds);
	my $end = $c->sql($primary, 'SELECT pg_current_wal_flush_lsn()');
	$c->wait_for(sub { $c->sql($slow, "SELECT pg_last_wal_receive_lsn() >= '$end'") eq 't' }, 60, "n$slow has the WAL");
	$c->wait_replayed($_, $primary) for grep { $_ != $slow } $c->all_but($primary);
	my $left = $c->sql($slow, "SELECT '$end' - pg_last_wal_replay_lsn()") / $rate;
	write_wal($c, $primary, $rate * ($seconds - $left)) if $left < $seconds;
	die "replay on n$slow was not slowed" if $left <= 0;
	return;
}

1;
