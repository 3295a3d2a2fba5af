# QuantaServer.pm
#	Which server the tests run: PG_BINDIR, or that of scripts/pg_config.sh.
package QuantaServer;

use strict;
use warnings;
use File::Basename qw(dirname);

if (!$ENV{PG_BINDIR})
{
	my $scripts = dirname(__FILE__) . '/../../scripts';
	chomp(my $config = `sh '$scripts/pg_config.sh'`);
	chomp($ENV{PG_BINDIR} = `'$config' --bindir`);
	die "no PostgreSQL server found: set PG_CONFIG\n" if !$ENV{PG_BINDIR};
}

1;
