# Decoding that starts while a transaction is running skips commits until all such transactions have ended,
# unless it finds the snapshot that the former primary saved at that position.  The next primary has that
# snapshot.
use strict;
use warnings;
use DBI;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "wal_level = logical\n");
my ($one, $two) = map { DBI->connect('dbi:Pg:dbname=postgres;host=' . $c->node(1)->{host} . ';port=' . $c->node(1)->{sql}, 'postgres', '',
		{ AutoCommit => 1, RaiseError => 1, PrintError => 0 }) } 1, 2;
$c->sql(1, 'CREATE TABLE t (x int PRIMARY KEY)');
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
my $read = q{SELECT string_agg(substring(data FROM 'integer.:(\d+)'), ' ') FROM pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data ~ 'INSERT'};

$one->begin_work;
$one->do('INSERT INTO t VALUES (1)');
$c->sql(1, 'CHECKPOINT');		# logs the first transaction as running
$c->sql(1, $read);
$two->begin_work;
$two->do('INSERT INTO t VALUES (2)');
$one->commit;
$c->sql(1, 'CHECKPOINT');
is($c->sql(1, $read), '1', 'the first transaction is read');
$c->sql(1, 'CHECKPOINT');
$c->sql(1, $read);
my $position = q{SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = 'cdc'};
my $restart = $c->sql(1, $position);
$c->sql_becomes(2, $position, $restart, 'the copy is where the slot is');
ok(-s $c->node(1)->{data} . '/pg_logical/snapshots/' . ($restart =~ s/\/0*/-/r) . '.snap', 'a snapshot was saved there');
$two->commit;
$c->sql(1, 'INSERT INTO t VALUES (3)');
$_->disconnect for $one, $two;
$c->promote(2);
$c->wait_for(sub { $c->state(2) eq 'primary' && $c->write_ok(2) }, 60, 'n2 is primary');
$c->sql(2, 'INSERT INTO t VALUES (4)');
is($c->sql(2, $read), '2 3 4', 'the next primary leaves nothing out');
done_testing();
