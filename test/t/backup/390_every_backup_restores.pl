# quantadb-backup restores and verifies a source with unusual options and settings, beside the running
# original, and touches neither its tablespaces, its subscriptions nor its archive.
use strict;
use warnings;
use File::Find;
use FindBin;
use IPC::Run;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
my $c = QuantaCluster->new(n => 2);
my $dir = $c->{dir};
my ($original, $clone) = map { $c->node($_)->{data} } 1, 2;
my $program = "$FindBin::RealBin/../../../quantadb-backup";
my @owner = @{ $c->node(1)->{enter} };
my %env = (PATH => "$ENV{PG_BINDIR}:$ENV{PATH}", QUANTADB_CLUSTER_NAME => 'shop', QUANTADB_BACKUP_PATH => "$dir/store", TMPDIR => $dir,
	QUANTADB_VERIFY_PATH => "$dir/scratch");
my %as_clone = (QUANTADB_CLUSTER_NAME => 'copy', QUANTADB_RESTORE_FROM => 'shop');

sub assignments { my (%more) = @_; my %all = (%env, %more); return map { "$_=$all{$_}" } sort keys %all }

# Returns the exit status and the output.
sub script
{
	my ($arguments, %more) = @_;
	my $run = IPC::Run::start([ @owner, 'env', assignments(%more), $program, @$arguments ],
		'<', \undef, '>', \my $said, '2>&1', IPC::Run::timeout(600));
	$run->finish;
	return ($run->full_result(0) >> 8) . " $said";
}

sub files_in { my (@places) = @_; my @found; find(sub { push @found, $File::Find::name if -f }, @places); return [ sort @found ] }

QuantaCluster::run_ok(@owner, 'mkdir', map { "$dir/$_" } qw(store scratch early late));
my ($settings) = script(['settings'], QUANTADB_BACKUP_INTERVAL => 0, QUANTADB_ARCHIVE_TIMEOUT => 0) =~ /^0 (.*)/s or die 'could not print the settings';

# Debian's pg_ctlcluster starts a server without these variables.
$c->node($_)->{env} = [ (map { "--unset=$_" } qw(PATH HOME USER LOGNAME SHELL)), grep { !/^PATH=/ } assignments() ] for $c->all;
$c->{conf} = "${settings}autovacuum = off\ninclude_if_exists = 'quantadb.conf'\n";
$c->create_first(1, initdb => [qw(--wal-segsize=64 --allow-group-access)]);
QuantaCluster::append_file("$original/quantadb.conf", "work_mem = 7MB\n");
QuantaCluster::run_ok(@owner, 'cp', $c->sql(1, q{SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'}) . '/auto_explain.so', "$dir/local.so");
$c->sql(1, $_) for "ALTER SYSTEM SET shared_preload_libraries = '$dir/local.so', 'quantadb'", "ALTER SYSTEM SET external_pid_file = '$dir/pid'",
  q{ALTER SYSTEM SET recovery_min_apply_delay = '1h'}, "CREATE TABLESPACE early LOCATION '$dir/early'", 'CREATE TABLE a TABLESPACE early AS SELECT 1 AS n',
  "CREATE SUBSCRIPTION s CONNECTION 'host=$dir/nowhere' PUBLICATION p WITH (connect = false)", 'ALTER SUBSCRIPTION s ENABLE';
$c->stop(1);
$c->give_to_owner(1);
$c->start(1);
like(script(['verify']), qr/^3 .*no backup/s, 'there is nothing to verify before the first backup');
$c->init(1);
$c->sql(1, 'SELECT quantadb_backup()');
$c->wait_for(sub { $c->sql(1, 'SELECT last_success IS NOT NULL FROM quantadb_backups') eq 't' }, 300, 'n1 takes a backup');

# Only the WAL has these changes.
$c->sql(1, "ALTER SYSTEM SET $_") for 'max_prepared_transactions = 2', 'track_commit_timestamp = on';
$c->stop(1);
$c->start(1);
$c->await_primary;
unlink "$dir/local.so" or die "could not remove the library: $!";
$c->sql(1, $_) for "CREATE TABLESPACE late LOCATION '$dir/late'", 'CREATE TABLE b TABLESPACE late AS SELECT 2 AS n',
  q{BEGIN; INSERT INTO a VALUES (3); PREPARE TRANSACTION 'p'};
$c->sql(1, q{SELECT pg_replication_origin_create('o' || g), pg_replication_origin_advance('o' || g, '0/1') FROM generate_series(1, 12) g});
my $committed = $c->sql(1, 'SELECT pg_xact_commit_timestamp(xmin) FROM b');
my $last = $c->sql(1, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');
$c->wait_for(sub { -e "$original/pg_wal/archive_status/$last.done" }, 300, 'the WAL is archived');

# A replay into the original's directory would bring this file back.
my $file = "$original/" . $c->sql(1, q{SELECT pg_relation_filepath('b')});
$c->sql(1, $_) for 'DROP TABLE b', 'CHECKPOINT';
my $before = files_in("$dir/early", "$dir/late");

$c->sql(1, $_) for qq{ALTER SYSTEM SET quantadb.backup_verify_command =
	'QUANTADB_RESTORE_FROM=other QUANTADB_RESTORE_TIME="2000-01-01 00:00" $program verify >$dir/verification 2>&1'}, 'SELECT pg_reload_conf()';
my $outcome;
$c->wait_for(sub { ($outcome) = QuantaCluster::slurp($c->node(1)->{log}) =~ /(backup was verified|verification of the backup failed)/ },
	600, 'the server runs a verification');
like("$outcome: " . QuantaCluster::slurp("$dir/verification"),
	qr/^backup was verified: .*without library.*local\.so.*raised its limits.*^verified backup \S+ of shop\S+ and its WAL up to segment $last$/ms, 'the backup is verified');
is_deeply(files_in("$dir/scratch"), [], 'and the scratch directory is empty again');
like(script([ 'restore', $clone ], %as_clone), qr/^1 .*set PGBACKREST_TABLESPACE_MAP_ALL/s, "a restore does not use the original's tablespace");

$as_clone{PGBACKREST_TABLESPACE_MAP_ALL} = "$dir/moved";
like(script([ 'restore', $clone ], %as_clone, QUANTADB_RESTORE_TIME => '2999-01-01 00:00Z'),
	qr/^1 .*recovery failed/s, 'a restore fails');
is_deeply(files_in("$dir/moved", $clone), [], 'and leaves no file in its tablespaces');
like(script([ 'restore', $clone ], %as_clone), qr/^0 .*ALTER SUBSCRIPTION s SET \(slot_name = 's'\); ALTER SUBSCRIPTION s ENABLE;/s,
	'so that it can be repeated, and says how to resume the subscription');
ok(!-e $file, 'nothing was replayed into the original');
is_deeply(files_in("$dir/early", "$dir/late"), $before, 'whose tablespaces have the same files');
is((split /\n/, QuantaCluster::slurp("$dir/pid"))[0], $c->postmaster(1), 'and whose PID file is unchanged');
is_deeply([ grep { /\.(key|pem)$/ } @{ files_in($clone) } ], [], 'the clone has no key');
like(QuantaCluster::slurp("$clone/postgresql.auto.conf"), qr/recovery_min_apply_delay/, "but the original's settings");
$c->stop(1);

# The clone is started with the original's variables by mistake.
unlink "$clone/postgresql.auto.conf" or die "could not remove the settings: $!";
$c->{conf} .= "max_prepared_transactions = 2\ntrack_commit_timestamp = on\n";
$c->write_settings(2);
$c->start(2);
$c->sql(2, q{COMMIT PREPARED 'p'});
is($c->sql(2, q{SELECT (SELECT sum(n) FROM a), n, pg_xact_commit_timestamp(xmin), current_setting('work_mem') FROM b}), "4|2|$committed|7MB",
	'it has all rows, their commit times, and the included file');
is($c->sql(2, 'SELECT subenabled, subslotname FROM pg_subscription'), 'f|', "its subscription can neither use nor drop the original's slot");
$c->init(2);
like(script([qw(pgbackrest stanza-create)], PGDATA => $clone), qr/^1 .*is a clone of "shop"/s, "it cannot write under the original's name");
$c->kill_all(2);
is(script(['list'], %as_clone), '0 ', 'a clone lists its own backups');
like(script([qw(list shop)], %as_clone), qr{^0 shop/\S+\n.* full .*\n\z}, "and the original's on request");

my ($bundle) = grep { m{/bundle/} } @{ files_in("$dir/store") };
truncate($bundle, 1000) or die "could not truncate $bundle: $!";
like(script(['verify']), qr/^1 .*could not restore backup/s, 'a damaged backup is reported');
done_testing();
