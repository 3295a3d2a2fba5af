# An adopted server has the same settings as a restarted member, and those of a plain server after leaving.  A
# failed quantadb_leave() changes nothing, and a removed member that leaves does not disturb the cluster.
use strict;
use warnings;
use QuantaCluster;
use QuantaFiles;
use Test::More;

my $c = QuantaCluster->new(n => 1, conf => "wal_level = logical\nmax_wal_senders = 10\nmax_prepared_transactions = 2\nwal_log_hints = off\nrestore_command = 'false'\n"
	  . "synchronous_standby_names = 'old'\nsynchronous_commit = local\narchive_mode = on\narchive_command = 'true'\n");
$c->create_first(1);
$c->sql(1, 'CREATE EXTENSION quantadb');

sub settings
{
	return { map { split(/=/, $_, 2) } split(/\n/, $c->sql(1, "SELECT name || '=' || setting FROM pg_settings WHERE context <> 'postmaster'")) };
}

sub changed
{
	my ($before, $now) = @_;
	return join(' ', grep { $before->{$_} ne $now->{$_} } sort keys %$before);
}

like(($c->sql_try(1, "SELECT quantadb_init('test')"))[2], qr/ERROR:.*synchronous standbys.*HINT:.*quantadb_adopt/s,
	'quantadb_init() does not end the wait for a synchronous standby');
QuantaCluster::append_file($c->node(1)->{data} . '/postgresql.conf', "synchronous_standby_names = ''\n");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, 'SHOW synchronous_standby_names', '', 'its owner does');
my $plain = settings();
$c->sql(1, "SELECT quantadb_init('test')");
$c->await_primary;
my $adopted = settings();
is($adopted->{restore_command}, '', 'an owned setting is in force without a restart');
is($adopted->{$_}, $plain->{$_}, "$_ is shown as configured") for qw(archive_command wal_retrieve_retry_interval);
unlike(QuantaCluster::slurp($c->node(1)->{data} . '/postgresql.auto.conf'), qr/synchronous_standby_names/, 'no file has what a member owns');
my $force = QuantaCluster::server_version() >= 16 ? 'debug_parallel_query' : 'force_parallel_mode';
is($c->sql(1, "SET $force = on; SELECT count(*) > 0 FROM pg_class"), 't', 'parallel workers cope with the adopted settings');

$c->stop(1);
$c->start(1);
$c->await_primary;
is(changed($adopted, settings()) =~ s/ ?shared_memory_size\w*| ?num_os_semaphores//gr, '', 'a restarted member has the same settings');
$c->sql(1, "ALTER SYSTEM SET work_mem = '5MB'");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, 'SHOW work_mem', '5MB', 'the files are read again');
is($c->sql(1, 'SELECT count(*) FROM pg_settings WHERE pending_restart'), '0', 'and what a member overrides is no pending change');
$c->sql(1, 'ALTER SYSTEM RESET work_mem');

$c->sql(1, 'CREATE TABLE t (x int)');
$c->sql(1, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')");
$c->sql(1, 'INSERT INTO t VALUES (1)');
my $changes = "SELECT count(*) FROM pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data LIKE 'table%'";
is($c->sql(1, $changes), '1', 'a change is consumed');

# The next start overrides all of these, so no restart could ever apply them.
my $conf = $c->node(1)->{data} . '/node.conf';
$c->wait_for(sub { QuantaCluster::slurp($c->node(1)->{data} . '/pg_logical/quantadb.slots') =~ /cdc/ }, 30, 'the slot is in the list');
$c->stop(1);
QuantaCluster::append_file($conf, "wal_level = replica\nmax_connections = 20\nmax_worker_processes = 7\nmax_prepared_transactions = 0\n"
	  . "max_locks_per_transaction = 32\nrecovery_target_name = 'forgotten'\n");
$c->start(1);
$c->await_primary;
my $pending = "SELECT current_setting('work_mem'), string_agg(name, ' ') FROM pg_settings WHERE pending_restart";
my $level = QuantaCluster::server_version() >= 19 ? 'effective_wal_level' : 'wal_level';
is($c->sql(1, "SELECT current_setting('$level'), current_setting('max_connections')"), 'logical|50', 'a member raises what its slots and WAL need');
QuantaCluster::append_file($conf, "work_mem = 6MB\n");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, $pending, '6MB|', 'raised settings and a recovery target are not pending');
QuantaCluster::append_file($conf, "work_mem = 7MB\nmax_connections = 60\n");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, $pending, '7MB|max_connections', 'a value above the raised one is pending');
$c->write_settings(1);
$c->stop(1);
$c->start(1);
$c->await_primary;

is(($c->sql_try(1, "ALTER SYSTEM SET quantadb.peers = '$_'"))[2], '', "quantadb.peers accepts '$_'") for 'a,', 'a, ';
like(($c->sql_try(1, "ALTER SYSTEM SET quantadb.peers = '$_'"))[2], qr/HINT: .*commas/, "quantadb.peers asks for commas in '$_'") for 'a b', 'a;b';
$c->sql(1, 'ALTER SYSTEM RESET quantadb.peers');

$c->sql(1, "SELECT quantadb_set('failover_timeout', '7s')");
$c->sql_try(1, 'SELECT quantadb_leave()');
$c->wait_for(sub { $c->state(1) eq 'inert' }, 60, 'n1 has left');
is(changed($plain, settings()) =~ s/ ?(?:shared_memory_size\w*|num_os_semaphores|archive_library)//gr, '', 'a former member has its own settings again');
unlike(QuantaCluster::slurp($c->node(1)->{data} . '/postgresql.auto.conf'), qr/^[^#]/m, 'nothing is left in postgresql.auto.conf');
is($c->sql(1, $changes), '0', 'what was consumed stays consumed');
$c->stop(1);

$c = QuantaCluster->new(n => 2, conf => "wal_level = logical\nmax_worker_processes = 16\narchive_mode = on\narchive_command = 'true'\n");
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
$c->sql(1, 'CREATE PUBLICATION p');
$c->sql(1, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')");
$c->sql(1, "CREATE SUBSCRIPTION s CONNECTION '" . $c->conninfo(1) . "' PUBLICATION p WITH (connect = false)");
$c->sql(1, 'ALTER SUBSCRIPTION s ENABLE');
$c->wait_replayed(2, 1);
$c->sql(2, 'ALTER SYSTEM SET max_logical_replication_workers = 3');
$c->sql(1, "SELECT quantadb_remove('n2')");
$c->sql_becomes(2, 'SELECT why_not FROM quantadb_status()', qr/removed/, 'n2 is removed');

my $marker = $c->node(2)->{data} . '/quantadb/removed';
$c->stop(2);
flip_bit($marker);
ok(!$c->starts(2), 'a damaged record of the removal does not make it a member again');
flip_bit($marker);
$c->start(2);
$c->sql_becomes(2, 'SELECT why_not FROM quantadb_status()', qr/removed/, 'the intact record counts');

sub auto_conf { return join('', sort split(/^/, QuantaCluster::slurp($c->node(2)->{data} . '/postgresql.auto.conf'))) }
my $before = auto_conf();

# A directory in the place of its temporary file keeps the coordinator from recording the departure.
my $obstacle = $c->node(2)->{data} . '/quantadb/left.tmp';
mkdir($obstacle) or die "could not create $obstacle: $!";
my $said = ($c->sql_try(2, 'SELECT quantadb_leave()'))[2];
like($said, qr/ERROR: +58030: could not leave the cluster/, 'quantadb_leave() fails');
unlike($said, qr/WARNING/, 'a failed call reports no changes');
is(auto_conf(), $before, 'a failed call changes no setting');
rmdir($obstacle) or die "could not remove $obstacle: $!";

# A stopped coordinator does not take the request.
$c->signal_children('STOP', 2, 'coordinator');
$said = ($c->sql_try(2, "SET statement_timeout = '2s'; SELECT quantadb_leave()"))[2];
$c->signal_children('CONT', 2, 'coordinator');
like($said, qr/ERROR: +57014/, 'quantadb_leave() is canceled');
is(auto_conf(), $before, 'a canceled call changes no setting');

like(($c->sql_try(2, 'SELECT quantadb_leave()'))[2], qr/turned off archiving.*turned off subscriptions/s, 'a removed member says what it turns off');
$c->wait_for(sub { $c->state(2) eq 'inert' }, 60, 'n2 has left');
is($c->sql(2, 'SELECT pg_promote()'), 't', 'the former member is promoted');
is($c->sql(2, 'SHOW archive_mode'), 'off', 'it does not archive');
my $started = qr/apply worker for subscription "s" has started/;
my $log = sub { QuantaCluster::slurp($c->node(2)->{log}) };
$c->wait_for(sub { $log->() =~ /out of logical replication worker slots|$started/ }, 60, 'the launcher finds the subscription');
unlike($log->(), $started, 'it does not run the subscription');
$c->sql(2, 'ALTER SYSTEM RESET max_logical_replication_workers');
$c->stop(2);
$c->start(2);
$c->becomes($log, $started, 'it does after the setting is reset');
done_testing();
