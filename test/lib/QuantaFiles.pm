# Damage to the small files of a member.
package QuantaFiles;
use strict;
use warnings;
use Exporter 'import';
use QuantaCluster;

our @EXPORT = qw(contents overwrite flip_bit);

sub contents { my ($path) = @_; return -e $path ? QuantaCluster::slurp($path) : '' }

# In place, so that the file keeps its inode and owner.
sub overwrite
{
	my ($path, $bytes) = @_;
	open(my $file, '+<', $path) or die "$path: $!";
	syswrite($file, $bytes) == length $bytes or die "$path: $!";
	truncate($file, length $bytes) or die "$path: $!";
	return close $file;
}

sub flip_bit
{
	my ($path, $offset) = @_;
	my $bytes = contents($path);
	vec($bytes, $offset // length($bytes) / 2, 8) ^= 1;
	return overwrite($path, $bytes);
}

1;
