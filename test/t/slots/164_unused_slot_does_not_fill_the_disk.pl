# When disk space runs short, the primary invalidates the slot that retains the most WAL, even if a consumer
# holds it, and every member removes that WAL.  A slot that retains little is kept.  Mounting a small file
# system needs root.
use strict;
use warnings;
use IPC::Run;
use QuantaNet;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "wal_level = logical\nwal_keep_size = 16MB\nquantadb.wal_retention_limit = 64MB\n");
my $disk = $c->node(1)->{data};
END
{
	my $code = $?;
	if ($c) { $c->teardown; system('umount', '-l', $disk) }
	$? = $code;		## no critic (RequireLocalizedPunctuationVars)
}
mkdir $disk;
QuantaNet::run('mount', '-t', 'tmpfs', '-o', 'size=3g,mode=0700', 'tmpfs', $disk);
QuantaNet::run('chown', 'postgres:', $disk);
$c->create_first;
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;

# The primary checks its slots every second, and leaves no trace if it keeps them.
sub alter_system
{
	my ($change) = @_;
	return $c->sql(1, "ALTER SYSTEM $change; SELECT pg_reload_conf(); SELECT pg_sleep(2)");
}

my $slots = q{SELECT string_agg(slot_name || ' ' || (wal_status = 'lost'), ', ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name ~ '^cdc'};
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc_old', 'test_decoding')});
my $first = $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_flush_lsn())');
my $consumer = IPC::Run::start([ "$ENV{PG_BINDIR}/pg_recvlogical", qw(--start -n -S cdc_old -f - -d), $c->conninfo(1) ], '>&', \my $said);
$c->sql_becomes(1, q{SELECT active FROM pg_replication_slots WHERE slot_name = 'cdc_old'}, 't', 'a consumer holds the slot');
$consumer->signal('STOP');
END { $consumer->signal('KILL') if $consumer }
$c->sql(1, "CREATE TABLE t$_ (); SELECT pg_switch_wal()") for 1 .. 7;
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc_young', 'test_decoding'); CHECKPOINT});
alter_system(q{SET quantadb.min_free_space = '256MB'});
$c->sql_becomes($_, $slots, 'cdc_old false, cdc_young false', "with enough disk space n$_ keeps both") for 1, 2;

alter_system(q{SET max_slot_wal_keep_size = '1TB'});
$c->wait_for(sub { $c->sql(1, 'SHOW max_slot_wal_keep_size') eq '1TB' }, 30, 'the reload is done');
QuantaNet::run('mount', '-o', 'remount,size=1g', $disk);
alter_system('RESET quantadb.min_free_space');
is($c->sql(1, $slots), 'cdc_old false, cdc_young false', "max_slot_wal_keep_size takes precedence");
alter_system('RESET max_slot_wal_keep_size');
$c->sql_becomes($_, $slots, 'cdc_old true, cdc_young false', "short of disk space, n$_ loses the old one") for 1, 2;
like(QuantaCluster::slurp($c->node(1)->{log}), qr/invalidating replication slot "cdc_old" because the WAL it retains is about to fill the disk/, 'the log says why');
like(($c->sql_try(1, q{SELECT pg_logical_slot_get_changes('cdc_old', NULL, NULL)}))[2], qr/55000/, 'its consumer gets an error');
ok($c->wait_for(sub { !-e $c->wal_folder(1) . "/$first" }, 30, 'WAL goes'), 'the primary frees its disk');
ok($c->wait_for(sub { $c->sql($_, 'CHECKPOINT') for 1, 2; !-e $c->wal_folder(2) . "/$first" }, 30, 'WAL goes'), 'so does the replica');
done_testing();
