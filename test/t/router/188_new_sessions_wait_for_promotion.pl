# A client that connects to a node during its promotion is admitted once the node accepts writes, without
# reconnecting.  If the node does not start accepting writes, only the first clients wait before being refused.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time);

# The promotion stops halfway.  Meanwhile the sessions' clock is stopped, so their wait does not time out.
sub stop_points
{
	my ($c) = @_;
	my ($preload, @rest) = $c->killer_env('unlink', 'standby.signal', stop => 1);
	return ("$preload " . $c->preload_library('stopped_clock'), @rest, "QDB_CLOCK_STOPPED=$c->{dir}/clock");
}

my $c = QuantaCluster->new_cluster(n => 3, env => \&stop_points, conf_of => sub { $_[0] == 3 ? "quantadb.priority = 0\n" : '' });
$c->sql($c->primary, "SELECT quantadb_set('open_timeout', '1h')");
$c->sql($c->primary, 'CREATE TABLE t (x int); CREATE ROLE app LOGIN; GRANT ALL ON t TO app');

sub has_session
{
	my ($i) = @_;
	return grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ / 127\.0\.0\.1\(/ } QuantaCluster::children_of($c->postmaster($i));
}

# A client connects during the promotion of the next primary, and writes.
sub write_in_promotion
{
	my ($name, $conninfo_of) = @_;
	my $old = $c->await_primary;
	my $new = 3 - $old;
	$c->arm_killer;
	$c->kill_all($old);
	$c->wait_for(sub { !-e "$c->{dir}/armed" && !has_session($new) }, 60, "n$new is in its promotion");
	QuantaCluster::append_file("$c->{dir}/clock", '');
	my $said = '';
	my $client = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-d', $conninfo_of->($new), '-c', 'INSERT INTO t VALUES (1)' ],
		'<', \undef, '>&', \$said);
	my $since;
	$c->wait_for(sub { $client->pump_nb; $since ||= time if has_session($new); $said ne '' || $since && time > $since + 0.5 },
		60, 'the client has had time to be refused');
	is($said, '', "$name: it waits");
	$c->signal_children('CONT', $new, 'startup');
	$client->finish;
	unlink "$c->{dir}/clock";
	is($said, "INSERT 0 1\n", "$name: it writes");
	$c->start($old);
	return $c->wait_complete;
}

write_in_promotion('a session that begins during a promotion', sub { $c->conninfo($_[0]) });
write_in_promotion('libpq, in one pass over all nodes', sub { $c->conninfo_rw . ' user=app' });

# n3 can vote but cannot acknowledge WAL: its postmaster, which starts the next receiver, is stopped.
my $old = $c->await_primary;
my $new = 3 - $old;
$c->wait_replayed($_, $old) for $new, 3;
QuantaCluster::halt($c->postmaster(3));

$c->kill_all($old);
$c->wait_for(sub { $c->state($new) eq 'fenced' }, 60, "n$new is promoted");
like((QuantaCluster::psql($c->conninfo($new) . ' user=app', 'SELECT 1'))[2], qr/not yet accepting queries/, 'if it does not open, users are refused');
my $began = time;
$c->sql($new, 'SELECT 1');
timing_ok(time - $began, '<', 0.25, 'and no session waits a second time');
kill 'CONT', $c->postmaster(3);
done_testing();
