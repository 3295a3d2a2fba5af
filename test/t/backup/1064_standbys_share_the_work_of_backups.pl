# A standby tests the stores, and a scheduled backup reads its files.  After a dissolution it can continue the archive,
# which a member that was only removed cannot.
use strict;
use warnings;
use IPC::Run;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 4, conf => "autovacuum = off\n");
my $dir = $c->{dir};
my @owner = @{ $c->node(1)->{enter} };
my $port = $c->node(4)->{router};
sub as_owner { my (@command) = @_; return QuantaCluster::run_ok(@owner, @command) }

as_owner('mkdir', map { "$dir/$_" } qw(second unmounted));
as_owner(qw(openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=member -addext), 'subjectAltName=DNS:127.0.0.1',
	'-keyout', "$dir/tls.key", '-out', "$dir/tls.crt");
my $backups = QuantaBackup->new($c, QUANTADB_BACKUP_CHECK => 'on', QUANTADB_BACKUP_STANDBY => 'y',
	PGBACKREST_REPO2_PATH => "$dir/second", PGBACKREST_PG2_PATH => $c->node(2)->{data},
	PGBACKREST_PG2_HOST_TYPE => 'tls', PGBACKREST_PG2_HOST_PORT => $port,
	PGBACKREST_PG2_HOST_KEY_FILE => "$dir/tls.key",
	map { ("PGBACKREST_PG2_HOST_${_}_FILE" => "$dir/tls.crt") } qw(CA CERT));
push @{ $c->node($_)->{env} }, "QUANTADB_BACKUP_ENV=$dir/n$_.env" for $c->all;

sub set_variables
{
	my ($i, @lines) = @_;
	QuantaCluster::append_file("$dir/next.env", join('', map { "$_\n" } '# test', @lines));
	chmod 0644, "$dir/next.env";
	return rename("$dir/next.env", "$dir/n$i.env") || die "could not rename: $!";
}

sub restored_rows
{
	as_owner('rm', '-rf', $c->node(4)->{data});
	like($backups->run([ 'restore', $c->node(4)->{data} ]), qr/^0 /, 'a restore succeeds');
	local $c->{conf} = '';
	$c->write_settings(4);
	$c->start(4);
	my $rows = $c->sql(4, 'SELECT count(*) FROM t');
	$c->stop(4);
	return $rows;
}

# Node 4 is only for restores.
sub await_voters
{
	my $query = q{SELECT count(*) FROM quantadb_nodes WHERE eligible AND state IN ('primary', 'replica')};
	return $c->wait_for(sub { !grep { $c->sql($_, $query) != 3 } 1 .. 3 }, 20, 'three voters stream');
}

set_variables($_) for $c->all;
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 1000) n');

# ---- backups from a standby ----
$c->sql(1, 'SELECT quantadb_backup()');
$c->becomes(sub { $c->log_of(1) }, qr/no standby is available, and/, 'a backup can require a standby');
my $server = IPC::Run::start([ @owner, qw(pgbackrest --no-config --log-level-file=off --tls-server-address=127.0.0.1),
		"--tls-server-port=$port", '--tls-server-auth=member=db', "--tls-server-key-file=$dir/tls.key",
		(map { "--tls-server-$_-file=$dir/tls.crt" } qw(ca cert)), 'server' ], '<', \undef, '>&', "$dir/server.log");
$c->join_copy(2);
$c->sql_becomes(1, 'SELECT last_success IS NOT NULL, running FROM quantadb_backups', 't|f', 'the backup is retried');
like(QuantaCluster::slurp((glob "$dir/$_/shop/*/backup/db/*F/backup.manifest")[0]), qr/^option-backup-standby=true/m,
	"and the standby is the source of that in $_") for qw(store second);
$c->sql(1, 'INSERT INTO t VALUES (0)');
$backups->archive(1);
is(restored_rows(), 1001, 'with all rows');
like($backups->run(['verify']), qr/^0 .*verified backup.*in store 1.*verified backup.*in store 2/s,
	'both are verified');

set_variables(1, 'QUANTADB_BACKUP_STANDBY=prefer', "PGBACKREST_PG2_PATH=$dir/unmounted");
$backups->take(1);
like($c->log_of(1), qr/could not back up the standby.*read from the primary/, '"prefer" falls back to the primary');
set_variables($_, 'QUANTADB_BACKUP_STANDBY=n') for 1, 2, 3;
$server->kill_kill;

# ---- the test of the stores ----
$c->join_copy(3);
await_voters();
my $fault = q{SELECT coalesce(max(node || ': ' || cause), 'none') FROM quantadb_problems
	WHERE name = 'backup_store_unusable'};

sub is_reported
{
	my ($expected, $name) = @_;
	$c->sql(3, 'SELECT pg_reload_conf()');
	return $c->sql_becomes(1, $fault, $expected, $name);
}

my ($backup_directory) = glob "$dir/second/shop/*/backup/db";
chmod 0500, $backup_directory;
is_reported(qr/^n3: .*could not write to "\S+second/, 'a standby reports a store that it cannot write');
chmod 0750, $backup_directory;
set_variables(3, "QUANTADB_BACKUP_PATH=$dir/unmounted");
is_reported(qr/^n3: .*has no archive of this cluster/, "or that is not the primary's");
set_variables(3, 'PGBACKREST_REPO1_CIPHER_TYPE=aes-256-cbc', 'PGBACKREST_REPO1_CIPHER_PASS=other');
is_reported(qr/^n3: .*CIPHER_PASS/, 'or that has another passphrase');
set_variables(3);
is_reported('none', 'until that is corrected');
is_deeply([ glob "$dir/unmounted/* $dir/*/shop/*/*/db/check* $dir/*/shop/*/archive/db/*/check*" ], [],
	'it leaves no file');

$c->sql(1, q{ALTER DATABASE template1 SET default_transaction_isolation = serializable});
$c->wait_replayed(3, 1);
like($backups->run([ 'branch', $c->node(3)->{data}, "$dir/branch", $port ], PGBACKREST_PG1_DATABASE => 'template1'),
	qr/^0 /, 'a standby can be branched although transactions are serializable by default');

# ---- a request that another primary has met ----
my $needed = $c->node(1)->{data} . '/quantadb/backup_needed';
as_owner('touch', $needed);
$c->promote(2);
await_voters();
ok(-e $needed, 'a former primary keeps its request for a backup');
$backups->take(2);
$c->becomes(sub { -e $needed ? 1 : 0 }, 0, 'until another has taken one');

# ---- leaving ----
sub leave
{
	my ($i, $statement) = @_;
	$c->sql_try($i, $statement);
	return $c->wait_for(sub { !-e $c->node($i)->{data} . '/quantadb/identity' && $c->state_now($i) eq 'inert' },
		120, "n$i has left");
}

$c->sql(2, q{SELECT quantadb_remove('n3')});
$c->wait_for(sub { -e $c->node(3)->{data} . '/quantadb/removed' }, 60, 'n3 knows of its removal');
leave(3, 'SELECT quantadb_leave()');
like($backups->run([qw(pgbackrest info)], PGDATA => $c->node(3)->{data}), qr/^1 .*not a cluster member/,
	"a removed member does not use the cluster's archive");
$c->stop(3);

for my $step (split /\n/, $c->sql(2, q{SELECT node, statement FROM quantadb_dissolve('user=postgres')}))
{
	leave($step =~ /^n(\d)\|(.*)/);
}
$c->sql(2, 'INSERT INTO t VALUES (0)');
$backups->archive(2);
$c->stop(2);
$c->sql(1, $_) for 'SELECT pg_promote()', 'INSERT INTO t VALUES (0)';
$backups->archive(1);
as_owner('env', '--chdir', $c->node(1)->{data}, $backups->assignments(QUANTADB_BACKUP_ENV => "$dir/n1.env"),
	'sh', '-c', 'psql -X -h 127.0.0.1 -p "$1" -U postgres -c CHECKPOINT && "$0" backup',
	QuantaBackup::program(), $c->node(1)->{sql});
$c->sql(1, 'INSERT INTO t VALUES (0)');
$backups->archive(1);
is(restored_rows(), 1004, 'the servers of a dissolved cluster continue its archive and its backups');
done_testing();
