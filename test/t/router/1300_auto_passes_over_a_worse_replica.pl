# With the route auto, a replica's settings, locks and lag do not make a read worse, and one session does not take the
# replicas from the others.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nmax_standby_streaming_delay = -1",
	conf_of => sub { $_[0] == 1 ? 'pg_trgm.similarity_threshold = 0.9' : "quote_all_identifiers = on\n" });
$c->await_routers(1, 2);
$c->sql(1, <<'SQL');
CREATE EXTENSION pg_trgm; CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE old (x int);
CREATE FUNCTION noted() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE LOG 'has %', 'run'; END $$; CREATE USER limited;
SQL
my $marks = 0;

sub read_there
{
	my ($session, $sql) = @_;
	$marks++;
	return $session->on_replica("m$marks", query("$sql --m$marks"));
}

sub nodes_with
{
	my ($condition) = @_;
	my $count = "SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND $condition";
	return grep { $c->sql($_, $count) } $c->all;
}

my $s = QuantaAuto->new($c, 1);
my $settings = q{SELECT 'postgres'::text % 'postgrest', quote_ident('a')};
like(read_there($s, $settings), qr/D:f\|a /, "a replica has the primary's configuration instead of its own");
$s->sql('SET pg_trgm.similarity_threshold = 0.72727274');
like(read_there($s, $settings), qr/D:t\|a /, "and the session's settings");
$s->sql('SET pg_trgm.similarity_threshold = 0.72727276');
like(read_there($s, $settings), qr/D:f\|a /, 'with all of their digits');

read_there($s, 'TABLE t');
$s->put(parse('lazy', 'TABLE t'), sync)->answer;
$s->sql('BEGIN ISOLATION LEVEL REPEATABLE READ');
is($s->put(message('D', "Slazy\0"), sync)->answer, 't T Z:T', 'the primary describes a statement from a replica');
is($s->ask('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; COMMIT'), 'C:SET C:COMMIT Z:I', 'without a snapshot');

like(read_there($s, q{SELECT repeat('x', 3000000) FROM pg_sleep(0.2)}), qr/ C:SELECT 1 Z:I$/,
	'a long response that took a while is not produced again');

for my $i (2, 3)
{
	my $loaded = $c->sql($i, 'SELECT pg_conf_load_time()');
	$c->sql($i, 'SELECT pg_reload_conf()');
	$c->sql_becomes($i, "SELECT pg_conf_load_time() > '$loaded'", 't', "n$i reloads its configuration");
}
$s->sql('SELECT noted()');
is(scalar(grep { $c->log_of($_) =~ /LOG: .*has run/ } $c->all), 1, 'the next query runs on one server');

# Returns true if a replica answers the first read of a new session, just after both have refused another role.
sub reads_after_refusals
{
	$c->sql(1, 'ALTER ROLE limited CONNECTION LIMIT -1');
	my @limited = map { QuantaSession->new($c, 1, user => 'limited', options => '-c quantadb.route=auto') } 1, 2;
	$c->sql(1, 'ALTER ROLE limited CONNECTION LIMIT 0');
	$c->wait_replayed($_, 1) for 2, 3;
	$_->sql('SELECT 1') for @limited;
	my $other = QuantaAuto->new($c, 1);
	$other->sql('TABLE t --unlimited');
	return grep { $_ != 1 } nodes_with(q{query LIKE '%unlimited'});
}
$c->becomes(sub { reads_after_refusals() ? 1 : 0 }, 1, "one role's connection limit keeps no other from the replicas");

# A cancel request has no effect if it overtakes the request.
my @postmasters = map { $c->postmaster($_) } 2, 3;
my $new = QuantaAuto->new($c, 1);
$c->signal('STOP', @postmasters);
$new->put(parse('', 'BEGIN'), execute(''), parse('', 'SELECT pg_sleep(600)'), execute(''), sync);
$c->wait_for(sub { $new->cancel; QuantaProtocol::readable($new->{socket}, 1) }, 60, 'the request is canceled');
$c->signal('CONT', @postmasters);
like($new->answer, qr/^1 2 C:BEGIN .*E:57014 Z:E$/, 'a cancel request fails a query that waits for a backend');
is($new->ask('ROLLBACK'), 'C:ROLLBACK Z:I', 'and the session continues');

sub pause_replay
{
	for my $i (2, 3)
	{
		$c->wait_replayed($i, 1);
		$c->sql($i, 'SELECT pg_wal_replay_pause()');
		$c->wait_for(sub { $c->sql($i, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 90, "n$i pauses");
	}
	return;
}

# Returns true if the query has begun on a replica, with a snapshot whose rows the primary has already removed.
sub sleeps_with_old_snapshot
{
	my ($session) = @_;
	my $node;
	$c->sql(1, 'INSERT INTO old SELECT generate_series(1, 1000)');
	read_there($session, 'TABLE t');
	pause_replay();
	$c->sql(1, $_) for 'DELETE FROM old', 'VACUUM (TRUNCATE off) old';
	$session->put(query('SELECT pg_sleep(600) FROM t'));
	$c->wait_for(sub { ($node) = nodes_with(q{wait_event = 'PgSleep'}) }, 90, 'the query sleeps');
	$c->sql($_, 'SELECT pg_wal_replay_resume()') for 2, 3;
	return 1 if $node != 1;
	$session->cancel;
	return !$session->answer;
}

my ($near, $idle) = map { QuantaAuto->new($c, $_, 'read_consistency=session') } 1, 2;
$c->wait_for(sub { sleeps_with_old_snapshot($near) }, 90, 'a replica gets the query');
$c->sql(1, 'UPDATE t SET x = 2');
$c->sql_becomes($_, 'TABLE t', 2, "a session's old snapshot does not stop replay on n$_") for 2, 3;
$c->wait_for(sub { $near->cancel; QuantaProtocol::readable($near->{socket}, 1) }, 60, 'the request is canceled');
like($near->answer, qr/E:57014 Z:I$/, 'and the session has had no other error');

# Only replay holds this lock, and the last read of the router is from before it.
my $holder = QuantaSession->new($c, 1);
$near->sql('SET statement_timeout = 900');
read_there($_, 'TABLE old') for $near, $idle;
$holder->sql('BEGIN; LOCK old');
$c->sql(1, 'UPDATE t SET x = 3');
pause_replay();
$holder->sql('ROLLBACK');
is($near->ask('SELECT count(*) FROM old'), 'T D:0 C:SELECT 1 Z:I', 'a read does not wait for a released lock');

# No session of n2's router uses the primary, so only the replica can notice.
$c->sql(1, 'UPDATE t SET x = 4');
$c->becomes(sub { $idle->sql('TABLE t') }, 4, 'the level session leaves a replica whose replay has stopped');
$c->sql(3, 'SELECT pg_wal_replay_resume()');
$c->wait_for(sub { read_there($idle, 'TABLE t'); nodes_with("query LIKE '%m$marks'") }, 90, 'a replica has the read');
is(join(' ', nodes_with("query LIKE '%m$marks'")), 3, 'for one that is current');

for my $i (2, 3)
{
	$c->stop($i);
	$c->node($i)->{env} = [ 'LD_PRELOAD=' . $c->preload_library('wrong_clock'), 'QDB_CLOCK_AHEAD=-5' ];
	$c->start($i);
	$c->wait_complete;
}
my $author = QuantaAuto->new($c, 1);
$author->sql('CREATE TABLE posts AS SELECT now() AS published');
like(read_there($author, 'SELECT published <= now() FROM posts'), qr/D:t /,
	"a replica with a slow clock does not place the session's own row in the future");
done_testing();
