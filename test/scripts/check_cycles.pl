#!/usr/bin/perl
#
# check_cycles.pl
#	Check that the files in src do not depend on each other in a circle.
#
# A file depends on the headers that it includes, and on the files that define
# the functions and variables that it names.  A header counts as part of the
# C file of the same name.  Only includes count for config/sync.c, which delivers
# a member's messages to itself by calls.  The subjects of the router, which are
# directories, must not form a circle either.
#
# Prints TAP-like lines, and needs no build.
#
use strict;
use warnings;
use File::Basename qw(dirname);
use File::Find qw(find);

# Every cycle that is tolerated passes through one of these.  They are files of 0.1.0, apart from
# core/state/commands, a table that names functions without calling them.  Add no newer file.
my %exempt = map { $_ => 1 } qw(
  quantadb api/functions base/base base/settings/settings base/shmem
  cluster/election/handover cluster/election/leader cluster/membership/recover cluster/peers/heartbeat
  cluster/peers/mesh cluster/proposals cluster/requests core/election/failover core/state/commands core/state/state
  core/state/state_members core/state/state_move core/state/state_settings core/wire/frame net/channel net/keys
  net/tls raft/io raft/storage resync/clone resync/clone_files resync/rewind session/hooks session/reads
  tableam/change tableam/handler tableam/internal tableam/lock tableam/prune tableam/redo tableam/update
  tableam/vacuum tableam/wal wal/receiver wal/serve wal/stream wal/streamer);

chdir dirname(__FILE__) . '/../../src' or die "could not enter src: $!\n";

my (%code, %defined_in, %uses);

sub read_source
{
	my ($path) = @_;
	my $unit = $path =~ s{^\./|\.[ch]$}{}gr;

	open my $file, '<', $path or die "could not open $path: $!\n";
	my $text = do { local $/ = undef; <$file> };
	close $file;
	for my $header ($text =~ /^#\s*include\s+"([^"]+)\.h"/mg)
	{
		my ($found) = grep { -f "$_.h" } dirname($unit) . "/$header", $header;
		$uses{$unit}{$found}{"$header.h"} = 1 if defined $found;
	}

	# Comments, literals and declarations use nothing.
	$text =~ s{/\*.*?\*/|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'}{}gs;
	$text =~ s/^(?:pg_noreturn )?extern\b[^;]*;//mg;
	$defined_in{$_} = $unit for $text =~ /^(?!static|typedef)(?:\w[\w \t*]*[ \t*])?(qdb_\w+)\s*[(\[=;]/mg;
	$code{$unit} .= $text;
	return;
}

# The files that can be reached from this one.
sub reachable
{
	my ($start) = @_;
	my @queue = ($start);
	my %seen;

	while (my $unit = shift @queue)
	{
		push @queue, grep { $_ ne $unit && !$exempt{$_} && !$seen{$_}++ } keys %{ $uses{$unit} };
	}
	return \%seen;
}

find({ no_chdir => 1, wanted => sub { read_source($_) if /\.[ch]$/ } }, '.');
for my $unit (grep { $_ ne 'config/sync' } keys %code)
{
	$uses{$unit}{ $defined_in{$_} }{$_} = 1 for grep { $defined_in{$_} } $code{$unit} =~ /\bqdb_\w+/g;
}

sub check
{
	my ($what) = @_;
	my %reaches = map { $_ => reachable($_) } keys %uses;
	my @complaints;
	my %shown;

	for my $first (sort keys %reaches)
	{
		next if $shown{$first} || !$reaches{$first}{$first};
		my @cycle = grep { $reaches{$_}{$first} } sort keys %{ $reaches{$first} };

		push @complaints, "cycle: @cycle";
		for my $from (@cycle)
		{
			$shown{$from} = 1;
			push @complaints, "  $from uses $_: " . join ', ', sort keys %{ $uses{$from}{$_} }
			  for grep { $_ ne $from && $uses{$from}{$_} } @cycle;
		}
	}
	print @complaints ? 'not ok' : 'ok', " - layers: no $what depend on each other in a circle\n";
	print "#   $_\n" for @complaints;
	return !@complaints;
}

sub subject_of
{
	my ($unit) = @_;
	return $unit =~ s{^(router/\w+/\w+)/.*}{$1}r;
}

my $files_pass = check('files');
my %file_uses = %uses;
%uses = ();
for my $from (grep { m{^router/} } keys %file_uses)
{
	for my $to (keys %{ $file_uses{$from} })
	{
		$uses{ subject_of($from) }{ subject_of($to) }{$_} = 1 for keys %{ $file_uses{$from}{$to} };
	}
}
exit(check('subjects of the router') && $files_pass ? 0 : 1);
