# An adopted server has the settings of a restarted member, and after leaving those of a plain server.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1, conf => "wal_level = logical\nmax_wal_senders = 10\nwal_log_hints = off\nrestore_command = 'false'\n"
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

my $plain = settings();
like(($c->sql_try(1, "SELECT quantadb_init('test')"))[2], qr/no longer wait for the synchronous standbys/, 'adoption says what it changes');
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
$c->sql(1, "SELECT quantadb_set('failover_timeout', '7s')");
$c->sql_try(1, 'SELECT quantadb_leave()');
$c->wait_for(sub { $c->state(1) eq 'inert' }, 60, 'n1 has left');
is(changed($plain, settings()) =~ s/ ?(?:shared_memory_size\w*|num_os_semaphores|archive_library)//gr, '', 'a former member has its own settings again');
unlike(QuantaCluster::slurp($c->node(1)->{data} . '/postgresql.auto.conf'), qr/^[^#]/m, 'nothing is left in postgresql.auto.conf');
is($c->sql(1, $changes), '0', 'what was consumed stays consumed');
done_testing();
