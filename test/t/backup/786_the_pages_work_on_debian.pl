# The commands of the pages about backups, seeds and branches work as they are written: under Debian's
# pg_ctlcluster, which starts a server without PATH, and with data directories behind symbolic links.
use strict;
use warnings;
use QuantaNet;
use IPC::Run;
use QuantaCluster;
use Test::More;

my $version = QuantaCluster::server_version();
plan(skip_all => 'pgBackRest is not installed') unless -x '/usr/bin/pgbackrest';
plan(skip_all => "needs Debian's server, with the library where that finds it")
  if !-x '/usr/bin/pg_createcluster' || !-d "/usr/lib/postgresql/$version/lib"
  || join(' ', (stat "/usr/lib/postgresql/$version/lib")[ 0, 1 ]) ne join(' ', (stat "$ENV{PG_BINDIR}/../lib")[ 0, 1 ]);

my $dir = QuantaCluster->new(n => 1)->{dir};
my $finished = IPC::Run::run([ qw(bash test/packages/backups.sh /), $dir ], '<', \undef, '>', \my $out,
	'2>', "$dir/errors");
pass($_) for $out =~ /^ok - \S+ (.*)/mg;
ok($finished, 'all steps succeed') or diag($out, QuantaCluster::slurp("$dir/errors"));
done_testing();
