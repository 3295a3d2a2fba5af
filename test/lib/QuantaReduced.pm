# QuantaReduced.pm
#	Servers whose library was built without the optional features, which the runner provides.
#
# It is mounted over the full one in the test's own mount namespace, so the test must begin with "use QuantaNet".
package QuantaReduced;

use strict;
use warnings;
use Exporter qw(import);
use QuantaCluster;

our @EXPORT_OK = qw(use_build restart_with lacks);

my $current = 'full';

# $build is 'full' or 'reduced'.  A running server keeps the library that it has loaded.
sub use_build
{
	my ($build) = @_;
	my $library = $ENV{QUANTADB_REDUCED_LIBRARY} or die "QUANTADB_REDUCED_LIBRARY is not set: use make test\n";
	return if $build eq $current;
	chomp(my $libdir = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--pkglibdir'));
	QuantaCluster::run_ok($build eq 'full' ? qw(umount --lazy) : (qw(mount --bind), $library), "$libdir/quantadb.so");
	$current = $build;
	return;
}

# The node may be down already.
sub restart_with
{
	my ($c, $i, $build) = @_;
	$c->stop($i) if $c->postmaster($i);
	use_build($build);
	return $c->start($i);
}

# The error of a statement that needs this feature.
sub lacks
{
	my ($feature) = @_;
	return qr/0A000: .*QuantaDB was built without "$feature".*HINT: +Install a build/s;
}

1;
