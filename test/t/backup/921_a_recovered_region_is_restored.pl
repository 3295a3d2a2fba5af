# The lost region has archived WAL that the standby region lacks.  The recovered cluster takes a backup by itself, and
# a restore by name has its rows, also after a switchover.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 4, conf => "autovacuum = off\n",
	conf_of => sub { "quantadb.region = '" . ($_[0] == 1 ? 'eu' : 'us') . "'\n" });
my $backups = QuantaBackup->new($c, QUANTADB_BACKUP_ENV => '/dev/null');
$c->{n} = 3;
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->join_copy($_, 1, role => 'replica') for 2, 3;
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 3) AS n');
my $regions = q{SELECT count(DISTINCT node) FROM quantadb_journal WHERE reason = 'region changed'};
for my $i (2, 3)
{
	$c->wait_for(sub { $c->sql($i, $regions) == 3 }, 60, "n$i knows the regions");
	$c->wait_replayed($i, 1);
	$c->sql($i, $_) for q{ALTER SYSTEM SET quantadb.backup_interval = '1d'}, 'SELECT pg_reload_conf()';
}
$c->signal_children('STOP', $_, 'walreceiver') for 2, 3;
$c->sql(1, 'UPDATE t SET n = -n');
$backups->take(1);
$c->kill_all(1);
for my $i (2, 3)
{
	$c->signal_children($_, $i, 'walreceiver') for qw(TERM CONT);
	$c->wait_for(sub { $c->sql($i, q{SELECT connected FROM quantadb_nodes WHERE name = 'n1'}) eq 'f' },
		60, 'n1 is lost');
}

$c->sql(2, q{SELECT quantadb_recover('shop', region => 'us')});
my $p;
$c->wait_for(sub { ($p) = grep { $c->state($_) eq 'primary' } 2, 3 }, 60, 'the region has a primary');
$c->wait_for(sub { $c->sql($p, 'SELECT last_success_node FROM quantadb_backups') eq "n$p" }, 300, 'it takes a backup');
$c->wait_for(sub { $c->sql($p, q{SELECT count(*) FROM quantadb_nodes WHERE role = 'voter'}) == 2 },
	60, 'both nodes vote');
$c->sql($p, 'INSERT INTO t VALUES (4)');
my $next = 5 - $p;
$c->promote($next);
$c->wait_for(sub { $c->write_ok($next) }, 60, "n$next accepts writes");
$c->sql($next, 'INSERT INTO t VALUES (5)');
$backups->archive($next);
is($c->sql($next, q{SELECT count(*) FROM quantadb_journal WHERE event = 'archive_gap'}), '0', 'no gap is reported');

like($backups->run([ 'restore', $c->node(4)->{data} ]), qr/^0 /, 'the restore succeeds');
$c->{conf} = '';
$c->write_settings(4);
$c->start(4);
is($c->sql(4, 'SELECT array_agg(n ORDER BY n) FROM t'), '{1,2,3,4,5}', 'with the rows of the recovered cluster');
done_testing();
