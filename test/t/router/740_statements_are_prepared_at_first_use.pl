# A session that gets a new backend for each request uses its prepared statements as on a server without QuantaDB.
# The new backend gets only the statements that are used.  QUANTADB_SEED chooses other random sessions.
use strict;
use warnings;
use POSIX qw(sysconf _SC_CLK_TCK);
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use QuantaTiming qw(timing_ok);
use Test::More;

my $seed = $ENV{QUANTADB_SEED} // 1;
my $c = QuantaCluster->new_cluster(n => 1, conf => "quantadb.router_pool_size = 1\nquantadb.router_release_after = 1ms\nquantadb.router_timeout = 2min");
$c->await_routers;
my $stock = QuantaCluster->new(n => 1);
$stock->create_first(1, no_preload => 1);
$stock->node(1)->{router} = $stock->node(1)->{sql};
my %admin = map { local $_->node(1)->{router} = $_->node(1)->{sql}; ($_ => QuantaSession->new($_, 1)) } $c, $stock;
$_->sql(q{CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE sent (x int); CREATE SCHEMA shop; CREATE TABLE shop.orders AS SELECT 2 AS id;
	CREATE TABLE shop.t AS SELECT 3 AS x, 4 AS y; CREATE PROCEDURE twice(INOUT n int) LANGUAGE sql AS 'SELECT 2 * n';
	CREATE FUNCTION run(command text) RETURNS int LANGUAGE plpgsql AS 'DECLARE n int; BEGIN EXECUTE command INTO n; RETURN n; END';
	CREATE TABLE hooked (x int); CREATE FUNCTION hook() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.x := run(''EXECUTE p''); RETURN NEW; END';
	CREATE TRIGGER hook BEFORE INSERT ON hooked FOR EACH ROW EXECUTE FUNCTION hook()}) for values %admin;

sub describe { my ($name) = @_; return message('D', "S$name\0") }
sub close_statement { my ($name) = @_; return message('C', "S$name\0") }
sub run { my ($sql) = @_; return parse('', $sql) . execute('') }

sub await_release
{
	my ($s) = @_;
	my $pid = unpack('N', $s->{key});
	return $c->wait_for(sub { $admin{$c}->sql("SELECT id FROM quantadb_released_sessions WHERE login_pid = $pid") }, 60, 'the session is released');
}

sub router_cpu
{
	my ($pid) = $c->routers(1);
	my @fields = split(' ', QuantaCluster::slurp("/proc/$pid/stat") =~ s/.*\)//sr);
	return ($fields[11] + $fields[12]) / sysconf(_SC_CLK_TCK);
}

# A step is a request, or a reference to a statement of another session.  Returns the answers.
sub compare
{
	my ($name, @steps) = @_;
	my %answers;
	for my $cluster ($stock, $c)
	{
		my $s = QuantaSession->new($cluster, 1);
		my $idle = 0;
		for my $step (@steps)
		{
			await_release($s) if $cluster == $c && $idle;
			my $answer = ref $step ? $admin{$cluster}->ask($$step) : $s->put($step =~ /\0/ ? $step : query($step))->answer;
			$idle = !ref $step && $answer =~ /Z:I$/;
			push @{ $answers{$cluster} }, $answer;
		}
	}
	is_deeply($answers{$c}, $answers{$stock}, $name);
	return "@{ $answers{$stock} }";
}

my $shop = run('SET LOCAL search_path = shop');
my $result_types = QuantaCluster::server_version() >= 16 ? ', result_types' : '';
my $list = "SELECT name, statement, parameter_types, from_sql $result_types FROM pg_prepared_statements ORDER BY name";

compare('statements of SET LOCAL',
	run('BEGIN') . $shop . parse('a', 'TABLE orders') . parse('b', 'TABLE t') . run('COMMIT') . parse('', 'TABLE t') . sync,
	execute('') . sync, execute('a') . sync, execute('b') . sync, 'BEGIN; SET LOCAL search_path = shop',
	execute('a') . describe('b') . execute('b') . sync, parse('', 'TABLE orders') . sync,
	parse('c', 'COMMIT') . execute('c') . sync, parse('d', 'BEGIN') . parse('e', 'SET LOCAL search_path = shop') . sync,
	execute('d') . execute('e') . execute('') . execute('c') . sync);
compare('a statement outlives a timeout, a missing table and a changed result', q{SET lock_timeout = '10ms'; PREPARE p AS TABLE t},
	parse('', 'TABLE t') . sync, \'BEGIN; LOCK t', execute('p') . sync, execute('') . sync, parse('other', 'SELECT 5') . execute('other') . sync,
	\'ALTER TABLE t RENAME TO u; COMMIT', execute('p') . sync, \'ALTER TABLE u RENAME TO t; ALTER TABLE t ADD y int', execute('p') . sync,
	\'ALTER TABLE t DROP y', execute('') . sync, 'EXECUTE p');
compare('SQL finds statements at any depth', 'PREPARE p AS SELECT 7;', "SELECT 1; PREPARE q (int) AS SELECT \$1 ; SELECT 2",
	join('', parse('empty', ''), parse('call', 'CALL twice($1)'), parse('show', 'SHOW array_nulls'), parse('nested', 'EXECUTE p'), sync), $list,
	join('', (map { describe($_) } qw(empty call show)), execute('empty'), execute('call', 4), execute('show'), execute('nested'), sync),
	q{SELECT run('EXECUTE q(8)')}, 'EXPLAIN (COSTS OFF) CREATE TABLE never AS EXECUTE p', 'PREPARE p AS SELECT', parse('q', 'SELECT') . sync,
	run('DEALLOCATE p') . execute('p') . sync, 'DEALLOCATE q; EXECUTE q(1)', 'DEALLOCATE ALL; EXECUTE show');
compare('a failed Parse destroys the unnamed statement, unless it was skipped', parse('', 'SELECT 1') . sync,
	execute('missing') . parse('', 'SELEC') . sync, message('F', pack('N n n n', 89, 0, 0, 0)), execute('') . sync, parse('', 'SELEC') . sync, execute('') . sync);
compare('text keeps its meaning', 'SET client_encoding = latin1', parse("\xe9", "SELECT length('\xe9')") . sync, "PREPARE \xe8 AS SELECT 2",
	"EXECUTE \xe9", execute("\xe8") . sync, parse('e', "SELECT '\xe9' = chr(233)") . sync, 'RESET client_encoding', execute('e') . sync);
compare('also if its own string changes the meaning of backslashes', q{SET standard_conforming_strings = off; PREPARE p AS SELECT 'a\\\\b'},
	q{SET standard_conforming_strings = on; PREPARE q AS SELECT 'a\\\\b'; PREPARE r AS SELECT 'a\\'b'}, 'EXECUTE p; EXECUTE q; EXECUTE r')
  if QuantaCluster::server_version() < 19;
my $large = 'x' x 1_500_000;
compare('long requests', 'PREPARE p AS SELECT 7', parse('length', 'SELECT length($1)') . sync, execute('length', $large) . sync,
	run('EXECUTE p') . execute('length', $large) x 2 . sync,
	query('COPY hooked FROM STDIN') . message('d', "0\n" x 100) x 30 . message('c', ''), 'SELECT sum(x) FROM hooked',
	'BEGIN', parse('huge', "SELECT '$large'") . sync, execute('p') . sync, 'DEALLOCATE ALL; COMMIT', 'EXECUTE p');

sub pick { my @all = @_; return $all[ rand @all ] }

sub random_messages
{
	my $name = pick('', qw(a b c));
	my $named = pick(qw(a b c));
	my $text = pick('SELECT ' . int rand 100, 'SELECT ' . int rand 100, 'TABLE t', 'TABLE orders');
	return pick((parse($name, $text)) x 3, (execute($name)) x 3, describe($name), close_statement($name), $shop, run("PREPARE $named AS $text"),
		run("EXECUTE $named"), run("SELECT run('EXECUTE $named')"), run("DEALLOCATE $named"), run($list));
}

srand($seed);
my $answers = compare("seed $seed", map { join('', map { random_messages() } 0 .. rand 4) . sync } 1 .. 60);
ok(index($answers, $_) >= 0, "the session covers $_") for qw(E:26000 E:42P05 C:DEALLOCATE);

my $s = QuantaSession->new($c, 1);
$s->put((map { parse("s${_}", "SELECT $_") } 1 .. 5000), sync)->answer;
await_release($s);
is($s->put(execute('s7'), run('EXECUTE s8'), sync)->answer, '2 D:7 C:SELECT 1 1 2 D:8 C:SELECT 1 Z:I', 'a session has many statements');
await_release($s);
$s->sql('BEGIN; EXECUTE s9');
like($s->sql(q{SELECT string_agg(ident, ',') FROM pg_backend_memory_contexts WHERE name = 'CachedPlanSource'}),
	qr/^SELECT 9(?:,SELECT [78])*$/,
	'its backend gets only those that it uses');
my $before = router_cpu();
$s->put((map { close_statement("gone$_") } 1 .. 12_000), sync)->answer;
timing_ok(router_cpu() - $before, '<', 0.15, 'a Close does not search all statements');
is($s->sql('SELECT count(*) FROM pg_prepared_statements'), 5000, 'the view shows all');
$s->sql('ROLLBACK; DEALLOCATE ALL; PREPARE add AS INSERT INTO sent VALUES (1)');

# The pool has room for one backend, so these requests wait, and the router finds the EOF before it has a backend.
sub while_queued
{
	my ($request, $action) = @_;
	await_release($s);
	my $other = QuantaSession->new($c, 1);
	$other->sql('BEGIN');
	$s->put($request);
	$c->wait_for(sub { $admin{$c}->sql('SELECT queued FROM quantadb_router') }, 60, 'the request waits');
	$action->();
	return $other->sql('COMMIT');
}

my $copy = 'COPY sent FROM STDIN';
my $data = message('d', "1\n") . message('f', "invalid\0");
while_queued(query($copy) . $data, sub { $s->cancel });
is($s->answer . ', ' . $s->ask('SELECT 1'), 'E:57014 Z:I, T D:1 C:SELECT 1 Z:I', 'the data of a canceled COPY is not a further request');
while_queued(run($copy) . sync . $data . sync, sub { $s->cancel });
is($s->answer . ', ' . $s->answer, 'E:57014 Z:I, Z:I', 'nor is its second Sync');
while_queued(run('EXECUTE add') . sync . execute('add') . sync, sub { shutdown($s->{socket}, 1) or die "shutdown: $!" });
is(join(', ', map { $s->answer } 1 .. 3), '1 2 C:INSERT 0 1 Z:I, 2 C:INSERT 0 1 Z:I, closed', 'a client that has sent EOF still has its statements');

$s = QuantaSession->new($c, 1);
while_queued(query($copy) . $data . query('SELECT 1'), sub { $s->cancel });
is($s->answer, 'FATAL:57014 closed', 'a request behind a canceled COPY still ends the session');

$s = QuantaSession->new($c, 1, client_connection_check_interval => 50);
$s->sql('PREPARE nap AS SELECT pg_sleep(600)');
await_release($s);
$s->put(execute('nap'), sync);
my $sleeping = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};
$c->sql_becomes(1, $sleeping, 1, 'a restored statement runs');
close($s->{socket});
$c->sql_becomes(1, $sleeping, 0, 'client_connection_check_interval ends it when the client disconnects');
done_testing();
