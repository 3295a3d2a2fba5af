# QuantaCatalog.pm
#	Compares installations of an extension.
package QuantaCatalog;

use strict;
use warnings;
use Exporter qw(import);
use File::Basename qw(dirname);
use QuantaCluster;

our @EXPORT_OK = qw(facts differences);

my $query = QuantaCluster::slurp(dirname(__FILE__) . '/extension_catalog.sql');

# What the catalogs of the first node say about the extension.
sub facts
{
	my ($cluster, $extension) = @_;
	return [ split /\n/, $cluster->sql(1, "\\set extension $extension\n$query") ];
}

sub only_in
{
	my ($label, $these, $others) = @_;
	my %other = map { $_ => 1 } @$others;
	return map { "$label: " . substr($_, 0, 300) . "\n" } grep { !$other{$_} } @$these;
}

sub differences
{
	my ($fresh, $updated) = @_;
	return join '', only_in('fresh', $fresh, $updated), only_in('updated', $updated, $fresh);
}

1;
