# QuantaReduced.pm
#	A server whose library was built without the optional features, which the runner provides.
package QuantaReduced;

use strict;
use warnings;
use Exporter qw(import);
use File::Basename qw(dirname);
use File::Path qw(make_path);
use File::Temp qw(tempdir);
use QuantaCluster;

our @EXPORT_OK = qw(reduced_server restart_with lacks);

my $server;

# PostgreSQL finds its libraries relative to its program, so that is the only other file to be copied.
sub reduced_server
{
	return $server if $server;
	my $library = $ENV{QUANTADB_REDUCED_LIBRARY} or die "QUANTADB_REDUCED_LIBRARY is not set: use make test\n";
	my $root = tempdir('reduced-XXXXXX', TMPDIR => 1);
	my ($bin, $lib, $share) = split /\n/,
	  QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", qw(--bindir --pkglibdir --sharedir));
	my %copies = ("$bin/postgres" => "$bin/postgres", "$lib/quantadb.so" => $library);
	make_path(map { "$root$_" } $bin, $lib, dirname($share));
	for my $path (grep { !$copies{$_} } $share, glob "$bin/* $lib/*")
	{
		symlink($path, "$root$path") or die "could not link to \"$path\": $!\n";
	}
	QuantaCluster::run_ok('cp', $copies{$_}, "$root$_") for keys %copies;
	return $server = "$root$bin/postgres";
}

# $build is 'full' or 'reduced'.  The node may be down already.
sub restart_with
{
	my ($c, $i, $build) = @_;
	$c->stop($i) if $c->postmaster($i);
	$c->node($i)->{postgres} = $build eq 'full' ? "$ENV{PG_BINDIR}/postgres" : reduced_server();
	return $c->start($i);
}

# The error of a statement that needs this feature.
sub lacks
{
	my ($feature) = @_;
	return qr/0A000: .*QuantaDB was built without "$feature".*HINT: +Install a build/s;
}

1;
