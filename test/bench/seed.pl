# How much a new replica takes from the members if it is seeded from a backup, and if it is cloned.  The
# figure is all traffic on a private loopback interface, including heartbeats and this script's queries.
#	QUANTADB_BENCH_SCALE	of pgbench, 15 MB each (default 20)
use strict;
use warnings;
use QuantaNet;
use QuantaBackup;
use QuantaBench qw(pgbench);
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\n");
my $backups = QuantaBackup->new($c);

sub traffic { return (QuantaCluster::slurp('/proc/net/dev') =~ /^ *lo: *(\d+)/m)[0] }

sub join_and_count
{
	my ($i) = @_;
	my $before = traffic();
	$backups->join_standby($i, 1);
	my $bytes = traffic() - $before;
	is($c->fingerprint($i), $c->fingerprint(1), "n$i has the primary's tables");
	$c->stop($i);
	return $bytes;
}

$c->create_first(1);
$c->init(1);
pgbench($c, 1, qw(-i -q -s), $ENV{QUANTADB_BENCH_SCALE} || 20);
$backups->take(1);
pgbench($c, 1, qw(-t 100));
$backups->archive(1);
pgbench($c, 1, qw(-t 10));
my $size = $c->sql(1, 'SELECT sum(pg_database_size(oid)) FROM pg_database');

like($backups->seed(2, 1), qr/^0 /, 'a standby is restored');
$c->write_settings(2);
$c->start(2);
my $seeded = join_and_count(2);
$c->create_first(3);
$c->sql(3, 'CREATE EXTENSION quantadb');
my $cloned = join_and_count(3);
printf "seed: database of %d MB: %d kB from members with a seed (%.2f%%), %d kB with a clone\n",
  $size / 2**20, $seeded / 1024, 100 * $seeded / $size, $cloned / 1024;
cmp_ok($seeded, '<', $size / 100, 'a seed takes less than 1% of the data from members');
done_testing();
