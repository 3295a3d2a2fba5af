# A server that joins as a witness keeps its databases, sessions and writes.  The witness follows the server's
# settings, starts and stops with the server, stays within its WAL limit, and leaves nothing behind when
# removed.  Two clusters can share a machine.
use strict;
use warnings;
use QuantaWitness;
use Test::More;

my $w = 3;
my $c = QuantaWitness->new(n => 4, witnesses => 2);
my $folder = $c->node($w)->{data} . '/quantadb_witness';
my $state = 'SELECT state FROM quantadb_status()';

sub processes { my ($title) = @_; return grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ $title } QuantaCluster::children_of($c->postmaster($w)) }

# While n2 is down, no commit completes without the witness.
sub acknowledges
{
	my ($name) = @_;
	return ok($c->wait_for(sub { $c->witness_state($w) eq 'replica' && $c->write_ok(1) }, 90, $name), $name);
}

$c->create_first($_) for 1, $w;
$c->init(1);
$c->join_copy(2);
QuantaCluster::append_file($c->node($w)->{data} . "/it's secret", "sesame\n");
QuantaCluster::run_ok(qw(openssl req -x509 -nodes -subj /CN=w -keyout), $c->node($w)->{data} . '/server.key',
	'-out', $c->node($w)->{data} . '/server.crt');
$c->sql($w, q{ALTER SYSTEM SET ssl = on; ALTER SYSTEM SET log_line_prefix = '%m [%p] %q%u@%d '});
$c->sql($w, q{CREATE EXTENSION IF NOT EXISTS quantadb; CREATE TABLE own AS SELECT 1 AS x;
	ALTER SYSTEM SET quantadb.key_passphrase_command = 'cat "it''s secret"'});
$c->stop($w);
$c->start($w);

# ---- joining ----
my $token = $c->sql(1, q{SELECT quantadb_join_token('witness')});
$c->sql(1, "SELECT quantadb_revoke_join_token('$token')");
like(($c->ask_join($w, 1, token => $token))[2], qr/could not join the cluster.*token/s, 'a join that fails says why');
ok(!-e $folder, 'and leaves nothing');
is($c->sql($w, $state), 'inert', 'the server is no witness');

my @before = processes(qr/^postgres: checkpointer/);
$c->join_witness($w, 1);
is($c->sql($w, $state), 'witness', 'with a good token it is one');
is("@{[ processes(qr/^postgres: checkpointer/) ]}", "@before", 'without a restart');
is($c->sql($w, 'INSERT INTO own VALUES (2); SELECT sum(x) FROM own'), 3, 'it keeps its table and takes writes');
like(($c->sql_try($w, "SELECT $_"))[2], qr/is the witness of a cluster/, 'refused there: ' . s/\(.*//r)
  for q{quantadb_init('other')}, 'quantadb_promote()', "quantadb_join('127.0.0.1:" . $c->node(1)->{http} . "', '$token')";
like($c->log_of($w), qr/\(witness\) LOG: +\[cluster\] joined cluster/, 'its log tells the lines of the witness apart');
like(QuantaCluster::slurp("$folder/pg_replslot/quantadb/pgsql_tmp_keys/node.pem"), qr/ENCRYPTED/,
	'a command of the server works for the witness');
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 1, 'it votes');
$c->await_routers($w);
is((QuantaCluster::psql($c->conninfo_routed($w) . ' sslmode=require', 'SHOW quantadb.node_name'))[1], 'n1', "its router has the server's certificate");
$c->stop(2);

# ---- a second cluster, with another segment size, also has its witness on this machine ----
my $other = QuantaWitness->new(n => 2, witnesses => 1);
$other->create_first(1, initdb => ['--wal-segsize=1']);
$other->init(1);
$other->join_witness(2, 1);
my ($segment) = glob $other->wal_folder(2) . '/0*';
is(-s $segment, 2**20, 'a witness has the segments of its cluster');
acknowledges('the first one goes on beside it');

# A disk snapshot preserves everything by which the witness could otherwise detect that it is a copy.
$other->sql(2, q{ALTER SYSTEM SET restore_command = 'false'});
$other->stop(2);
QuantaCluster::append_file($other->node(2)->{data} . '/recovery.signal', '');
$other->start(2);
$other->sql_becomes(2, $state, 'inert', 'a server that is restored is no witness any more');
my @aside = glob $other->node(2)->{data} . '/quantadb_witness/pgsql_tmp_stranger.*/pg_wal';
is(scalar @aside, 1, 'its WAL is set aside');
$other->teardown;

unlike($c->log_of(1), qr/has reached its WAL retention limit/, 'below its limit a witness costs no checkpoint');

# ---- a reload reaches the witness: the limit applies although no checkpoint is due ----
$c->start(2);
$c->sql($w, q{ALTER SYSTEM SET quantadb.wal_retention_limit = '64MB'; SELECT pg_reload_conf()});
$c->sql(1, "CREATE TABLE t$_ (); SELECT pg_switch_wal()") for 1 .. 7;
$c->sql(1, 'DROP TABLE t1');
ok($c->wait_for(sub { $c->wal_mb($w) <= 64 }, 30, 'the limit holds'), 'of 128 MB it keeps its limit');
$c->wait_replayed(2, 1);
$c->stop(2);

# ---- process crashes ----
for my $title (qr/postgres\0-D.*quantadb_witness/, qr/^postgres: quantadb witness/)
{
	my @old = processes(qr/witness/);
	is(kill('KILL', processes($title)), 1, "kill -9 of $title");
	$c->wait_for(sub { !grep { QuantaCluster::alive($_) } @old }, 30, 'the witness ends');
	acknowledges('the witness comes back');
}
my $secret = $c->node($w)->{data} . "/it's secret";
rename($secret, "$secret.away") or die "rename: $!";
kill 'KILL', processes(qr/postgres\0-D.*quantadb_witness/);
$c->sql_becomes($w, 'SELECT why_not FROM quantadb_status()', qr/the witness is not running/, 'the server says that its witness cannot start');
$c->wait_for(sub { $c->log_of($w) =~ /could not get a passphrase/ }, 30, 'the log says why');
rename("$secret.away", $secret) or die "rename: $!";
acknowledges('it comes back when the cause is gone');

my @all = processes(qr/witness/);
$c->stop($w);
is(scalar(grep { QuantaCluster::alive($_) } @all), 0, 'it stops with its server');
QuantaCluster::append_file("$folder/pg_replslot/postmaster.pid", $c->postmaster(1) . "\n");
$c->start($w);
acknowledges('and starts with it, though another process has its pid from before a boot');

# ---- a JSON log has no prefix ----
$c->sql($w, q{ALTER SYSTEM SET logging_collector = on; ALTER SYSTEM SET log_destination = 'stderr, jsonlog'});
$c->stop($w);
$c->start($w);
$c->becomes(sub { join '', map { QuantaCluster::slurp($_) } glob $c->node($w)->{data} . '/log/*.json' },
	qr/"message":"\(witness\) \[replication\] Stream connected to primary/, "the witness's lines are in the server's JSON log");
$c->sql($w, 'ALTER SYSTEM RESET logging_collector; ALTER SYSTEM RESET log_destination');
$c->stop($w);
$c->start($w);
acknowledges('and it still acknowledges');

# ---- a backup of the server does not become a second witness ----
$c->copy_node(4, $w);
$c->sql_becomes(4, $state, 'inert', 'a copy of the server is no witness');
like($c->log_of(4), qr/is not running a witness: the witness data directory is missing/, "the cluster's WAL and keys are not in the backup");
is($c->sql(4, 'SELECT sum(x) FROM own'), 3, 'it has the table');
$c->stop(4);

# ---- removal ----
$c->start(2);
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 1, 'n2 has caught up');
$c->sql($c->await_primary, "SELECT quantadb_remove('n$w')");
$c->sql_becomes($w, $state, 'inert', 'a witness that is removed ends');
ok(!-e $folder, 'and frees the disk');
$c->init($w);
is($c->sql($w, 'SELECT sum(x) FROM own'), 3, 'its server may begin a cluster of its own');
done_testing();
