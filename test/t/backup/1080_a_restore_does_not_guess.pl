# A restore takes no time without a zone, and does not choose between clusters that only share a name.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
my $c = QuantaCluster->new(n => 2);
my $backups = QuantaBackup->new($c);
my $store = "$c->{dir}/store";

sub as_owner { my (@command) = @_; return QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, @command) }
sub restore { my (%more) = @_; return $backups->run([ 'restore', "$c->{dir}/restored" ], %more) }

sub verify_on_n1
{
	my (%more) = @_;
	return as_owner('env', '--chdir', $c->node(1)->{data}, $backups->assignments(%more),
		'sh', '-c', '"$0" verify 2>&1; true', QuantaBackup::program());
}

like(restore(QUANTADB_RESTORE_TIME => "2026-03-01 $_"), qr/^1 .*offset from UTC.*12:00:00\+00/s, "\"$_\" is refused")
  for '12:00:00', '12:00 CST', '12:00 UTC+2';
my %in_utc = ('12:00:00.5+05:30' => '06:30:00.5', '12:00 -0500' => '17:00:00', '12:00 UTC' => '12:00:00');
like(restore(QUANTADB_RESTORE_TIME => "2026-03-01 $_", TZ => 'LOC-3'),
	qr/ended before 2026-03-01 $in_utc{$_}/, "\"$_\" is understood") for sort keys %in_utc;

my @sources;
for my $i (1, 2)
{
	$c->create_first($i, initdb => ['--wal-segsize=1']);
	$c->init($i);
	$backups->take($i);
	push @sources, $backups->source($i);
	$c->kill_all($i);
}
like(restore(), qr/^1 .*\Q$sources[0]\E.*\Q$sources[1]\E.*set QUANTADB_RESTORE_FROM/s,
	'a cluster is not taken for the successor of an unrelated one');
like($backups->run(['verify']), qr/^1 .*several clusters/s, 'nor by a verification');
like(verify_on_n1(), qr/^verified backup \S+ of \Q$sources[0]\E,/m, "a member verifies its own cluster's backup");

# This mock reports fscrypt for the data directory.
QuantaCluster::append_file("$c->{dir}/lsattr", qq{#!/bin/sh\ntest -e "\$2/PG_VERSION" && echo "---E--e--- \$2"\n});
chmod 0755, "$c->{dir}/lsattr";
like(verify_on_n1(PATH => "$c->{dir}:$ENV{PG_BINDIR}:$ENV{PATH}"),
	qr/data directory is encrypted.*QUANTADB_VERIFY_PATH/, 'but not in a place that has less protection');

# The copy has the same system identifier, and both have archived after the other began.
my $twin = 'shop/00000000-0000-0000-0000-000000000000';
as_owner('rm', '-r', "$store/$sources[1]");
as_owner('cp', '-r', "$store/$sources[0]", "$store/$twin");
utime(time + 60, time + 60, glob "$store/shop/*/archive/db/*/*/*") or die "could not set the times: $!";
like(restore(), qr/^1 .*several clusters.*\Q$twin\E/s, 'copies that have run at the same time need a choice too');
done_testing();
