# SyncRecording.pm
#	Reads what recorder.c has recorded, and rebuilds the data directories as a power cut
#	during one of the syncs could have left them.
#
# A file has its length of now or of its last sync, and so has each of its sectors.  Directory entries reach
# the disk in order, as on a journaling file system: all of a node's are durable once it has synced a
# directory or a new file.  A cut keeps all later changes of entries, or none.
package SyncRecording;

use strict;
use warnings;
use Cwd qw(abs_path);
use Fcntl qw(LOCK_EX);
use File::Basename qw(dirname);
use File::Path qw(remove_tree);

my $sector = 512;

# $root contains the data directories n1, n2, ...
sub new
{
	my ($class, $root) = @_;
	my $self = bless { root => abs_path($root), store => "$root/recording" }, $class;
	mkdir $self->{store} or die "could not create \"$self->{store}\": $!";
	system(qw(cc -O2 -shared -fPIC -o), "$root/recorder.so", dirname(__FILE__) . '/recorder.c', '-ldl') == 0
	  or die 'could not compile the recorder';
	return $self;
}

sub environment { my ($self) = @_; return ("LD_PRELOAD=$self->{root}/recorder.so", "QDB_RECORDER=$self->{root}") }

sub stored
{
	my ($self, $name) = @_;
	open(my $file, '<:raw', "$self->{store}/$name") or die "could not open \"$name\": $!";
	defined sysread($file, my $bytes, -s $file || 0) or die "could not read \"$name\": $!";
	close $file;
	return $bytes;
}

sub write_file
{
	my ($path, $bytes) = @_;
	open(my $file, '>:raw', $path) or die "could not create \"$path\": $!";
	(syswrite($file, $bytes) // -1) == length $bytes or die "could not write \"$path\": $!";
	close $file;
	return;
}

# Everything that was written before the first sync counts as durable.
sub start { my ($self) = @_; return write_file("$self->{store}/syncs", '') }

# The number of the next sync.
sub position { my ($self) = @_; return $self->stored('syncs') =~ tr/\n// }

# A process that was stopped within a sync would block all nodes.
sub between_syncs
{
	my ($self, $code) = @_;
	open(my $lock, '<', "$self->{store}/syncs") or die "could not open the recording: $!";
	flock($lock, LOCK_EX) or die "could not lock the recording: $!";
	$code->();
	close $lock;
	return;
}

# {paths} maps paths to file IDs, and {contents} file IDs to stored files.
sub listing
{
	my ($self, $name) = @_;
	return $self->{listings}{$name} //= do {
		my (%paths, %contents);
		for (split /\n/, $self->stored($name))
		{
			my ($id, $contents, $path) = split /\t/;
			($paths{$path}, $contents{$id}) = ($id, $contents);
		}
		+{ paths => \%paths, contents => \%contents, entries => join("\t", map { ($_, $paths{$_}) } sort keys %paths) };
	};
}

# What is durable on a node after a sync; the same reference if the sync had nothing to write.
sub after_sync
{
	my ($durable, $now, $sync) = @_;
	my @ids = grep { ($now->{contents}{$_} // '-') ne '-' } $sync->{kind} eq 'all' ? keys %{ $now->{contents} } : $sync->{id};
	my @written = grep { ($durable->{contents}{$_} // '') ne $now->{contents}{$_} } @ids;
	my $syncs_entries = $sync->{kind} ne 'file' || !$durable->{listing}{contents}{ $sync->{id} };
	my $listing = $syncs_entries ? $now : $durable->{listing};
	return $durable if !@written && $listing->{entries} eq $durable->{listing}{entries};
	return { listing => $listing, contents => { %{ $durable->{contents} }, map { $_ => $now->{contents}{$_} } @written } };
}

# Ends the recording and returns its syncs, each with {number}, {node}, {kind} and {path}.
# {writes} is false if the sync made nothing durable that was not durable before.
sub finish
{
	my ($self) = @_;
	my (@syncs, @durable);
	rename("$self->{store}/syncs", "$self->{store}/finished") or die "could not end the recording: $!";
	for (split /\n/, $self->stored('finished'))
	{
		my %sync = (number => scalar @syncs);
		(@sync{qw(node kind id path)}, my @now) = split /\t/;
		@durable = map { { listing => $_, contents => $_->{contents} } } map { $self->listing($_) } @now if !@syncs;
		my $own = $sync{node} - 1;
		my $after = after_sync($durable[$own], $self->listing($now[$own]), \%sync);
		push @syncs, { %sync, now => \@now, durable => [@durable], writes => $after != $durable[$own] };
		$durable[$own] = $after;
	}
	return @syncs;
}

# Returns a mixture of two versions of a file, and the number of sectors that it lacks of the new one.
sub tear
{
	my ($old, $new, $random) = @_;
	my $size = $random->pick(length $old, length $new);
	my $percent_lost = $random->pick(100, 50, 50, 10);
	my $lost = 0;
	$new .= substr($old, length $new) if length $old > length $new;
	$old .= "\0" x (length($new) - length $old);
	for (my $at = 0; $at < length $new; $at += $sector)
	{
		next if substr($old, $at, $sector) eq substr($new, $at, $sector) || $random->below(100) >= $percent_lost;
		substr($new, $at, $sector, substr($old, $at, $sector));
		$lost++;
	}
	return (substr($new, 0, $size), $lost);
}

# Replaces the contents of node $i's data directory, and returns a description of each loss.
sub restore
{
	my ($self, $sync, $i, $random) = @_;
	my $data = "$self->{root}/n$i";
	my ($now, $durable) = ($self->listing($sync->{now}[ $i - 1 ]), $sync->{durable}[ $i - 1 ]);
	my $listing = $random->pick($now, $durable->{listing});
	my @losses = $listing->{entries} eq $now->{entries} ? () : "n$i: directory entries";
	my %restored;
	remove_tree($data, { keep_root => 1 });
	# PostgreSQL itself does not start with a torn lock file.
	for my $path (grep { $_ ne '/postmaster.pid' } sort keys %{ $listing->{paths} })
	{
		my $id = $listing->{paths}{$path};
		my ($old, $new) = ($durable->{contents}{$id} // '', $now->{contents}{$id} // $listing->{contents}{$id});
		if ($new eq '-')
		{
			mkdir("$data$path", 0700) or die "could not create \"$data$path\": $!";
			next;
		}
		my $inode = $restored{$id} // "$self->{store}/inode.$id";
		!-e $inode or link($inode, "$data$path") or die "could not link \"$data$path\": $!";
		next if $restored{$id};
		# The listing that still has a removed file may be older than the file's last sync.
		$new = $old if $old ne '' && !$now->{contents}{$id};
		my $bytes = $self->stored($new);
		if ($old ne $new)
		{
			my $size = length $bytes;
			($bytes, my $lost) = tear($old eq '' ? '' : $self->stored($old), $bytes, $random);
			push @losses, "n$i$path: $lost sectors, length " . length($bytes) . " of $size" if $lost || $size != length $bytes;
		}
		write_file($restored{$id} = "$data$path", $bytes);
	}
	return @losses;
}

1;
