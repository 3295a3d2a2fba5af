# Silent logins, bursts, released sessions and hoarded memory hurt only the client that causes them.
use strict;
use warnings;
use QuantaCluster;
use QuantaProtocol qw(startup readable);
use QuantaSession qw(message parse execute sync);
use Test::More;

local $SIG{PIPE} = 'IGNORE';
my $c = QuantaCluster->new_cluster(n => 1, conf => join("\n", map { "quantadb.router_$_" }
	'pool_size = 2', 'pool_logins = 4', 'max_connections = 8', 'timeout = 2min') . "\nauthentication_timeout = 10min");
$c->await_routers;
$c->sql(1, q{CREATE USER slow PASSWORD 'secret'; CREATE USER app CONNECTION LIMIT 3; CREATE USER other; CREATE USER hog});
my $hba = "$c->{dir}/n1/pg_hba.conf";
my $rules = QuantaCluster::slurp($hba);
truncate($hba, 0) or die "truncate: $!";
QuantaCluster::append_file($hba, "host all slow all password\n$rules");
my $loaded = $c->sql(1, 'SELECT pg_conf_load_time()');
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, "SELECT pg_conf_load_time() > '$loaded'", 't', 'one user needs a password');

sub router_becomes { my ($columns, $want, $name) = @_; return $c->sql_becomes(1, "SELECT $columns FROM quantadb_router", $want, $name) }
sub begin_login { my ($user) = @_; return QuantaSession->dial($c, 1)->put(startup(user => $user, database => 'postgres')) }
sub metric { my ($name) = @_; return (($c->http(1, '/metrics'))[1] =~ /^quantadb_router_$name (\S+)$/m)[0] }

# The pool is full, so a session is released only if the router has reason to think that it needs the room.
my @idle = map { QuantaSession->new($c, 1, user => 'other') } 1, 2;
my @backends = map { $_->sql('SELECT pg_backend_pid()') } @idle;
{
	my @silent;
	for (1 .. 3)
	{
		push @silent, begin_login('slow');
		is($silent[-1]->answer('R'), 'R', 'a login is asked for its password although the pool is full');
	}
	is_deeply([ map { $_->sql('SELECT pg_backend_pid()') } @idle ], \@backends, 'they take no backend from a session');
	is(begin_login('app')->answer, 'R K Z:I', 'another user logs in beside them');
	ok(!grep({ readable($_->{socket}, 0) } @silent), 'none of them has been ended for that');

	my $late = begin_login('slow');
	is($late->answer('R'), 'R', 'a login beyond the share of its source gets its turn');
	is($silent[0]->answer, 'FATAL:53300 closed', 'at the expense of the one that was silent for longest');
	is($_->put(message('p', "secret\0"))->answer, 'R K Z:I', 'a slow client still logs in') for $late, $silent[2];
}
router_becomes('clients', 2, 'the logins have gone');

$_->sql('BEGIN') for @idle;
my $held = QuantaSession->dial($c, 1)->put(startup(user => 'other', database => 'postgres',
	options => '-c quantadb.route=auto'));
router_becomes('queued', 1, 'the login of a session that shares no backends waits for room');
$idle[0]->sql('COMMIT');
is($held->answer, 'R K Z:I', 'and gets it from an idle session');
$idle[1]->sql('COMMIT');
undef $held;
router_becomes('clients', 2, 'it has gone');

{
	my @burst = map { begin_login('other') } 1 .. 12;
	my @answers = sort map { $_->answer } @burst;
	is_deeply(\@answers, [ ('FATAL:53300 closed') x 6, ('R K Z:I') x 6 ], 'a burst does not exceed router_max_connections');
}
router_becomes('clients', 2, 'the burst has gone');

# The two other sessions take the whole pool.
sub await_release
{
	my ($user) = @_;
	$_->sql('BEGIN') for @idle;
	$c->sql_becomes(1, "SELECT count(*) FROM pg_stat_activity WHERE usename = '$user'", 0, "the sessions of $user are released");
	$_->sql('COMMIT') for @idle;
	return;
}

{
	my @app;
	for (1 .. 3)
	{
		push @app, QuantaSession->new($c, 1, user => 'app');
		await_release('app');
	}
	my $refused = begin_login('app');
	is($refused->answer, 'FATAL:53300 closed', 'released sessions count toward the limit of their role');
	like($refused->{error}, qr/too many connections for role "app"/, 'the error names the role');
	pop @app;
	router_becomes('clients', 4, 'one of them ends');
	push @app, QuantaSession->new($c, 1, user => 'app');
	await_release('app');

	$c->sql(1, 'ALTER DATABASE postgres CONNECTION LIMIT 5');
	$refused = begin_login('hog');
	is($refused->answer, 'FATAL:53300 closed', 'and toward that of their database');
	like($refused->{error}, qr/too many connections for database "postgres"/, 'the error names the database');
	is(begin_login('postgres')->answer, 'R K Z:I', 'a superuser is exempt');
	$c->sql(1, 'ALTER DATABASE postgres CONNECTION LIMIT -1');
	is($app[0]->sql('SELECT 1'), 1, 'the admitted sessions continue');
}
router_becomes('clients', 2, 'they have gone');

# After the failed COPY, the router takes the server's response to one Parse for that to the next.
{
	my $s = QuantaSession->new($c, 1, user => 'hog');
	$c->sql(1, 'CREATE TABLE t (x int); GRANT INSERT ON t TO hog');
	$s->put(parse('', 'COPY t FROM STDIN'), execute(''), sync)->answer('G');
	$s->put(message('d', "bad\n"), sync, parse('number', 'SELECT 1'))->answer;
	$s->put(parse('text', 'SHOW work_mem'), sync)->answer;
	await_release('hog');
	unlike($s->ask('EXECUTE text'), qr/ D:-?\d+ /, 'a client cannot give a statement the result type of another');
}
router_becomes('clients', 2, 'it has gone');

# The budget is a third of these 24 MB, and three quarters of it are for sessions.
my $pid = $c->sql(1, 'SELECT pid FROM quantadb_router');
my ($size) = QuantaCluster::slurp("/proc/$pid/status") =~ /^VmSize:\s*(\d+)/m;
QuantaCluster::run_ok('prlimit', "--pid=$pid", '--as=' . ($size + 24 * 1024) * 1024);
$c->wait_for(sub { metric('memory_limit_bytes') < 8e6 }, 60, 'the router notices the limit on its address space');
$idle[0]->sql('BEGIN');

my $padding = 'x' x (metric('memory_limit_bytes') / 100);

sub hoard
{
	my ($session, $percent) = @_;
	for my $i (1 .. $percent)
	{
		my $answer = $session->put(parse("s$i", "SELECT 1 --$padding"), sync)->answer;
		return $answer if $answer ne '1 Z:I';
	}
	return 'stored';
}

{
	my @hogs = map { QuantaSession->new($c, 1, user => 'hog') } 1, 2;
	is(hoard($hogs[0], 56), 'stored', 'a session stores half of the budget');
	is(join(', ', map { $hogs[0]->ask($_) } 'BEGIN', 'COMMIT'), 'C:BEGIN Z:T, C:COMMIT Z:I', 'a transaction does not add to that');
	is(hoard($hogs[1], 30), 'stored', 'another session of its role stores most of the rest');
	is(begin_login('hog')->answer, 'FATAL:53200 closed', 'that role gets no further session');
	my $modest = QuantaSession->new($c, 1, user => 'app');
	is(hoard($modest, 25), 'stored', 'another role can log in, and use more than was left');
	is($hogs[0]->answer, 'FATAL:53200 closed', 'the largest session of the largest role has paid for that');
	is($hogs[1]->sql('EXECUTE s8'), 1, 'the smaller one continues');
}
router_becomes('clients', 2, 'these sessions have gone');
$c->becomes(sub { metric('memory_bytes') < 1e5 ? 'yes' : 'no' }, qr/yes/, 'and so has their memory');

{
	my @partial = map { begin_login('slow')->put('p' . pack('N', 900_000) . 'x' x 60_000) } 1 .. 500;
	my $refusals = sub {
		sysread($_->{socket}, $_->{said}, 1000, length($_->{said} //= '')) for grep { readable($_->{socket}, 0) } @partial;
		return scalar grep { ($_->{said} // '') =~ /C53200/ } @partial;
	};
	$c->becomes($refusals, qr/^4\d\d$/, 'logins have their own memory, and are told when it is gone');
	is(begin_login('app')->answer, 'R K Z:I', 'another user still logs in');
}
is($idle[0]->ask('COMMIT'), 'C:COMMIT Z:I', 'the transaction of another role has survived all that');
is($c->sql(1, 'SELECT pid FROM quantadb_router'), $pid, 'and so has the router');
done_testing();
