# When room gets short, the primary gives up the slot that keeps most WAL, also where a consumer holds it,
# and every member removes that WAL.  A slot that keeps little stays.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\nwal_keep_size = 16MB\nquantadb.wal_retention_limit = 64MB\n");
my $slots = q{SELECT string_agg(slot_name || ' ' || (wal_status = 'lost'), ', ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name ~ '^cdc'};
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc_old', 'test_decoding')});
my $first = $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_flush_lsn())');
my $consumer = IPC::Run::start([ "$ENV{PG_BINDIR}/pg_recvlogical", qw(--start -n -S cdc_old -f - -d), $c->conninfo(1) ], '>&', \my $said);
$c->sql_becomes(1, q{SELECT active FROM pg_replication_slots WHERE slot_name = 'cdc_old'}, 't', 'a consumer holds the slot');
$consumer->signal('STOP');
END { $consumer->signal('KILL') if $consumer }
$c->sql(1, "CREATE TABLE t$_ (); SELECT pg_switch_wal()") for 1 .. 7;
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc_young', 'test_decoding'); CHECKPOINT; SELECT pg_sleep(2)});
$c->sql_becomes($_, $slots, 'cdc_old false, cdc_young false', "with room enough n$_ keeps both") for 1, 2;

my ($free_mb) = QuantaCluster::run_ok(qw(df -m --output=avail), $c->{dir}) =~ /(\d+)/;
$c->sql(1, 'ALTER SYSTEM SET quantadb.min_free_space = ' . int($free_mb / 4) . '; SELECT pg_reload_conf()');
$c->sql_becomes($_, $slots, 'cdc_old true, cdc_young false', "short of room, n$_ loses the old one") for 1, 2;
like(QuantaCluster::slurp($c->node(1)->{log}), qr/"cdc_old" is lost: its WAL would fill the disk/, 'the log says why');
like(($c->sql_try(1, q{SELECT pg_logical_slot_get_changes('cdc_old', NULL, NULL)}))[2], qr/55000/, 'its consumer gets an error');
ok($c->wait_for(sub { !-e $c->wal_folder(1) . "/$first" }, 30, 'WAL goes'), 'the primary frees its disk');
ok($c->wait_for(sub { $c->sql($_, 'CHECKPOINT') for 1, 2; !-e $c->wal_folder(2) . "/$first" }, 30, 'WAL goes'), 'so does the replica');
done_testing();
