# Behavior that PostgreSQL's own tools, poolers and exporters rely on: distinguishable replicas,
# hot_standby_feedback, orderly termination of sessions at a switchover, a checkpoint after the switchover,
# group access to files, and a clean shutdown of the last primary.
use strict;
use warnings;
use File::Find;
use IPC::Run;
use QuantaCluster;
use QuantaTiming qw(timing);
use Test::More;

my $bindir = $ENV{PG_BINDIR} || '/usr/lib/postgresql/15/bin';
my $c = QuantaCluster->new(n => 3, conf => "hot_standby_feedback = on\nmax_standby_streaming_delay = 1s\nlog_checkpoints = on\n");

# A session that receives its queries one at a time; ->{out} and ->{err} collect its output.
sub session
{
	my ($i) = @_;
	my $s = { in => '', out => '', err => '' };
	$s->{run} = IPC::Run::start([ "$bindir/psql", '-XAtq', '-v', 'VERBOSITY=verbose', '-d', $c->conninfo($i) ],
		'<', \$s->{in}, '>', \$s->{out}, '2>', \$s->{err}, IPC::Run::timeout(120));
	return $s;
}

sub ask
{
	my ($s, $query, $answer) = @_;
	$s->{in} .= "$query\n";
	$s->{run}->pump until $s->{out} =~ $answer || $s->{err} ne '';
	return $s->{out} =~ $answer;
}

# ---- initdb --allow-group-access ----

$c->create_first(1, initdb => ['-g']);
$c->init(1);
my @closed;
find(sub { push @closed, $File::Find::name if ((lstat)[2] & oct('040')) == 0 }, $c->node(1)->{data} . '/quantadb');
is("@closed", '', 'a backup program of the group can read all files');

$c->join_copy($_) for 2, 3;
$c->wait_complete;

# ---- pg_stat_replication ----

my $p = $c->primary;
my @others = $c->all_but($p);
$c->sql_becomes($p, "SELECT string_agg(application_name || ' ' || host(client_addr) || ' ' || state || ' ' || sync_state, ', ' ORDER BY 1) FROM pg_stat_replication",
	join(', ', map { "n$_ 127.0.0.1 streaming quorum" } @others), 'each row names its member and where it is');
is($c->sql($p, 'SELECT count(DISTINCT pid) FROM pg_stat_replication'), '2', 'with a pid of its own');

# ---- hot_standby_feedback ----

$c->sql($p, 'CREATE TABLE t AS SELECT generate_series(1, 20000) x');
my $r = $others[0];
$c->wait_replayed($r, $p);
my $report = session($r);
ok(ask($report, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t;', qr/^20000$/m), 'a report begins on a replica');
my $xmin = $c->sql($r, 'SELECT min(backend_xmin::text::bigint) FROM pg_stat_activity');
$c->sql_becomes($p, "SELECT backend_xmin::text FROM pg_stat_replication WHERE application_name = 'n$r'", $xmin,
	'the primary shows which member holds rows back');
$c->sql($p, 'DELETE FROM t WHERE x % 2 = 0');
# Feedback does not prevent a conflict with the lock that VACUUM takes to truncate empty pages.
$c->sql($p, 'VACUUM (TRUNCATE false) t');
$c->sql($p, 'INSERT INTO t VALUES (0)');
$c->wait_replayed($r, $p);
$report->{out} = '';
ok(ask($report, 'SELECT count(*) FROM t;', qr/^20000$/m), 'and its rows outlive VACUUM') or diag($report->{err});
$report->{in} .= "COMMIT;\n\\q\n";
$report->{run}->finish;
$c->sql_becomes($p, 'SELECT count(backend_xmin) FROM pg_stat_replication WHERE backend_xmin::text::bigint <= ' . $xmin, '0', 'then they are let go');

# ---- a planned switchover ----

my ($idle, $busy) = (session($p), session($p));
ask($idle, 'SELECT 1;', qr/^1$/m);
ask($busy, "SELECT 'begun';", qr/begun/);
$busy->{in} .= "SELECT pg_sleep(100);\n";
$busy->{run}->pump_nb for 1 .. 3;
$c->sql_becomes($p, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'", '1', 'a query runs');
my $epoch = $c->sql($p, 'SELECT epoch FROM quantadb_status()');
my ($code, $new, $err) = $c->sql_try($p, "SELECT quantadb_promote('n$r')");
# The old primary waits only a second for that answer.
if (timing() || $err !~ /57P01/)
{
	is("$code $err", '0 ', 'who asks the primary for a switchover gets an answer');
	cmp_ok($new || 0, '>', $epoch, 'the new epoch');
}
$busy->{run}->finish;
$idle->{in} .= "SELECT 2;\n";
$idle->{run}->finish;
for ([ idle => $idle ], [ busy => $busy ])
{
	my ($name, $s) = @$_;
	like($s->{err}, qr/FATAL:  57P01/, "the $name session ends by an administrator's command");
	unlike($s->{err}, qr/57P02|crash|corrupted/, 'and hears of no crash');
}
$c->wait_complete;
is($c->primary, $r, "n$r is primary");
$c->sql_becomes($r, 'SELECT c.timeline_id = s.timeline FROM pg_control_checkpoint() c, quantadb_status() s', 't', 'a checkpoint on the new timeline');
$c->becomes(sub { QuantaCluster::slurp($c->node($r)->{log}) }, qr/checkpoint starting: (immediate|fast) force$/m, 'was not spread over minutes');

# ---- all nodes are shut down cleanly ----

$c->stop($_) for $c->all_but($r), $r;
like(QuantaCluster::run_ok("$bindir/pg_controldata", $c->node($r)->{data}), qr/cluster state: +shut down$/m, 'the last primary was shut down cleanly');
like(QuantaCluster::run_ok("$bindir/pg_checksums", '--check', '-D', $c->node($r)->{data}), qr/Bad checksums: +0/, 'so pg_checksums works');
$c->start($_) for $r, $c->all_but($r);
$c->wait_complete(120);
is($c->sql($c->primary, 'SELECT count(*) FROM t'), '10001', 'all come back with every row');
done_testing();
