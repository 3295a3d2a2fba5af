# A cluster for tests of clones and rewinds on damaged disks.
package QuantaResync;
use strict;
use warnings;
use parent 'QuantaCluster';
use Test::More;

# Three nodes that have written these tables to disk.  n2 succeeds n1.  A hash of options can come first.
sub with_tables
{
	my ($class, @tables) = @_;
	my %options = ref $tables[0] ? %{ shift @tables } : ();
	my $self = $class->new_cluster(n => 3, initdb => ['--wal-segsize=1'], conf => "autovacuum = off\n",
		conf_of => sub { $_[0] == 3 ? "quantadb.priority = 1\n" : '' },
		env => sub { ('LD_PRELOAD=' . $_[0]->preload_library('bad_file'), "QDB_BAD_FILE=$_[0]{dir}/$_[1]{name}.bad") }, %options);
	for my $table (@tables)
	{
		$self->sql(1, "CREATE TABLE $table AS SELECT x, repeat('a', 1000) pad FROM generate_series(1, 280) x");
		$self->sql(1, "VACUUM FREEZE $table");
		$self->{path}{$table} = $self->sql(1, "SELECT pg_relation_filepath('$table')");
	}
	$self->checkpoint(1);
	return $self;
}

sub checkpoint
{
	my ($self, $primary) = @_;
	$self->sql($primary, 'CHECKPOINT');
	for my $i ($self->all_but($primary))
	{
		$self->wait_replayed($i, $primary);
		$self->sql($i, 'CHECKPOINT');
	}
	return;
}

# The primary can write WAL at any moment, and n3 would win if it had received more than n2.
sub diverge
{
	my ($self, $primary, @queries) = @_;
	$self->signal_children('STOP', 3, 'walreceiver');
	$self->wait_replayed(2, $primary);
	return $self->SUPER::diverge($primary, @queries);
}

sub file { my ($self, $i, $name) = @_; return $self->node($i)->{data} . '/' . ($self->{path}{$name} // $name) }

# Returns the bytes that were there.
sub overwrite
{
	my ($self, $i, $name, $offset, $bytes) = @_;
	my ($path, $old) = $self->file($i, $name);
	open(my $file, '+<', $path) or die "$path: $!";
	sysseek($file, $offset, 0) and sysread($file, $old, length $bytes) or die "$path: $!";
	sysseek($file, $offset, 0) and syswrite($file, $bytes) and close($file) or die "$path: $!";
	return $old;
}

sub damage_page { my ($self, $i, $name, $block) = @_; return $self->overwrite($i, $name, $block * 8192 + 8000, 'b') }

# Returns a committed transaction on the first page of pg_xact, and fills that page.  The primary commits a NOTIFY for
# an event at any time, and the next checkpoint would then undo a change to the file of a running server.
sub settled_commit
{
	my ($self, $primary) = @_;
	my $xid = $self->sql($primary, 'SELECT pg_current_xact_id()');
	$self->sql($primary, q{DO $$BEGIN WHILE pg_current_xact_id() < '32768' LOOP ROLLBACK; END LOOP; END$$});
	return $xid;
}

# Turns a commit into an abort, or back.
sub flip_commit
{
	my ($self, $i, $xid) = @_;
	my $byte = substr(QuantaCluster::slurp($self->file($i, 'pg_xact/0000')), $xid >> 2, 1);
	return $self->overwrite($i, 'pg_xact/0000', $xid >> 2, $byte ^ chr(3 << 2 * ($xid % 4)));
}

# Damages the WAL record that contains this text.
sub damage_record
{
	my ($self, $i, $text) = @_;
	for my $path (reverse glob($self->file($i, 'pg_wal/0*')))
	{
		my $at = index(QuantaCluster::slurp($path), $text);
		return $self->overwrite($i, $path =~ s{.*/}{pg_wal/}r, $at, '?') if $at >= 0;
	}
	die "n$i has no record with $text";
}

# See bad_file.c.  Without a call, the fault ends; the result says whether one was armed.
sub fail_call
{
	my ($self, $i, $call, $name) = @_;
	my $was_armed = unlink "$self->{dir}/n$i.bad";
	return $was_armed unless $call;
	my $inode = (stat $self->file($i, $name))[1] or die "$name: $!";
	return symlink("$call $inode", "$self->{dir}/n$i.bad") || die "symlink: $!";
}

sub forget_log { my ($self, $i) = @_; return truncate($self->node($i)->{log}, 0) }

sub await_log
{
	my ($self, $i, $pattern) = @_;
	return $self->wait_for(sub { $self->log_of($i) =~ $pattern }, 60, "n$i logs $pattern");
}

sub reclone
{
	my ($self, $i) = @_;
	$self->forget_log($i);
	return $self->sql($i, "SELECT quantadb_reclone('n$i')");
}

# Waits for the end of a requested clone, and returns why it failed.
sub clone_fails
{
	my ($self, $i) = @_;
	$self->await_log($i, qr/Clone (was abandoned|is complete)/);
	return $self->log_of($i) =~ /Clone was abandoned: (.*)/ ? $1 : 'it did not';
}

# Waits for a clone or rewind, checks its result, and returns the node's log.  pg_checksums runs before any query
# could cause a repair.
sub returns_intact
{
	my ($self, $i, $what) = @_;
	$self->await_log($i, qr/applying \d+ steps.*Stream connected/s);
	$self->wait_for(sub { !-e $self->file($i, 'quantadb/stage') }, 30, 'the stage is cleared');
	$self->stop($i);
	like(scalar qx{$ENV{PG_BINDIR}/pg_checksums -D @{[ $self->node($i)->{data} ]} 2>&1}, qr/Bad checksums: +0$/m,
		"$what: all checksums are valid");
	$self->start($i);
	$self->wait_complete;
	$self->wait_replayed($i, $self->primary);
	is($self->fingerprint($i), $self->fingerprint($self->primary), "$what: n$i has the primary's rows");
	return $self->log_of($i);
}

1;
