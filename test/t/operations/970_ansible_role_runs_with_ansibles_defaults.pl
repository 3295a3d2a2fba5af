# The role creates and upgrades a cluster over SSH with sudo, where scripts have a terminal.  The clients have
# another network than the members, and exactly one machine may hold their address.
use strict;
use warnings;
use QuantaNet;
use IPC::Run;
use QuantaCluster;
use Test::More;

my $version = QuantaCluster::server_version();
for my $program (qw(bin/ansible-playbook bin/apt-ftparchive bin/ssh bin/sudo sbin/dropbear sbin/keepalived))
{
	plan(skip_all => "/usr/$program is not installed") unless -x "/usr/$program";
}
plan(skip_all => "needs Debian's server, with the library where that finds it")
  if !-x '/usr/bin/pg_createcluster' || !-d "/usr/lib/postgresql/$version/lib"
  || join(' ', (stat "/usr/lib/postgresql/$version/lib")[ 0, 1 ]) ne join(' ', (stat "$ENV{PG_BINDIR}/../lib")[ 0, 1 ]);

my $dir = QuantaCluster->new(n => 1)->{dir};
my $finished = IPC::Run::run([ qw(bash test/packages/plain_ansible.sh), $dir ], '<', \undef, '>', \my $out,
	'2>', "$dir/errors");
pass($_) for $out =~ /^ok - \S+ (.*)/mg;
ok($finished, 'all steps succeed') or diag($out, QuantaCluster::slurp("$dir/errors"));
done_testing();
