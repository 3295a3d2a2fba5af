# QuantaOldScripts.pm
#	Skips a test that creates an earlier version of an extension, if test/scripts/old_scripts.sh could not provide it.
package QuantaOldScripts;

use strict;
use warnings;
use QuantaCluster;
use Test::More;

sub import
{
	return if $^C;
	chomp(my $shared = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--sharedir'));
	plan(skip_all => 'earlier versions of the extension need the history of this checkout')
	  if !-e "$shared/extension/quantadb--0.1.0.sql";
	return;
}

1;
