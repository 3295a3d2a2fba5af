# An asynchronous pair with what real servers bring along: a password for replication, a slot that
# another tool left on the standby, and the default max_wal_senders.  It gets a witness, and is
# dissolved again.
use strict;
use warnings;
use QuantaCluster;
use QuantaMigration qw(commits_wait plain_servers run_step slots_of steps_of);
use Test::More;

my $c = plain_servers(2, '', senders => 10, spare => 1);
$c->sql(2, q{SELECT pg_create_physical_replication_slot('n1', true)});

my (undef, $statement, $messages) = $c->sql_try(1, q{SELECT statement FROM quantadb_adopt('test')});
like($messages, qr/commits remain asynchronous.*two servers does not fail over.*WARNING: .*"max_wal_senders" rises from 10 to 32/s,
	'the adoption says what to expect');
$c->be_patient(1);
$c->stop(2);
ok($c->write_ok(1), 'commits do not wait for a standby that was asynchronous');
$c->start(2);
$c->wait_replayed(2, 1);

$c->stop(1);
$c->start(1);
$c->await_primary;
$c->sql(1, 'INSERT INTO w VALUES (1)');
$c->sql_becomes(2, 'SELECT pg_get_wal_replay_pause_state()', 'paused', 'after a restart of the primary, the standby stops replaying');
run_step($c, [ 2, $statement ], 'replica');
$c->sql_becomes(2, 'SELECT count(*) FROM w', 1, 'joining makes it continue');
$c->becomes(sub { slots_of($c, $_) }, '', "n$_ has no slot left") for 1, 2;
$c->join_witness(3, 1);
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 1, 'a witness completes the cluster');
is($c->sql(1, q{SELECT count(*) FROM quantadb_journal WHERE event ~ 'clone|rewind' AND node = 'n2'}), 0, 'no data was copied');

my $password = q{it's a \\ secret};
$c->sql(1, "ALTER ROLE replicator PASSWORD \$\$$password\$\$");
my $hba = $c->node(1)->{data} . '/pg_hba.conf';
my $rules = QuantaCluster::slurp($hba);
truncate($hba, 0) or die "truncate: $!";
QuantaCluster::append_file($hba, "host replication replicator all scram-sha-256\n$rules");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->wait_for(sub { (QuantaCluster::psql($c->conninfo(1) . ' user=replicator replication=true password=wrong', 'IDENTIFY_SYSTEM'))[0] != 0 },
	30, 'replication needs the password');

my @without = steps_of($c, 1, q{SELECT node, statement FROM quantadb_dissolve('user=replicator')});
like(($c->sql_try(2, $without[1][1]))[2], qr/could not open a replication connection.*password/s, 'a standby does not leave without its password');
my @steps = steps_of($c, 1, q{SELECT node, statement FROM quantadb_dissolve('postgresql://replicator:it%27s%20a%20%5C%20secret@')});
is(join(' ', map { "n$_->[0]:" . ($_->[1] =~ /quantadb_(\w+)/)[0] } @steps), 'n1:remove n2:leave n1:leave', 'the witness goes first');
$c->sql(1, $steps[0][1]);
run_step($c, $_, 'inert') for @steps[ 1, 2 ];
$c->sql_becomes(1, 'SELECT application_name, sync_state FROM pg_stat_replication', 'n2|quorum', 'the standby is synchronous now');
is(slots_of($c, 1), 'n2:true', 'and has a slot');

# Neither server needs the library any longer.
$c->sql(1, 'DROP EXTENSION quantadb');
for my $i (2, 1)
{
	$c->sql($i, 'ALTER SYSTEM SET max_wal_senders = 32');
	$c->stop($i);
	QuantaCluster::append_file($c->node($i)->{data} . '/postgresql.auto.conf', "shared_preload_libraries = ''\n");
	$c->start($i);
}
$c->sql(1, 'INSERT INTO w VALUES (2)');
$c->sql_becomes(2, 'SELECT count(*) FROM w', 2, 'replication works without the library');
$c->stop(2);
ok(commits_wait($c, 1), 'and is still synchronous');

done_testing();
