# Commits wait for a quorum on a primary that was adopted and never restarted, regardless of changes to its
# configuration files and of its command line.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2);
$c->create_first(1);
$c->sql(1, 'CREATE EXTENSION quantadb');
my $node = $c->node(1);
my $names = 'ANY 1000 (quantadb)';

sub start_with
{
	my ($options) = @_;
	$c->stop(1);
	ok($c->pg_ctl(1, '-w', '-t', '180', '-l', $node->{log}, '-o', $options, 'start'), "starts with $options");
}

# A walsender that matches this setting would release waiting commits without a quorum.
start_with("-c synchronous_standby_names='*'");
my ($code, $out, $err) = $c->sql_try(1, "SELECT quantadb_init('test')");
isnt($code, 0, 'no cluster where the command line says what commits wait for');
like($err, qr/command line.*HINT: +Remove the parameter from the command line/s, 'and it says so');
$c->stop(1);
$c->start(1);
$c->init(1);
$c->join_copy(2);
$c->sql(1, "SELECT quantadb_set_role('n2', 'voter')");
$c->wait_complete;

sub reloaded
{
	my ($mark) = @_;
	QuantaCluster::append_file("$node->{data}/node.conf", "quantadb.heartbeat_interval = ${mark}ms\n");
	$c->sql(1, 'SELECT pg_reload_conf()');
	$c->sql_becomes(1, 'SHOW quantadb.heartbeat_interval', "${mark}ms", 'a reload is done');
}

my $owned = "SELECT string_agg(setting, ' ' ORDER BY name) FROM pg_settings"
  . " WHERE name IN ('fsync', 'full_page_writes', 'restart_after_crash', 'synchronous_standby_names')";
my $auto = "$node->{data}/postgresql.auto.conf";
unlink $auto;
symlink '/dev/null', $auto;
reloaded(98);
is($c->sql(1, $owned), "on on on $names", 'postgresql.auto.conf is a link to /dev/null');
QuantaCluster::append_file("$node->{data}/node.conf",
	"synchronous_standby_names = ''\nfsync = off\nfull_page_writes = off\nrestart_after_crash = off\n");
reloaded(97);
is($c->sql(1, $owned), "on on on $names", 'postgresql.conf says otherwise');
ok($c->write_ok(1), 'writes are accepted');

# Both nodes have every acknowledged commit.
$c->sql(1, 'CREATE TABLE t (x int)');
$c->freeze(2);
($code) = $c->sql_try(1, 'INSERT INTO t VALUES (1)', timeout => 3);
isnt($code, 0, 'no commit is acknowledged without the other voter');
$c->thaw(2);

start_with("-c synchronous_standby_names='' -c fsync=off");
$c->wait_for(sub { $c->primary }, 60, 'a primary');
is($c->sql(1, $owned), "on on on $names", 'the command line says otherwise');

done_testing();
