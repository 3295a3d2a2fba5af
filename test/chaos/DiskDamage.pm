# DiskDamage.pm
#	Chooses a file of one node and damages it.  A kind of damage is "target:way", such as "wal:bit".
package DiskDamage;

use strict;
use warnings;
use File::Find qw(find);
use List::Util qw(max min minstr);
use QuantaRandom;

my $sector = 512;
my @ways = qw(bit garbage zeros short missing);

# Conditions on pg_class.
my %relations = (
	table => q{relnamespace = 'public'::regnamespace AND relkind = 'r'},
	index => q{relnamespace = 'public'::regnamespace AND relkind = 'i'},
	catalog => q{relnamespace <> 'public'::regnamespace});

# Patterns for paths in the member's directory.
my %files = (
	history => qr{pg_wal/\w+\.history$},
	control => qr{^global/pg_control$},
	map => qr{^(?:base/\d+|global)/\d+_(?:fsm|vm)$},
	relmap => qr{/pg_filenode\.map$},
	promise => qr{^quantadb/promise$},
	floor => qr{^quantadb/floor$},
	raft => qr{^quantadb/pgsql_tmp_raft/},
	identity => qr{^quantadb/identity$},
	keys => qr{^quantadb/(?:pgsql_tmp_)?keys/},
	other => qr{^quantadb/(?!(?:promise|floor|identity|raft)$|pgsql_tmp_(?:raft|keys)/|keys/)});

my @kinds = map { my $target = $_; map { "$target:$_" } @ways } 'wal', sort(keys %relations), sort keys %files;

# PostgreSQL reads pg_control before it loads QuantaDB, so that target is used only if it is named.
sub kinds_named
{
	my ($word) = @_;
	my @named = grep { /^\Q$word\E(?::|$)/ || /^(?!control)\w+:\Q$word\E$/ } @kinds;
	return @named ? @named : die "\"$word\" selects no kind of damage\n";
}

# The kinds that a list of targets, ways and kinds selects, by default all.  A leading minus omits them.
sub kinds
{
	my (@words) = @_;
	my %omitted = map { $_ => 1 } map { /^-(.*)/ ? kinds_named($1) : () } @words;
	my @wanted = grep { !/^-/ } @words;
	return grep { !$omitted{$_} } map { kinds_named($_) } @wanted ? @wanted : @ways;
}

sub is_relation { my ($kind) = @_; return exists $relations{ $kind =~ s/:.*//r } }

# No disk can do this to a file that the server has open.
sub needs_stopped_server { my ($kind) = @_; return is_relation($kind) && $kind =~ /:(?:short|missing)$/ }

# The paths of the relations of each target.  They do not change during a run.
sub relation_paths
{
	my ($c, $p) = @_;
	my $paths = 'SELECT pg_relation_filepath(oid) FROM pg_class WHERE pg_relation_filepath(oid) IS NOT NULL AND';
	return { map { $_ => [ split /\n/, $c->sql($p, "$paths $relations{$_} ORDER BY oid") ] } keys %relations };
}

# A recycled segment still has the address of its former name.
sub is_in_use
{
	my ($path) = @_;
	my ($high, $low) = $path =~ m{/[0-9A-F]{8}([0-9A-F]{8})([0-9A-F]{8})$} or return 0;
	my $header = read_at($path, 0, 16);
	return length $header == 16 && unpack('x8 Q', $header) == (hex($high) << 32) + (hex($low) << 20);
}

# Node $i's segments, except those that are older than all WAL of the other nodes and so have no copy.
sub replicated_segments
{
	my ($c, $i) = @_;
	my $segments_of = sub { grep { m{/[0-9A-F]{24}$} } map { glob $c->wal_folder($_) . '/*' } @_ };
	my $oldest = minstr(map { substr($_, -16) } $segments_of->($c->all_but($i)));
	return grep { substr($_, -16) ge $oldest } $segments_of->($i);
}

sub candidates
{
	my ($c, $i, $target, $relation_paths) = @_;
	my $home = $c->wal_folder($i) =~ s{/pg_wal$}{}r;
	return map { "$home/$_" } @{ $relation_paths->{$target} } if $relations{$target};
	if ($target eq 'wal')
	{
		# The newest segment has the commits that a lagging voter lacks, and gets half of the damage.
		my @segments = grep { is_in_use($_) } replicated_segments($c, $i);
		return @segments, map { $segments[-1] } @segments;
	}
	my @found;
	find({ no_chdir => 1, wanted => sub { push @found, $_ if -f && s{^\Q$home\E/}{}r =~ $files{$target} } }, $home);
	@found = sort @found;
	return @found;
}

sub read_at
{
	my ($path, $offset, $length) = @_;
	open(my $file, '<:raw', $path) or return '';
	sysseek($file, $offset, 0) && defined sysread($file, my $bytes, $length) or die "could not read \"$path\": $!";
	close $file;
	return $bytes;
}

# An offset in a sector that is not empty, if there is one.  A third of them are near the end of the data.
sub choose_offset
{
	my ($bytes, $random) = @_;
	my @used = grep { substr($bytes, $_ * $sector, $sector) =~ /[^\0]/ } 0 .. (length($bytes) - 1) / $sector;
	splice(@used, 0, max(0, @used - 4)) if $random->one_in(3);
	my $start = $sector * $random->pick(@used ? @used : 0);
	return $start + $random->below(max(1, length(substr($bytes, $start, $sector) =~ s/\0+\z//r)));
}

# Returns {kind, path, offset, bytes}, or nothing if the node has no such file at the moment.
sub inflict
{
	my ($c, $i, $kind, $relation_paths, $random) = @_;
	my ($target, $way) = split /:/, $kind;
	my @paths = grep { -s } candidates($c, $i, $target, $relation_paths) or return;
	my %damage = (kind => $kind, path => $random->pick(@paths), offset => 0);
	return unlink($damage{path}) ? \%damage : () if $way eq 'missing';

	open(my $file, '+<:raw', $damage{path}) or return;
	sysread($file, my $before, -s $file || 0) or return;
	my $offset = choose_offset($before, $random);
	if ($way eq 'short')
	{
		$offset -= $offset % $random->pick(1, $sector, 8192);
		truncate($file, $offset) or die "could not truncate \"$damage{path}\": $!";
	}
	else
	{
		$offset -= $offset % $sector if $way ne 'bit';
		my $length = min($sector, length($before) - $offset);
		my $noise = QuantaRandom->new($random->below(1_000_000));
		$damage{bytes} = $way eq 'bit' ? substr($before, $offset, 1) ^ chr(1 << $noise->below(8))
		  : $way eq 'zeros' ? "\0" x $length : pack('C*', map { $noise->below(256) } 1 .. $length);
		sysseek($file, $offset, 0) && syswrite($file, $damage{bytes}) or die "could not write \"$damage{path}\": $!";
		substr($before, $offset, length $damage{bytes}, $damage{bytes});
		$damage{page} = substr($before, $offset - $offset % 8192, 8192);
	}
	close $file;
	return { %damage, offset => $offset };
}

# Whether the file is still as the damage left it.
sub remains
{
	my ($damage) = @_;
	my ($path, $offset, $page) = @$damage{qw(path offset page)};
	return defined $page ? read_at($path, $offset - $offset % 8192, 8192) eq $page : (-s $path || 0) <= $offset;
}

1;
