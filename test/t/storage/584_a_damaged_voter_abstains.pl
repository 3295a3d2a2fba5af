# One voter is behind, the other has lost commits that it acknowledged, and the primary is down.  The cluster waits
# for the good copy, and says what is missing (I29, I30).
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\ncheckpoint_timeout = 1h\n");
$c->sql(1, $_) for 'CREATE TABLE t (v text)', q{SELECT quantadb_set('open_timeout', '3s')};
my ($primary, $victim, $behind);

sub begin_case
{
	$c->wait_complete;
	$primary = $c->await_primary;
	($victim, $behind) = $c->all_but($primary);
	$c->sql($primary, $_) for 'SELECT pg_switch_wal()', q{INSERT INTO t VALUES ('begin')};
	$c->wait_replayed($_, $primary) for $victim, $behind;
	return;
}

# Returns the victim's segment with that row.
sub commit
{
	my ($text) = @_;
	$c->sql($primary, "INSERT INTO t VALUES ('$text')");
	return $c->wal_folder($victim) . '/' . $c->sql($primary, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
}

sub floor_of { my ($i) = @_; return $c->node($i)->{data} . '/quantadb/floor' }

sub overwrite
{
	my ($path, $offset, $bytes) = @_;
	open my $file, '+<', $path or die "$path: $!";
	seek $file, $offset, 0 or die "$path: $!";
	print {$file} $bytes;
	close $file or die "$path: $!";
	return;
}

sub waits_and_keeps
{
	my ($text, $what, $epoch, $reason) = @_;
	$reason //= 'without the WAL up to';
	$c->sql_becomes($behind,
		"SELECT count(*) > 0 FROM quantadb_journal WHERE epoch > $epoch AND reason LIKE '%$reason%'",
		't', "$what: the journal says what is missing");
	is($c->sql($_, 'SELECT pg_is_in_recovery()'), 't', "$what: n$_ is not promoted") for $victim, $behind;
	$c->start($primary);
	$c->await_primary;
	$c->sql_becomes($_, "SELECT count(*) FROM t WHERE v = '$text'", 1, "$what: n$_ has the commit") for $c->all;
	return;
}

sub floor_is_restored
{
	my ($i) = @_;
	$c->wait_for(sub { $c->log_of($i) =~ /.*damage ([^\n]*quantadb\/floor)/s && $1 =~ /repaired/ }, 60, "n$i restores its floor");
	return;
}

# Otherwise the last nodes could begin an election, and be killed within a promotion.
sub crash_together
{
	$c->freeze($_) for $c->all;
	$c->kill_all($_) for $c->all;
	return;
}

sub epoch { return $c->sql($primary, 'SELECT max(epoch) FROM quantadb_journal') }

begin_case();
$c->kill_all($behind);
my $segment = commit('the last commit');
my $epoch = epoch();
$c->kill_all($_) for $victim, $primary;
overwrite($segment, index(QuantaCluster::slurp($segment), 'the last commit'), 'u');
$c->start($_) for $victim, $behind;
waits_and_keeps('the last commit', 'one bit', $epoch);

begin_case();
$c->kill_all($behind);
$segment = commit('without a floor');
$epoch = epoch();
$c->kill_all($_) for $victim, $primary;
overwrite($segment, index(QuantaCluster::slurp($segment), 'without a floor'), 'v');
truncate floor_of($victim), 0 or die "truncate: $!";
$c->start($_) for $victim, $behind;
waits_and_keeps('without a floor', 'one bit and an empty floor', $epoch, 'has lost its floor');
floor_is_restored($victim);

# That voter counts again.  So does one that has not had a floor yet, as after an upgrade from 0.4.0.
my ($restored, @others) = ($victim, $c->all_but($victim));
$c->wait_complete;
crash_together();
unlink $c->node($others[0])->{data} . "/quantadb/$_" or die "$_: $!"
  for qw(floor identity.copy pgsql_tmp_raft/raft.mark);
$c->start($_) for $restored, $others[0];
ok($c->await_primary, 'a restored floor and a new one suffice for an election');
$c->start($others[1]);

begin_case();
$c->kill_all($behind);
$c->sql($primary, 'SELECT pg_switch_wal()');
$segment = commit('in the hole');
$c->sql($primary, 'SELECT pg_switch_wal()');
commit('behind the hole');
$epoch = epoch();
$c->kill_all($_) for $victim, $primary;
unlink $_ or die "$_: $!" for $segment, floor_of($victim);
$c->start($_) for $victim, $behind;
waits_and_keeps('in the hole', 'a segment and the floor are missing', $epoch);
floor_is_restored($victim);

# The voter that is behind runs, and hears of the commit.  The victim's WAL and floor go back to before it.
begin_case();
$segment = commit('before the snapshot');
$c->wait_replayed($_, $primary) for $victim, $behind;
my %snapshot = (floor_of($victim) => QuantaCluster::slurp(floor_of($victim)));
$snapshot{$segment} = QuantaCluster::slurp($segment);
my $receiver = $c->sql($behind, 'SELECT pid FROM pg_stat_wal_receiver');
kill 'STOP', $receiver;
commit('after the snapshot');
commit('later');
my $end = $c->sql($primary, 'SELECT pg_current_wal_flush_lsn()');
$c->sql_becomes($behind, "SELECT wal_end >= '$end' FROM quantadb_nodes WHERE name = 'n$primary'",
	't', 'the third voter has a newer heartbeat');
$epoch = epoch();
$c->kill_all($_) for $victim, $primary;
kill $_, $receiver for 'TERM', 'CONT';
overwrite($_, 0, $snapshot{$_}) for keys %snapshot;
$c->start($victim);
waits_and_keeps('after the snapshot', 'a reverted disk', $epoch);

begin_case();
crash_together();
overwrite(floor_of($_), 0, 'garbled') for $c->all;
$c->start($_) for $c->all;
ok($c->await_primary, 'if all voters report, no floor is needed');
$c->sql_becomes($primary, "SELECT count(*) > 0 FROM quantadb_journal WHERE event = 'clone_done' AND node = 'n$primary'",
	't', 'a crashed primary without its floor is cloned');
done_testing();
