# A cluster refuses to prepare or roll back for an older epoch of its caller, also after its own failover (I19).
use strict;
use warnings;
use QuantaCluster;
use QuantaLinks qw(new_linked_cluster add_link link_conninfo link_session);
use QuantaSession qw(query);
use Test::More;

my $conf = "max_prepared_transactions = 10\nquantadb.router_timeout = 2min";
my $app = new_linked_cluster(n => 3, conf => $conf);
my $store = new_linked_cluster(n => 3, conf => "$conf\ncitus.version = '14.0.1'");
my $port = add_link($app, 'store', $store);
$store->sql(1, 'CREATE TABLE t (x text)');
$app->sql(1, 'CREATE EXTENSION dblink');

my %as_citus = (application_name => 'citus_internal gpid=1');
my $list = q{SELECT string_agg(gid, ' ' ORDER BY gid) FROM pg_prepared_xacts};
my $recorded = 'SELECT cluster_id, epoch FROM quantadb_link_callers';
my $app_epoch = sub { $app->sql($app->await_primary, 'SELECT epoch FROM quantadb_status()') };
my $app_id = $app->status(1)->{cluster_id};

sub prepare { my ($name) = @_; return "BEGIN; INSERT INTO t VALUES ('$name'); PREPARE TRANSACTION '$name'" }

my $old = link_session($app, 1, $port);
is($store->sql(1, $recorded), '', 'nothing is recorded before two-phase commit is used');
$old->sql(prepare($_)) for qw(decided undecided withdrawn);
is($store->sql(1, $recorded), "$app_id|" . $app_epoch->(), 'the first PREPARE records the epoch');
is($old->ask(q{ROLLBACK PREPARED 'withdrawn'}), 'C:ROLLBACK PREPARED Z:I', 'the primary can roll back');
is($store->sql(1, q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'}), 0, 'no lock remains');

like(link_session($app, 2, $port)->ask(prepare('replica')), qr/FATAL:55000 closed$/, 'a replica cannot prepare');
is(link_session($app, 2, $port)->ask(q{ROLLBACK PREPARED 'decided'}), 'FATAL:55000 closed', 'nor roll back');
like(link_session($app, 2, $port, %as_citus)->ask($list), qr/FATAL:55000 closed$/, 'nor recover for Citus');

# A PREPARE of the old epoch has passed its check, and is stopped before it has finished.
my $old_citus = link_session($app, 1, $port, %as_citus);
my $late = link_session($app, 1, $port);
$store->signal_receivers('STOP', 1);
$late->put(query(prepare('late')));
my $waiting = q{SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'};
$store->sql_becomes(1, $waiting, qr/^\d+$/, 'a PREPARE is in progress');
my $late_pid = $store->sql(1, $waiting);
$store->signal('STOP', $late_pid);
$store->signal_receivers('CONT', 1);

$app->promote(2);
my $new_citus = link_session($app, 2, $port, %as_citus)->put(query($list));
$store->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'advisory'}, 1, 'the list of the new primary waits for it');
is($store->sql(1, $recorded), "$app_id|" . $app_epoch->(), 'and has recorded the new epoch');
$store->signal('CONT', $late_pid);
like($new_citus->answer, qr/D:decided late undecided C/, 'the list includes it');
like($late->answer, qr/C:PREPARE TRANSACTION Z:I$/, 'and it has succeeded');

my $conninfo = link_conninfo($app, 2, $port);
$app->sql(2, "SELECT dblink_exec('$conninfo', \$\$" . prepare('new') . '$$)');

sub old_epoch_is_refused
{
	my ($when) = @_;
	is($old->ask(q{ROLLBACK PREPARED 'new'}), 'E:55000 Z:I', "the former primary cannot roll back $when");
	like($old->{error}, qr/calling cluster has a newer primary.*\Q$app_id\E/, 'the error names the cluster');
	like($old->ask(prepare('refused')), qr/E:55000 Z:I$/, "nor prepare $when");
	like($old_citus->ask($list), qr/E:55000 Z:I$/, "nor recover for Citus $when");
	is($old->sql($list), 'decided late new undecided', 'nothing has changed');
	return;
}
old_epoch_is_refused('after a switchover');
$store->kill_all(1);
# The first session of the newer epoch to arrive terminates those of the older one, which must be idle then.
$new_citus->sql('SELECT 1');
old_epoch_is_refused('after the failover of the other cluster');

is($old->ask(q{COMMIT PREPARED 'decided'}), 'C:COMMIT PREPARED Z:I', 'it can commit');
is(link_session($app, 3, $port, %as_citus)->ask(q{COMMIT PREPARED 'new'}), 'C:COMMIT PREPARED Z:I', 'and so can a replica');
is($new_citus->ask(q{ROLLBACK PREPARED 'undecided'}), 'C:ROLLBACK PREPARED Z:I', 'the new primary rolls back what the former one left');
my $primary = $store->await_primary;
$store->sql($primary, q{ROLLBACK PREPARED 'late'});
is($store->sql($primary, q{SELECT string_agg(x, ' ' ORDER BY x), (SELECT count(*) FROM pg_prepared_xacts) FROM t}), 'decided new|0',
	'a direct connection is not fenced, and the right rows were committed');

like(($store->sql_try($primary, q{SELECT quantadb_forget_link_caller('nobody')}))[2], qr/42704.*quantadb_link_callers/s, 'an unknown caller cannot be forgotten');
$store->sql($primary, "SELECT quantadb_forget_link_caller('$app_id')");
is($store->sql($primary, $recorded), '', 'a known one can');
$new_citus->sql(prepare('again'));
is($store->sql($primary, $recorded), "$app_id|" . $app_epoch->(), 'and is recorded again at its next PREPARE');

done_testing();
