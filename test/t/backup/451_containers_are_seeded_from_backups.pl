# With QUANTADB_SEED=backup, the image's entrypoint restores a backup of the cluster that it finds through
# quantadb.voters, and falls back to a clone.  The entrypoint runs with its paths moved, without a container.
use strict;
use warnings;
use File::Basename qw(dirname);
use QuantaBackup;
use QuantaBootstrap;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
my $c = QuantaBootstrap->new(n => 3, voters => [1], conf => "autovacuum = off\nwal_log_hints = on\n");
my $backups = QuantaBackup->new($c);

sub start_container
{
	my ($i) = @_;
	$c->node($i)->{container} = $c->start_container($i, (map { split /=/, $_, 2 } $backups->assignments),
		PATH => dirname(QuantaBackup::program()) . ":$ENV{PG_BINDIR}:$ENV{PATH}",
		POSTGRES_INITDB_ARGS => '--wal-segsize=1 --locale=C', QUANTADB_BACKUP => 'on', QUANTADB_SEED => 'backup');
	$c->wait_for(sub { $c->state($i) eq 'replica' }, 300, "n$i streams");
	return $c->wait_replayed($i, 1);
}

sub clones { my ($i) = @_; return $c->sql(1, "SELECT count(*) > 0 FROM quantadb_journal WHERE event ~ '^clone' AND node = 'n$i'") }

$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->await_cluster(1);

# The entrypoint writes this rule, and a server that trusts more clients than the primary cannot join.
QuantaCluster::append_file($c->node(1)->{data} . '/pg_hba.conf', "host all all all trust\n");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql(1, $_) for 'CREATE EXTENSION amcheck', 'CREATE TABLE t (n int PRIMARY KEY)', 'INSERT INTO t SELECT generate_series(1, 1000)',
  q{ALTER SYSTEM SET quantadb.priority = 77};

start_container(2);
like($c->log_of(2), qr/found no backup.*copies the data from a member/s, 'without a backup, the entrypoint falls back');
$c->becomes(sub { clones(2) }, 't', 'to a clone');
is($c->fingerprint(2), $c->fingerprint(1), "which has the primary's rows");
$c->stop(2);

$backups->take(1);
$c->sql(1, 'DELETE FROM t WHERE n % 2 = 0');
$backups->archive(1);
$c->sql(1, 'INSERT INTO t VALUES (0)');
start_container(3);
like($c->log_of(3), qr/restore complete; the server is a standby/, 'with a backup, the entrypoint restores it');
is(clones(3), 'f', 'and the server joins without a clone');
is($c->fingerprint(3), $c->fingerprint(1), "it has the primary's rows");
is($c->amcheck(3), '', 'amcheck finds nothing');
is($c->sql(3, 'SHOW quantadb.priority'), 100, "it does not have the primary's configuration files");
$c->stop(3);
$c->node($_)->{container}->finish for 2, 3;
done_testing();
