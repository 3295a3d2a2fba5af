# An operation is refused while another is in progress, unless they may overlap.  The refusal names the other one,
# and neither a lost member nor an unfinished procedure blocks for good.  test/unit/test_overlap.c has every pair.
use strict;
use warnings;
use QuantaCluster;
use QuantaRestart qw(settle);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my $operations = q{SELECT string_agg(concat_ws(' ', operation, node), ', ') FROM quantadb_operations};

sub refused
{
	my ($i, $call, $other) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return like(($c->sql_try($i, "SELECT $call"))[2], qr/ERROR: .*$other is in progress.*quantadb_operations/s, "$call is refused during a $other");
}

sub await_operations
{
	my ($expected) = @_;
	$c->wait_for(sub { !grep { $c->sql($_, $operations) ne $expected } $c->all }, 60, "all members show \"$expected\"");
	return;
}

# ---- a dissolution whose steps are not run ----
settle($c);
await_operations('');
$c->sql(1, 'SELECT quantadb_dissolve()');
await_operations('dissolution n1');
is($c->sql(2, q{SELECT started BETWEEN now() - interval '10 min' AND now() FROM quantadb_operations}), 't', 'the view shows when it began');
refused(1, 'quantadb_restart()', 'dissolution');
refused(3, q{quantadb_reclone('n3')}, 'dissolution');
is($c->sql(2, 'SELECT DISTINCT obstacle FROM quantadb_get_upgrade()'), 'a dissolution is in progress', 'and so is an upgrade');
is($c->sql(2, q{SELECT DISTINCT status FROM quantadb_alter_system('work_mem', '5MB')}), 'applied', 'the configuration can change');
like(($c->sql_try(2, q{SELECT quantadb_forget_operation('swap')}))[2], qr/22023.*Valid values/s, 'a swap cannot be forgotten');
$c->sql(2, q{SELECT quantadb_forget_operation('dissolution')});
await_operations('');
is($c->sql(1, q{SELECT node FROM quantadb_journal WHERE event = 'operation'}), 'n1', 'a dissolution can');

# ---- two reclones at once; a low rate keeps either from finishing ----
$c->limit_clones(1, 2, 3);
settle($c);
my %errors;
my @calls = map {
	IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-XAtq', '-c', "SELECT quantadb_reclone('n$_')", $c->conninfo($_) ], '>', \my $out, '2>', \$errors{$_})
} 2, 3;
$_->finish for @calls;
my @cloning = grep { $errors{$_} eq '' } 2, 3;
is(scalar @cloning, 1, 'one of two simultaneous reclones is admitted') or die join("\n", %errors);
my $owner = $cloning[0];
like($errors{ 5 - $owner }, qr/a reclone is in progress|commits need it/, 'the other is refused');
ok($c->write_ok(1), 'and commits continue');
await_operations("reclone n$owner");
refused(1, 'quantadb_dissolve()', 'reclone');

$c->kill_all($owner);
$c->sql_becomes(1, $operations, '', 'the record lapses when its member is lost');
$c->start($owner);
$c->limit_clones(0, 2, 3);
$c->wait_complete;
await_operations('');

# ---- a rolling restart, which a stopped backend holds up on whichever standby goes first ----
my (%sessions, @backends);
for my $i (2, 3)
{
	my $pid;
	open($sessions{$i}, '|-', "$ENV{PG_BINDIR}/psql", '-Xq', '-d', $c->conninfo($i) . ' application_name=held') or die "could not run psql: $!";
	$c->wait_for(sub { $pid = $c->sql($i, "SELECT pid FROM pg_stat_activity WHERE application_name = 'held' AND wait_event = 'ClientRead'") },
		60, "a session on n$i is idle");
	push @backends, $pid;
}
settle($c);
kill 'STOP', @backends;
$c->sql(1, 'SELECT quantadb_restart()');
$c->sql_becomes(1, $operations, qr/^restart n[23]$/, 'the view shows the member that restarts');

# That member may be the Raft leader until it stops, and the primary leads only until it has handed over.
$c->wait_for(sub { $c->sql(1, 'SELECT count(*) FROM quantadb_nodes WHERE connected') == 2 }, 60, 'it has disconnected');
my $led = q{SELECT count(*) FROM quantadb_nodes, quantadb_status() s
	WHERE connected AND quantadb_nodes.name = s.raft_leader AND s.raft_leader <> 'n1'};
$c->wait_for(sub { $c->sql(1, $led) == 1 }, 60, 'the other standby leads');
refused(1, 'quantadb_dissolve()', 'rolling restart');
$c->sql(1, 'SELECT quantadb_cancel_restart()');
kill 'CONT', @backends;
close $_ for values %sessions;
settle($c);
$c->sql_becomes(1, $operations, '', 'a canceled restart ends when that member is back');

done_testing();
