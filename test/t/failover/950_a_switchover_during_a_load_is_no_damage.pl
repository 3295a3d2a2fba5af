# A primary steps down while transactions that have created files are open.  It returns without a report of damage
# and without a clone, and no member keeps the files.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
$c->await_routers($c->all);
$c->sql($c->primary, "CREATE TABLE $_ AS SELECT generate_series(1, 2000) x") for qw(reloaded indexed rewritten);
$c->sql($c->primary, 'CREATE SEQUENCE s1; CREATE SEQUENCE s2');
my $contents = $c->fingerprint($c->primary);
my $new_table = 'AS SELECT generate_series(1, 2000) x';

# Each has the relation that gets a new file, the port, the statements, and whether the session stays busy.
my @loads = (
	[ 'created', 'sql', "CREATE TABLE created $new_table" ],
	[ 'reloaded', 'router', 'TRUNCATE reloaded; INSERT INTO reloaded SELECT generate_series(1, 3000)' ],
	[ 'nested', 'sql', "SAVEPOINT a; SAVEPOINT b; CREATE TABLE nested $new_table" ],
	[ 'built', 'router', 'CREATE INDEX built ON indexed (x)', 'busy' ],
	[ 'rewritten', 'sql', 'ALTER TABLE rewritten ALTER x TYPE bigint', 'busy' ]);

# These take no exclusive lock, so their sessions end only when WAL is frozen.
my @restarts = (
	[ 's1', 'sql', 'ALTER SEQUENCE s1 RESTART' ],
	[ 's2', 'sql', 'SAVEPOINT a; ALTER SEQUENCE s2 RESTART' ]);

sub begin_load
{
	my ($p, $load) = @_;
	my ($relation, $port, $sql, $busy) = @$load;
	my $session = QuantaAsyncSession->new(@{ $c->node($p) }{ 'host', $port });
	$session->sql("BEGIN; $sql");
	$session->{file} = $session->sql("SELECT pg_relation_filepath('$relation')");
	$session->put(query('SELECT pg_sleep(600)')) if $busy;
	return $session;
}

# A member records the lengths of its files for each checkpoint.
sub record_lengths
{
	my ($p, @sessions) = @_;
	my @numbers = map { pack('L', $_->{file} =~ /(\d+)$/) } @sessions;
	$c->sql($p, 'CHECKPOINT');
	$c->wait_for(
		sub {
			my $lengths = QuantaCluster::slurp($c->node($p)->{data} . '/quantadb/lengths');
			return !grep { index($lengths, $_) < 0 } @numbers;
		}, 30, 'the new files are measured');
	$c->wait_replayed($_, $p) for $c->all_but($p);
	return;
}

sub step_down_during_loads
{
	my ($name, $step_down) = @_;
	my $p = $c->primary;
	my @sessions = map { begin_load($p, $_) } @loads;
	my @others = map { begin_load($p, $_) } @restarts;
	record_lengths($p, @sessions, @others);
	my $logged = length $c->log_of($p);

	$step_down->($p);
	$c->wait_for(sub { $c->state($p) =~ /^(?:replica|primary)$/ }, 90, "n$p accepts sessions");
	$c->wait_complete(60);
	my $new = $c->await_primary;
	$c->wait_replayed($_, $new) for $c->all_but($new);
	my $log = substr($c->log_of($p), $logged);
	is($c->sql($new, "SELECT event FROM quantadb_journal WHERE event ~ 'damage|clone'"), '', "$name: no damage");
	is($c->fingerprint($_), $contents, "$name: n$_ has the tables as they were") for $c->all;

	# On a machine that stalls, a session can miss the time for its rollback.
	my @left = grep {-s} map { my $data = $c->node($_)->{data}; map {"$data/$_->{file}"} @sessions } $c->all;
	ok(!@left || $log =~ /stepping down although the transaction/, "$name: no member silently keeps the new files");
	return @sessions;
}

my $carried = QuantaAsyncSession->new(@{ $c->node($c->primary) }{qw(host router)});
$carried->sql($_) for 'CREATE SEQUENCE s3', 'SELECT pg_advisory_lock(1)', 'BEGIN; ALTER SEQUENCE s3 RESTART';
my (undef, $routed) = step_down_during_loads('a switchover', sub { $c->promote(($c->all_but($_[0]))[0]) });
like($routed->ask('COMMIT'), qr/E:40001 Z:I$/, 'a routed session learns that its transaction is gone');
is($routed->sql('SELECT count(*) FROM reloaded'), 2000, 'and goes on');
like($carried->ask('COMMIT'), qr/E:40001 Z:I$/, 'so does one whose rollback comes when WAL is frozen');
is($carried->sql('SELECT pg_advisory_unlock(1)'), 't', 'and it keeps its advisory lock');
step_down_during_loads('a restart', sub { $c->stop($_[0]); $c->start($_[0]) });
done_testing();
