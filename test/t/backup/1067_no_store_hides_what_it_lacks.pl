# A store that has missed WAL asks for a backup when it returns, and a restore takes the store that has most.  A standby
# that has left a running cluster cannot take over its archive.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\n");
my $dir = $c->{dir};
my $needed = $c->node(1)->{data} . '/quantadb/backup_needed';

sub configure
{
	my ($lines) = @_;
	QuantaCluster::append_file("$dir/next.env", $lines);
	chmod(0644, "$dir/next.env") && rename("$dir/next.env", "$dir/backup.env") || die "backup.env: $!";
	return;
}

my $second = "PGBACKREST_REPO2_PATH=$dir/second\n";
configure($second);
my $backups = QuantaBackup->new($c, QUANTADB_BACKUP_ENV => "$dir/backup.env");
QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, 'mkdir', "$dir/second");
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->sql(1, q{CREATE TABLE t AS SELECT 1 AS n; SELECT quantadb_set('durability', 'async')});
$backups->take(1);
$backups->archive(1);
ok(!-e $needed, 'both stores are complete');

configure('');
$backups->archive(1) for 1, 2;
configure($second);
$backups->archive(1);
ok(-e $needed, 'a store that returns with a gap needs a backup');
$backups->take(1);

$c->join_copy(2);
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
my ($first_step) = split /\n/, $c->sql(1, q{SELECT statement FROM quantadb_dissolve('user=postgres')});
$c->sql_try(2, $first_step);
$c->wait_for(sub { !-e $c->node(2)->{data} . '/quantadb/identity' && $c->state_now(2) eq 'inert' }, 90, 'n2 has left');
$c->sql(2, $_) for 'SELECT pg_promote()', 'INSERT INTO t VALUES (0)';
$c->becomes(sub { $c->log_of(2) }, qr/the cluster that this server has left may still use/,
	'a standby that has left does not archive beside its cluster');
$c->kill_all(2);

$backups->archive(1);
rename("$dir/store", "$dir/away") or die "store: $!";
$c->sql(1, 'SET synchronous_commit = local; INSERT INTO t VALUES (2)');
my $segment = $c->sql(1, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');
my $archived = "$dir/second/shop/*/archive/db/*/*/$segment-*.lz4";
$c->wait_for(sub { scalar(() = glob $archived) }, 60, 'the second store has the commit');
$c->kill_all(1);
rename("$dir/away", "$dir/store") or die "store: $!";
like($backups->run([ 'restore', $c->node(3)->{data} ]), qr/^0 /, 'a restore succeeds');
$c->{conf} = '';
$c->write_settings(3);
$c->start(3);
is($c->sql(3, 'SELECT array_agg(n ORDER BY n) FROM t'), '{1,2}', 'with the commit that the first store has missed');
done_testing();
