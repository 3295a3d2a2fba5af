# A seed that has diverged or is outdated becomes a correct replica.  One that was killed, promoted, or
# restored from another cluster does not join, and says why.
use strict;
use warnings;
use DBI;
use QuantaBackup;
use QuantaBootstrap;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
my $c = QuantaBootstrap->new(n => 4, voters => [ 1, 2, 3 ], conf => "autovacuum = off\n");
my $backups = QuantaBackup->new($c);
my $dir = $c->{dir};
my $seed = $c->node(4)->{data};

# Otherwise n4 would wait for a listed server that is down, which could be n4 itself.
$c->configure(4, "quantadb.advertise_host = '127.0.0.1'");

sub seed_again
{
	my ($from) = @_;
	QuantaCluster::run_ok('rm', '-rf', $seed, $c->node(4)->{log});
	like($backups->seed(4, $from), qr/^0 /, 'a standby is restored');
	return $c->write_settings(4);
}

sub becomes_replica
{
	my ($primary, $name) = @_;
	$c->wait_for(sub { $c->state(4) eq 'replica' }, 120, 'n4 streams');
	$c->wait_replayed(4, $primary);
	is($c->fingerprint(4), $c->fingerprint($primary), $name);
	is($c->amcheck(4), '', 'amcheck finds nothing');
	$c->stop(4);
	return $c->sql($primary, q{SELECT quantadb_remove('n4')});
}

$c->create_first($_, initdb => ['--wal-segsize=1']) for 1 .. 3;
my $old = $c->await_cluster(1 .. 3);
$c->sql($old, $_) for 'CREATE EXTENSION amcheck', 'CREATE TABLE t (n int PRIMARY KEY)', 'INSERT INTO t SELECT generate_series(1, 1000)';
$backups->take($old);
$backups->archive($old);

# ---- the archive ends with WAL that a failover has discarded, as archive-async can cause ----
$c->configure($_, "archive_command = 'false'") for 1 .. 3;
$c->sql_becomes($_, 'SHOW archive_command', 'false', "n$_ does not archive") for 1 .. 3;
my $first = $c->sql($old, 'SELECT last_archived_wal FROM pg_stat_archiver');
my $p = $c->diverge($old, 'INSERT INTO t VALUES (-1)', 'SELECT pg_switch_wal()');
my $lost = $c->node($old)->{data};
for my $segment (grep { $_ gt $first } map { m{([0-9A-F]{24})[.]ready$} } glob "$lost/pg_wal/archive_status/*")
{
	like($backups->run([ qw(pgbackrest archive-push), "$lost/pg_wal/$segment" ], PGDATA => $lost), qr/^0 /, "$segment is archived");
}
$c->sql($p, 'INSERT INTO t VALUES (-2)');
seed_again($p);
{
	local $c->{unlisted} = 1;
	$c->write_settings(4);
}
$c->start(4);
$c->sql_becomes(4, 'SELECT array_agg(n) FROM t WHERE n < 0', '{-1}', 'the seed has the discarded row');
$c->stop(4);
QuantaCluster::run_ok('cp', '-a', $seed, "$dir/diverged");
$c->write_settings(4);
$c->start(4);
becomes_replica($p, "a diverged seed ends with the primary's rows");

# ---- no member has the WAL that follows the archive ----
$c->configure($_, '') for 1 .. 3;
$c->sql($p, 'CHECKPOINT');
$c->start($old);
$c->await_cluster(1 .. 3);
$backups->archive($p);
seed_again($p);
$c->sql($p, 'INSERT INTO t VALUES (-3)');
$c->remove_old_wal($p, grep { $_ != $p } 1 .. 3);
$c->start(4);
becomes_replica($p, "an outdated seed ends with the primary's rows");

# ---- a seed that was promoted and written to ----
QuantaCluster::run_ok('rm', '-rf', $seed);
rename("$dir/diverged", $seed) or die "could not rename: $!";
QuantaCluster::run_ok('cp', '-a', $seed, "$dir/diverged");
$c->start(4);
$c->wait_for(sub { $c->state(4) }, 60, 'n4 accepts connections');
$c->sql(4, $_) for 'SELECT pg_promote(true, 600)', 'INSERT INTO t VALUES (-4)';
$c->stop(4);
QuantaCluster::append_file("$seed/standby.signal", '');
$c->write_settings(4);
$c->start(4);
$c->await_reason(4, qr/has data of its own/, 'a seed that was promoted is not overwritten');
$c->stop(4);

# ---- a seed of another cluster ----
QuantaCluster::run_ok('rm', '-rf', $seed);
rename("$dir/diverged", $seed) or die "could not rename: $!";
QuantaCluster::run_ok(qw(sed -i s/^cluster=......../cluster=00000000/), "$seed/quantadb/seed");
$c->write_settings(4);
$c->start(4);
$c->await_reason(4, qr/restored from a backup of another cluster/, 'a seed of another cluster waits');
$c->stop(4);

# ---- hot standby cannot begin ----
my $session = DBI->connect('dbi:Pg:' . $c->conninfo($p), '', '', { RaiseError => 1, AutoCommit => 0 });
$session->do("SAVEPOINT s; INSERT INTO t VALUES ($_)") for 2001 .. 2100;
$backups->take($p);
$backups->archive($p);
seed_again($p);
$session->rollback;
$c->pg_ctl(4, '-W', '-l', $c->node(4)->{log}, 'start');
$c->becomes(sub { $c->log_of(4) }, qr/restored standby cannot accept connections/, 'a seed that cannot accept connections says so');
$c->stop(4);

# ---- the script is killed while it replays the archive ----
QuantaCluster::run_ok('rm', '-rf', $seed, $c->node(4)->{log});
mkdir "$dir/bin" or die "could not create a directory: $!";
QuantaCluster::append_file("$dir/bin/pgbackrest",
	qq{#!/bin/sh\ncase "\$*" in *archive-get*) kill -KILL \$(cat $dir/quantadb-backup-*/*/seeder) ;; esac\nexec /usr/bin/pgbackrest "\$@"\n});
chmod 0700, "$dir/bin/pgbackrest";
like($backups->seed(4, $p, PATH => "$dir/bin:$ENV{PG_BINDIR}:$ENV{PATH}"), qr/the restore was interrupted/, 'the server of a killed restore stops');
$c->write_settings(4);
ok(!$c->starts(4), 'and its directory cannot be started');
like($c->log_of(4), qr/restore of this data directory was interrupted/, 'which the log explains');
done_testing();
