# Without a pool too, a client cannot take the backends, transcripts, time or file descriptors that others need.
use strict;
use warnings;
use File::Basename qw(dirname);
use IPC::Run;
use QuantaCluster;
use QuantaProtocol qw(startup);
use QuantaSession;
use Test::More;

local $SIG{PIPE} = 'IGNORE';
my $c = QuantaCluster->new_cluster(n => 1,
	conf => "max_connections = 80\nquantadb.router_timeout = 10min\nauthentication_timeout = 10min\nquantadb.router_max_memory = 1GB");
my $data = $c->node(1)->{data};
$c->await_routers;
$c->sql(1, q{CREATE USER slow PASSWORD 'secret'; CREATE USER app; CREATE USER hog});
QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=n1),
	'-keyout', "$data/server.key", '-out', "$data/server.crt");
QuantaCluster::run_ok('chown', "--reference=$data", "$data/server.key", "$data/server.crt");
my $rules = QuantaCluster::slurp("$data/pg_hba.conf");
truncate("$data/pg_hba.conf", 0) or die "truncate: $!";
QuantaCluster::append_file("$data/pg_hba.conf", "host all slow all password\n$rules");
$c->sql(1, 'ALTER SYSTEM SET ssl = on');
$c->sql(1, 'SELECT pg_reload_conf()');
$c->becomes(sub { (QuantaCluster::psql($c->conninfo_routed(1) . ' sslmode=require', 'SELECT 1'))[1] }, 1, 'the router offers TLS');

sub router_becomes { my ($columns, $want, $name) = @_; return $c->sql_becomes(1, "SELECT $columns FROM quantadb_router", $want, $name) }
sub begin_login { my ($user) = @_; return QuantaSession->dial($c, 1)->put(startup(user => $user, database => 'postgres')) }
sub megabytes { return ($c->http(1, '/metrics'))[1] =~ /^quantadb_router_memory_bytes (\S+)$/m ? int($1 / 2**20) : undef }

{
	my @silent = map { begin_login('slow') } 1 .. 500;
	router_becomes('queued > 0', 't', 'logins beyond their share wait');
	is(begin_login('app')->answer, 'R K Z:I', 'another user logs in beside more silent logins than max_connections');
}
router_becomes('clients, queued', '0|0', 'they have gone');

# Each of these transcripts takes 1 MB.
sub open_transaction
{
	my ($user) = @_;
	my $session = QuantaSession->new($c, 1, user => $user);
	$session->sql('BEGIN --' . 'x' x 530_000);
	return $session;
}

{
	my @hogs = map { open_transaction('hog') } 1 .. 64;
	$c->becomes(\&megabytes, 51, 'one role gets four fifths of the memory for transcripts');
	my $other = open_transaction('app');
	$c->becomes(\&megabytes, 52, 'another role gets some of the rest');
}
router_becomes('clients', 0, 'they have gone');

sub update_keys
{
	my ($count) = @_;
	my $script = dirname(__FILE__) . '/../../drivers/key_updates.py';
	IPC::Run::run([ '/usr/bin/python3', $script, @{ $c->node(1) }{qw(host router)}, $count ], '>', \my $out);
	return $out;
}

SKIP:
{
	skip 'Python is not installed', 2 unless -x '/usr/bin/python3';
	is(update_keys(2), "answered\n", 'a client may update its TLS keys');
	is(update_keys(1000), "closed\n", 'but not keep the router busy with that');
}

my $pid = $c->sql(1, 'SELECT pid FROM quantadb_router');
QuantaCluster::run_ok('prlimit', "--pid=$pid", '--nofile=110:');
{
	my @silent = map { QuantaSession->dial($c, 1) } 1 .. 150;
	is(begin_login('app')->answer, 'R K Z:I', 'connections that have not logged in do not take the last file descriptors');
	is($silent[0]->answer, 'FATAL:53300 closed', 'the oldest has been told why it was closed');
}
my @sessions;
while (@sessions < 50)
{
	push @sessions, begin_login('app');
	last if $sessions[-1]->answer ne 'R K Z:I';
}
like($sessions[-1]{error}, qr/out of file descriptors/, 'nor do sessions, and the next login learns why');
done_testing();
