# Each of two stores gets WAL and backups, and suffices for a restore.  A server that leaves its cluster keeps
# archiving there.  Neither pgBackRest's warnings nor a relative socket directory disturb that.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 2, conf => "autovacuum = off\n");
my $dir = $c->{dir};
my ($data, $restored) = map { $c->node($_)->{data} } 1, 2;
sub as_owner { my (@command) = @_; return QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, @command) }

# Since 2.53, pgBackRest prints this for an unknown variable, whatever its log levels are.
QuantaCluster::append_file("$dir/pgbackrest",
	qq{#!/bin/sh\necho "P00   WARN: environment contains invalid option 'port'"\nexec /usr/bin/pgbackrest "\$@"\n});
chmod 0755, "$dir/pgbackrest";
my $backups = QuantaBackup->new($c, PATH => "$dir:$ENV{PG_BINDIR}:$ENV{PATH}", PGBACKREST_REPO2_PATH => "$dir/second",
	PGBACKREST_REPO2_CIPHER_TYPE => 'aes-256-cbc', PGBACKREST_REPO2_CIPHER_PASS => 'two');
as_owner('mkdir', "$dir/second");
$c->{conf} .= "unix_socket_directories = '.'\n";
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS n');
$backups->take(1);
my $source = $backups->source(1);
like($backups->run(['list']) =~ s/^(0 )?P00.*\n/$1 \/\/ ''/gemr,
	qr/\A0 store 1:\n\Q$source\E\n.* full .*\nstore 2:\n\Q$source\E\n.* full .*\n\z/, 'both stores have the backup');

like(($c->sql_try(1, 'SELECT quantadb_leave()'))[2], qr/scheduled backups end/, 'leaving warns that backups end');
$c->wait_for(sub { !-e "$data/quantadb/identity" && $c->state_now(1) eq 'inert' }, 60, 'the server has left');
$c->sql(1, 'INSERT INTO t VALUES (2)');
$backups->archive(1);
$c->kill_all(1);

as_owner('mkdir', "$dir/copy");
as_owner('cp', '-r', "$data/quantadb.stranger.1", "$data/PG_VERSION", "$dir/copy");
like($backups->run([qw(pgbackrest info)], PGDATA => "$dir/copy"), qr/^1 .*not a cluster member/,
	'a copy of that server does not use the archive');

as_owner('rm', '-r', "$dir/store/shop");
like($backups->run([ 'restore', $restored ]), qr{^0 .*restoring backup \S+ of "\Q$dir/second/$source\E"}s,
	'if the first store is empty, a restore uses the second');
$c->{conf} = '';
$c->write_settings(2);
$c->start(2);
is($c->sql(2, 'SELECT array_agg(n ORDER BY n) FROM t'), '{1,2}', 'which has the commits from after the cluster');
done_testing();
