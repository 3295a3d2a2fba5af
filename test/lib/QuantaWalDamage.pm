# QuantaWalDamage.pm
#	A cluster with small WAL segments, and ways to damage them.
package QuantaWalDamage;

use strict;
use warnings;
use parent 'QuantaWitness';
use Digest::MD5 qw(md5_hex);

# Without compression, the streamer keeps little WAL in memory, so a member that catches up is served from the files.
# Spare nodes are not created, and are not counted by all().
sub new_cluster
{
	my ($class, %args) = @_;
	$args{n} += $args{spare} if $args{spare};
	my $self = $class->new(%args, conf => "autovacuum = off\nquantadb.replication_compression = off\n"
		  . "quantadb.scrub_rate = 0\n" . ($args{conf} // ''));
	$self->{n} -= $args{spare} // 0;
	$self->create_first(1, initdb => ['--wal-segsize=1']);
	$self->init(1);
	$self->join_member($_) for 2 .. $self->{n};
	$self->wait_complete;
	$self->sql(1, 'CREATE TABLE t (mark text)');
	return $self;
}

# Commits a row between two large records, and completes the segment.  Returns the segment's name.
sub write_segment
{
	my ($self, $primary, $mark) = @_;
	my $filler = "SELECT pg_logical_emit_message(false, 'test', repeat('x', 200000))";
	$self->sql($primary, $_) for 'SELECT pg_switch_wal()', $filler, "INSERT INTO t VALUES ('$mark')", $filler;
	return $self->sql($primary, 'SELECT pg_walfile_name(pg_switch_wal())');
}

sub segment_path { my ($self, $i, $segment) = @_; return $self->wal_folder($i) . "/$segment" }
sub digest { my ($self, @file) = @_; return md5_hex(QuantaCluster::slurp($self->segment_path(@file))) }

sub overwrite
{
	my ($self, $i, $segment, $offset, $bytes) = @_;
	open(my $file, '+<', $self->segment_path($i, $segment)) or die "$segment: $!";
	sysseek($file, $offset, 0) and syswrite($file, $bytes) or die "$segment: $!";
	return close $file;
}

# Flips the lowest bit of the text's first byte.
sub flip
{
	my ($self, $i, $segment, $text) = @_;
	my $offset = index(QuantaCluster::slurp($self->segment_path($i, $segment)), $text);
	die "\"$text\" is not in $segment" if $offset < 0;
	return $self->overwrite($i, $segment, $offset, substr($text, 0, 1) ^ "\x01");
}

sub wait_flushed
{
	my ($self, $i, $primary) = @_;
	my $lsn = $self->sql($primary, 'SELECT pg_current_wal_flush_lsn()');
	my $query = "SELECT flush_lsn >= '$lsn' FROM pg_stat_replication WHERE application_name = 'n$i'";
	return $self->wait_for(sub { $self->sql($primary, $query) eq 't' }, 60, "n$i acknowledges $lsn");
}

# Stops the streamer while it sleeps, and returns its process ID.
sub stop_streamer
{
	my ($self, $i) = @_;
	my ($pid) = grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /quantadb streamer/ }
	  QuantaCluster::children_of($self->postmaster($i));
	return $self->stop_sleeping_process($i, $pid, 'Extension');
}

sub wait_logged
{
	my ($self, $i, $pattern) = @_;
	return $self->wait_for(sub { $self->log_of($i) =~ $pattern }, 60, "n$i logs $pattern");
}

sub marks { my ($self, $i) = @_; return $self->sql($i, "SELECT string_agg(mark, ' ') FROM t") }

1;
