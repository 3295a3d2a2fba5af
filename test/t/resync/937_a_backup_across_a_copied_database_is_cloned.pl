# A base backup that overlaps CREATE DATABASE ... STRATEGY FILE_COPY can have the template as it was later.  A standby
# from such a backup is cloned when it joins, and a server that is restored from it can create a cluster.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaDatabases;
use Test::More;

my $c = QuantaDatabases->new(n => 3, conf => "autovacuum = off\n");
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
$c->create_shop(1, 'live');

my ($original, $copy) = map { $c->node($_)->{data} } 1, 3;
my $restored = QuantaDatabases->new(n => 1);
my $backup = QuantaAsyncSession->new(@{ $c->node(1) }{qw(host sql)}, database => 'postgres');
$backup->sql(q{SELECT pg_backup_start('test', true)});
$c->sql(1, 'CREATE DATABASE archive TEMPLATE live STRATEGY FILE_COPY');
$c->empty_shop(1, 'live');
$c->sql(1, 'CHECKPOINT');

# Files can vanish during the copy.
my $tar = 'mkdir -p -m 700 "$2"; tar -c -C "$1" --exclude=postmaster.pid "$3" | tar -x -C "$2"';
QuantaCluster::run_ok('sh', '-c', $tar, '-', $original, $copy, '.');
QuantaCluster::append_file("$copy/backup_label", $backup->sql('SELECT labelfile FROM pg_backup_stop(false)'));
QuantaCluster::run_ok('sh', '-c', $tar, '-', $original, $copy, 'pg_wal');
QuantaCluster::run_ok('cp', '-a', $copy, $restored->node(1)->{data});

for my $server ([ $c, 3 ], [ $restored, 1 ])
{
	my ($cluster, $i) = @$server;
	QuantaCluster::append_file($cluster->file($i, 'standby.signal'), '');
	$cluster->write_settings($i);
	$cluster->start($i);
}
is($c->orders(3, 'archive'), 0, 'PostgreSQL restores the wrong rows');
like($c->log_of(3), qr/WARNING: .*was copied or moved during this backup/, 'and recovery warns of that');

$c->ask_join(3, 1, keep => 1);
$c->await_log(3, qr/applying \d+ steps.*Stream connected/s);
$c->catch_up;
is($c->orders(3, 'archive'), 1000, 'the standby is cloned when it joins');
$c->promote(3);
is($c->orders(3, 'archive'), 1000, 'and can then become the primary');

$restored->sql(1, 'SELECT pg_promote()');
$restored->init(1);
$restored->stop(1);
$restored->start(1);
$restored->await_primary;
unlike($restored->sql(1, 'SELECT why_not FROM quantadb_nodes'), qr/could not be applied/,
	'the first member of a new cluster awaits no clone');
done_testing();
