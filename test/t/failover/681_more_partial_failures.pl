# Tablespaces that are full, without inodes, failing or frozen; packet loss at the primary.
use strict;
use warnings;
use QuantaNet;
use QuantaBroken;
use QuantaClient;
use Test::More;
use Time::HiRes qw(time);

# Only the probes read the tables, or the repair of pages would act first.
my $net = QuantaNet->new(3);
my $c = QuantaBroken->new_cluster(n => 3, net => $net, conf => "allow_in_place_tablespaces = on\nautovacuum = off\nquantadb.scrub_rate = 0\nquantadb.warm_interval = 0\n");
my $p = $c->await_eligible;
my (@mounts, @load);
END
{
	my $code = $?;
	QuantaClient::stop(@load) if @load;
	if ($c) { $c->teardown; system('umount', '-l', $_) for @mounts }
	$? = $code;
}

sub why_not { return $c->sql($p, "SELECT why_not FROM quantadb_nodes WHERE name = 'n$_[0]'") }
sub restarts { return scalar(() = $c->log_of($_[0]) =~ /disk space is available again/g) }

sub let_pass
{
	my $until = time + $_[0];
	return $c->wait_for(sub { time > $until }, 60, 'the time passes');
}

# ---- a standby's tablespace runs out of bytes, and then of inodes ----

my ($standby) = $c->all_but($p);
$c->sql($p, q{CREATE TABLESPACE cold LOCATION ''});
$c->wait_replayed($standby, $p);
my ($volume) = glob($c->node($standby)->{data} . '/pg_tblspc/*');
my ($version) = glob("$volume/*");
QuantaCluster::run_ok(qw(mount -t tmpfs -o), 'size=2m,nr_inodes=64', 'tmpfs', $volume);
push @mounts, $volume;
mkdir $version or die "mkdir: $!";
QuantaCluster::run_ok('chown', '-R', 'postgres:', $volume);

for ([ 'bytes', 'size=32m', q{CREATE TABLE t TABLESPACE cold AS SELECT repeat('x', 1000) x FROM generate_series(1, 3000)} ],
	[ 'inodes', 'nr_inodes=1000', join(';', map { "CREATE TABLE t$_ () TABLESPACE cold" } 1 .. 70) ])
{
	my ($what, $larger, $statement) = @$_;
	my $before = restarts($standby);
	$c->sql($p, $statement);
	$c->becomes(sub { why_not($standby) }, qr/^replay is paused until disk space is available: .*pg_tblspc/, "$what: the standby says why it waits");
	$c->sql_becomes($p, "SELECT cause FROM quantadb_problems WHERE name = 'disk_filling' AND node = 'n$standby'", qr/pg_tblspc/, "$what: it is listed");
	like(($c->http($standby, '/metrics'))[1], qr/^quantadb_disk_free_$what\{folder="pg_tblspc\/\d+"\} \d{1,4}$/m, "$what: and has a metric");
	let_pass(3);
	is(restarts($standby), $before, "$what: it does not restart");
	QuantaCluster::run_ok('mount', '-o', "remount,$larger", $volume);
	$c->wait_replayed($standby, $p);
	pass("$what: it continues when there is room");
	$p = $c->await_eligible;
}

# ---- a fault of all members ----

my $epoch = $c->sql($p, 'SELECT epoch FROM quantadb_status()');
$c->break_volume($_, 'eio /pg_tblspc/') for $c->all;
$c->becomes(sub { why_not($_) }, qr/^storage is failing: could not read files in "pg_tblspc/, "n$_ reports its tablespace") for $c->all;
let_pass(5);
is($c->sql($p, 'SELECT epoch FROM quantadb_status()'), $epoch, 'the primary stays if no other node can do better');
is(($c->http($p, '/primary'))[0], 200, 'and serves the other tablespaces');
my $broken = $p;
$c->break_volume($_) for $c->all_but($broken);
$p = $c->steps_down($broken, qr/^storage is failing: could not read/, 'it steps down when one can');
$c->break_volume($broken);
$p = $c->await_eligible;

# ---- writes that hang ----

$broken = $p;
$c->break_volume($broken, 'frozen /pg_tblspc/');
$c->sql_try($broken, q{INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 100)}, timeout => 2);
$p = $c->steps_down($broken, qr/^storage is failing: writes in/, 'a primary whose tablespace is frozen steps down');
$c->break_volume($broken);
$p = $c->await_eligible;

# ---- packet loss ----

my $relay = "$c->{dir}/relay";
QuantaCluster::run_ok('gcc', '-O1', '-o', $relay, __FILE__ =~ s{[^/]*$}{../../chaos/relay.c}r);
$c->sql($p, 'CREATE TABLE w (x bigint PRIMARY KEY)');
$c->sql($p, q{SELECT quantadb_set('failover_timeout', '1min')});
@load = QuantaClient::start($c, 2, 'w', 0.02);
my $heal = $net->relay($relay, seed => 1, loss => 25, sites => [ [$p], [ $c->all_but($p) ] ]);
$p = $c->steps_down($p, qr/^the network loses packets/, 'a primary that loses a quarter of its packets steps down');
$heal->();
QuantaClient::stop(splice @load);
$p = $c->await_eligible;
is(scalar($c->missing_numbers($p, 'w')), 0, 'no acknowledged row is lost');
is($c->sql($p, q{SELECT count(*) - count(DISTINCT (time, event, node, reason)) FROM quantadb_journal}), 0, 'no event is recorded twice');
done_testing();
