# The router's limits, clients that disconnect during a request, and the errors for an unknown outcome.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => 'quantadb.router_timeout = 2min');
$c->await_routers;
$c->sql(1, q{CREATE TABLE t (x int);
	CREATE PROCEDURE twice(x int) LANGUAGE plpgsql AS 'BEGIN INSERT INTO t VALUES (-x); ROLLBACK; INSERT INTO t VALUES (x); END'});

sub set
{
	my ($i, $name, $value) = @_;
	return $c->sql($i, "ALTER SYSTEM SET quantadb.$name = '$value'; SELECT pg_reload_conf()");
}

sub login { my (@nodes) = @_; return join('', (QuantaCluster::psql($c->conninfo_routed(@nodes), 'SHOW quantadb.node_name'))[ 1, 2 ]) }

my $s = QuantaSession->new($c, 3);
is($s->put(parse('', 'CALL twice($1)'), execute('', 1), sync)->answer, '1 2 C:CALL Z:I', 'a procedure may roll back');
set(3, router_max_connections => 1);
$c->becomes(sub { login(3) }, qr/too many.*router_max_connections/s, 'one client too many is told which setting it is');
set(3, router_max_connections => 100);
$c->await_routers(3);

my $has_tls = 'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()';
is(join(' ', map { QuantaSession->new($c, $_)->sql($has_tls) } 1, 2), 'f t', 'a link has TLS where it leaves its member');

{
	QuantaCluster::run_ok('prlimit', "--pid=$$", '--nofile=2048:');
	my @silent = map { QuantaSession->dial($c, 2, LocalAddr => '127.0.0.2') } 1 .. 1030;
	is($silent[0]->answer, 'FATAL:53300 closed', 'of too many that do not log in, the oldest is pushed out');
	is(login(2), 'n1', 'and a user still gets in');

	# The router accepts connections in order, so it has seen the whole pool when the last one has logged in.
	my @pool = map { QuantaSession->dial($c, 2) } 1 .. 5;
	my $startup = message('', pack('n n', 3, 0) . "user\0postgres\0\0");
	local $SIG{PIPE} = 'IGNORE';
	is(join(', ', map { $_->put($startup)->answer } reverse @pool), join(', ', ('R K Z:I') x 5),
		'concurrent logins from another address do not displace each other');
}

my $piped = QuantaSession->new($c, 3)->put(query('SELECT 1 FROM pg_sleep(0.2)'), query('SELECT 2 FROM pg_sleep(0.2)'));
shutdown($piped->{socket}, 1) or die "shutdown: $!";
is(join(', ', map { $piped->answer } 1 .. 3), 'T D:1 C:SELECT 1 Z:I, T D:2 C:SELECT 1 Z:I, closed',
	'a client that shuts down its sending side gets all answers');
my $dying = QuantaSession->new($c, 3, client_connection_check_interval => 50);
$dying->put(query('SELECT pg_sleep(600)'), query('SELECT 1'));
my $sleeping = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'};
$c->sql_becomes(1, $sleeping, 1, 'a client has one query running and one queued');
close($dying->{socket});
$c->sql_becomes(1, $sleeping, 0, 'client_connection_check_interval ends its backend when it disconnects');

my $reader;
$c->wait_for(sub { ($reader = QuantaSession->new($c, 1, options => '-c quantadb.route=replica'))->sql('SHOW quantadb.node_name') eq 'n2' },
	30, 'a reader on n2');
set(2, router_port => 0);
$c->kill_all(2);
like($reader->sql('SHOW quantadb.node_name'), qr/^n[13]$/, 'a reader outlives its replica');
$c->start(2);
$c->wait_complete;
like(login(2), qr/refused/, 'router_port = 0 turns the router off');
is(login(2, 3), 'n1', 'and the next host answers');

# The client does not read, so most of the row is still in the backend.
my $greedy = QuantaSession->new($c, 3)->put(query(q{SELECT repeat('x', 60000000)}));
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'ClientWrite'}, 1, 'a long row is under way');
my $late = QuantaSession->new($c, 3);
$s->put(query('INSERT INTO t SELECT 2 FROM pg_sleep(600)'));
$c->sql_becomes(1, $sleeping, 1, 'a statement runs');
$c->kill_all($_) for 2, 1;
is($greedy->answer, 'T closed', 'half a row ends its connection');
set(3, router_timeout => '1s');
is($s->answer, 'FATAL:08007 closed', 'without a primary nobody can say what became of it');
is($late->ask('/* a */ begin'), 'FATAL:57P03 closed', 'a statement that is still on its way cannot run without its BEGIN');
done_testing();
