# A backup that overlaps the copy or move of a database cannot restore it.  It counts as failed and is repeated.  Until
# then, quantadb-backup uses the backup before.
use strict;
use warnings;
use QuantaBackup;
use QuantaDatabases;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaDatabases->new(n => 3, conf => "autovacuum = off\n");
QuantaCluster::append_file("$c->{dir}/pgbackrest",
	qq{#!/bin/sh\ncase "\$*" in *archive-push*) [ ! -e $c->{dir}/held ] || exit 1 ;; esac\n}
	  . qq{exec /usr/bin/pgbackrest "\$@"\n});
chmod(0755, "$c->{dir}/pgbackrest") or die "could not change the mode: $!";
my $backups = QuantaBackup->new($c, PATH => "$c->{dir}:$ENV{PG_BINDIR}:$ENV{PATH}", PGBACKREST_COMPRESS_TYPE => 'none',
	PGBACKREST_TABLESPACE_MAP_ALL => "$c->{dir}/restored");
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, 'mkdir', "$c->{dir}/space");
$c->sql(1, "CREATE TABLESPACE space LOCATION '$c->{dir}/space'");
$c->create_shop(1, 'moved');

# After its start, a backup lists the tablespaces, and then waits for the archiver.
sub back_up_across
{
	my ($work) = @_;
	my $now = $c->sql(1, 'SELECT now()');
	QuantaCluster::append_file("$c->{dir}/held", '');
	$c->sql(1, 'SELECT quantadb_backup()');
	$c->wait_for(sub { $c->sql(1, q{SELECT count(*) FROM pg_stat_activity
		WHERE application_name ~* 'pgbackrest' AND state = 'idle' AND query ~ 'pg_tablespace'}) },
		60, 'the backup has started');
	$work->();
	unlink("$c->{dir}/held") or die "could not let the archiver go on: $!";
	$backups->archive(1);
	my $ended = "SELECT greatest(last_success, last_failure) > '$now' FROM quantadb_backups";
	$c->wait_for(sub { $c->sql(1, $ended) eq 't' }, 300, 'it ends');
	$backups->archive(1);
	return $c->sql(1, "SELECT last_failure > '$now' FROM quantadb_backups") eq 't' ? 'fails' : 'succeeds';
}

# Without a command, the backup is not repeated.
sub set_command
{
	my ($command) = @_;
	$c->sql(1, $_) for "ALTER SYSTEM SET quantadb.backup_command = '$command'", 'SELECT pg_reload_conf()';
	return $c->wait_for(sub { $c->sql(1, 'SHOW quantadb.backup_command') eq $command }, 60, 'the command is set');
}

my $command = $c->sql(1, 'SHOW quantadb.backup_command');

sub move_to
{
	my ($tablespace) = @_;
	return sub { set_command(''); $c->sql(1, "ALTER DATABASE moved SET TABLESPACE $tablespace") };
}

sub await_repetition
{
	my $done = 'SELECT failures = 0 AND NOT running FROM quantadb_backups';
	return $c->wait_for(sub { $c->sql(1, $done) eq 't' }, 300, 'the backup is repeated');
}

sub orders_in
{
	my ($i, $database) = @_;
	$c->write_settings($i);
	QuantaCluster::append_file($c->file($i, 'node.conf'), "archive_mode = off\n");
	$c->start($i);
	my $orders = $c->orders($i, $database);
	$c->kill_all($i);
	return $orders;
}

sub restore { my (@more) = @_; return $backups->run([ 'restore', $c->node(2)->{data} ], @more) }

is(back_up_across(move_to('space')), 'fails', 'a backup across a move is reported as failed');
like(restore(), qr/^1 .*copied or moved during backup.*no earlier backup/s, 'the only backup is refused');
like(restore(QUANTADB_RESTORE_COPIES => 'accept'), qr/^0 /, 'unless the risk is accepted');
QuantaCluster::run_ok('rm', '-r', $c->node(2)->{data}, "$c->{dir}/restored");

set_command($command);
await_repetition();
back_up_across(move_to('pg_default'));
like(restore(), qr/^0 .*copied or moved during backup.*restoring backup/s, 'a restore starts over from an earlier one');
is(orders_in(2, 'moved'), 1000, 'and has all rows');

$c->sql(1, $_) for 'DROP TABLESPACE space', 'CREATE ROLE guest';
set_command($command);
await_repetition();
my $harmless = sub {
	$c->sql(1, 'CREATE DATABASE logged');
	$c->sql_try(1, "SET ROLE guest;\nCREATE DATABASE refused STRATEGY FILE_COPY;\n");
	like($c->log_of(1), qr/permission denied to create database/, 'a role without the privilege tries a copy');
};
is(back_up_across($harmless), 'succeeds', 'neither that nor the default strategy fails a backup');
my $copy = sub { $c->sql(1, 'CREATE DATABASE copied TEMPLATE moved STRATEGY FILE_COPY') };
is(back_up_across($copy), 'fails', 'a copy of files does');
await_repetition();
like($backups->run([ 'restore', $c->node(3)->{data} ]), qr/\A0 (?!.*copied or moved)/s, 'its repetition is restored');
is(orders_in(3, 'copied'), 1000, 'with the rows of the copy');
done_testing();
