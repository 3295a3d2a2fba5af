# What quantadb_adopt() and quantadb_dissolve() refuse, which standbys count, which slots a join
# leaves alone, and how an operator ends a wait for standbys that are gone.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaMigration qw(commits_wait plain_servers run_step slots_of steps_of);
use Test::More;

my $c = plain_servers(3, 'ANY 2 (n2, n3)');

sub refused
{
	my ($i, $statement, $why, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return like(($c->sql_try($i, $statement))[2], qr/ERROR: .*$why/s, $name);
}

sub configure
{
	my ($i, $name, $value) = @_;
	$c->sql($i, $_) for "ALTER SYSTEM SET $name = '$value'", 'SELECT pg_reload_conf()';
	$c->wait_for(sub { $c->sql($i, "SHOW $name") eq $value }, 30, "$name is set");
	return;
}

my $adopt = q{SELECT standby, statement FROM quantadb_adopt('test')};
refused(1, $adopt, qr/commits wait for 2 standbys/, 'adoption would weaken two synchronous standbys');
refused(2, $adopt, qr/on a standby/, 'a standby cannot adopt');
refused(1, "BEGIN; $adopt", qr/transaction block/, 'nor can a transaction block');
refused(1, "SET ROLE quantadb_admin; $adopt", qr/permission denied/, 'nor an ordinary user');
refused(1, 'SELECT quantadb_adopt(NULL)', qr/cluster_name/, 'the name is required');
refused(1, 'SELECT quantadb_dissolve()', qr/not a member/, 'there is nothing to dissolve');

configure(1, 'synchronous_standby_names', 'FIRST 1 ("N2", "a ""b")');
my @joins = steps_of($c, 1, $adopt);
$c->be_patient(1);
is($c->sql(1, 'SHOW quantadb.awaited_standbys'), '"N2", "a ""b"', 'names keep their quotes');
ok($c->write_ok(1), 'and match in any case');
refused(1, $adopt, qr/already a member/, 'adoption cannot be repeated');

$c->stop(2);
ok(commits_wait($c, 1), 'an asynchronous standby that has not joined does not count');

# commits_wait() can give up before its statement is sent.
my $said = '';
my $waiting = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-d', $c->conninfo(1) . ' application_name=waiting', '-c', 'INSERT INTO w VALUES (1)' ],
	'<', \undef, '>&', \$said);
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'waiting' AND wait_event = 'SyncRep'}, 1, 'a commit is waiting');
ok($c->stop(1), 'which does not block a fast shutdown');
$waiting->finish;
$c->start($_) for 1, 2;
$c->await_primary;

# n3 now streams from n2, through a slot that has the name of n2's slot on the primary.
$c->sql(2, q{SELECT pg_create_physical_replication_slot('s2', true)});
configure(3, 'primary_slot_name', 's2');
configure(3, 'primary_conninfo', 'host=127.0.0.1 user=replicator port=' . $c->node(2)->{sql});
$c->becomes(sub { slots_of($c, 1) . ' ' . slots_of($c, 2) }, 's2:true s3:false s2:true', 'a standby cascades');
like(run_step($c, $joins[0], 'replica'), qr/WARNING: .*slot "s2".* is no longer needed/, 'its slot is on another server');
$c->stop(2);
ok($c->write_ok(1), 'a standby that has joined counts');
$c->becomes(sub { slots_of($c, 1) }, 's2:false s3:false', "the primary's slots are left alone");

refused(3, 'SELECT quantadb_dissolve()', qr/not the primary/, 'a standby cannot dissolve');
refused(1, q{SELECT quantadb_dissolve('replicator')}, qr/invalid connection string/, 'a bad connection string');
my $primary = 'host=127.0.0.1 port=' . $c->node(1)->{sql};
refused(1, "SELECT quantadb_leave('$primary', 'a')", qr/primary cannot leave/, 'the primary cannot become a standby');
refused(3, "SELECT quantadb_leave('$primary user=replicator', 'a\" b')", qr/invalid replication slot name/, 'a bad slot name');
refused(3, "SELECT quantadb_leave('$primary user=unknown', 'a')", qr/could not open a replication connection/, 'a bad user');
refused(3, "SELECT quantadb_leave('$primary user=replicator', 'a')", qr/not dissolving/, 'commits need the standby');
$c->sql(1, 'SELECT quantadb_dissolve()');
refused(3, "SELECT quantadb_leave('$primary user=replicator', 's2')", qr/already exists/, "another standby's slot");
refused(3, "SELECT quantadb_leave('$primary user=replicator port=" . $c->node(3)->{sql} . "', 'a')", qr/does not lead to its primary/, 'a standby as upstream');
is($c->state_now(3) . ' ' . slots_of($c, 1), 'replica s2:false s3:false', 'the refusals have changed nothing');

$c->stop(3);
ok(commits_wait($c, 1), 'without standbys, commits wait');
$c->sql(1, "SELECT quantadb_set('durability', 'async')");
$c->sql_becomes(1, 'SHOW quantadb.awaited_standbys', '', 'asynchronous durability ends the wait');
$c->sql(1, "SELECT quantadb_remove('n3')");
$c->sql(1, "SELECT quantadb_set('durability', 'quorum')");
$c->stop(1);
$c->start(1);
$c->await_primary;
ok($c->write_ok(1), 'for good');

done_testing();
