# A damaged record on the primary does not replace the good copy of a standby that reconnects, restarts,
# follows a new timeline or is rewound.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\ncheckpoint_timeout = 1h\nquantadb.scrub_rate = 0\n");

# Writes more frames than the primary keeps in memory.
sub commit_many
{
	my ($primary) = @_;
	$c->sql($primary, q{DO $$ BEGIN FOR i IN 1 .. 300 LOOP INSERT INTO t VALUES (i); COMMIT; END LOOP; END $$});
	return;
}

sub current_segment
{
	my ($i, $primary) = @_;
	return $c->wal_folder($i) . '/' . $c->sql($primary, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
}

sub damage
{
	my ($primary, $path) = @_;
	$path //= current_segment($primary, $primary);
	my $offset = index QuantaCluster::slurp($path), 'good record';
	die "$path lacks the record" if $offset < 0;
	open my $segment, '+<', $path or die "$path: $!";
	seek $segment, $offset, 0 or die "$path: $!";
	print {$segment} 'f';
	close $segment or die "$path: $!";
	return;
}

sub keeps_record
{
	my ($i, $primary, $when) = @_;
	$c->sql($primary, q{INSERT INTO t VALUES ('later')});
	$c->wait_replayed($i, $primary);
	my ($record) = QuantaCluster::slurp(current_segment($i, $primary)) =~ /([fg]ood record)/;
	return is($record, 'good record', "n$i keeps its record $when");
}

# The record follows a segment switch, so that no page header splits its text.
$c->sql(1, $_) for 'CREATE TABLE t (v text)', 'SELECT pg_switch_wal()', q{INSERT INTO t VALUES ('good record')};
commit_many(1);
$c->wait_replayed($_, 1) for 2, 3;
damage(1);

my $receiver = $c->sql(2, 'SELECT pid FROM pg_stat_wal_receiver');
kill 'TERM', $receiver;
$c->sql_becomes(2, "SELECT pid <> $receiver FROM pg_stat_wal_receiver", 't', 'n2 reconnects');
keeps_record(2, 1, 'after a reconnection');
$c->kill_all(3);
$c->start(3);
keeps_record(3, 1, 'after a crash');

my $rows = $c->sql(1, 'SELECT count(*) FROM t');
$c->kill_all($_) for 3, 2, 1;
$c->start($_) for 2, 3;
my $primary = $c->await_primary;
is($c->sql($primary, 'SELECT count(*) FROM t'), $rows, 'every commit survives a crash of all nodes');
$c->start(1);
$c->wait_complete;

# A standby that is behind at the switch point has no segment of the new timeline when it connects.
my $behind = 5 - $primary;
$c->kill_all($behind);
$c->sql($primary, q{INSERT INTO t VALUES ('missed')});
$c->wait_replayed(1, $primary);
$c->kill_all($primary);
$c->start($primary);
$primary = $c->await_primary;
commit_many($primary);
damage($primary);
$c->start($behind);
keeps_record($behind, $primary, 'in the first segment of a new timeline');

# A rewind reads back to its source's restartpoint, which has to follow the earlier damage.
my $former = $primary;
$c->wait_complete;
$c->sql($former, $_) for 'SELECT pg_switch_wal()', 'CHECKPOINT', q{INSERT INTO t VALUES ('good record')};
$c->wait_replayed($_, $former) for $c->all_but($former);
$c->sql($_, 'CHECKPOINT') for $c->all_but($former);
$c->signal_receivers('STOP', $former);
$c->sql($former, q{SET synchronous_commit = local; INSERT INTO t VALUES ('discarded')});
$c->kill_all($_) for $c->all;
$c->start($_) for $c->all_but($former);
$primary = $c->await_primary;
commit_many($primary);
damage($primary);
$c->start($former);
keeps_record($former, $primary, 'through a rewind');
$c->sql_becomes($primary, "SELECT count(*) > 0 FROM quantadb_journal WHERE node = 'n$former' AND event = 'rewind_done'",
	't', 'which the journal confirms');

# A primary with a hole in its WAL cannot become consistent.  It needs its coordinator to ask for a clone.
$c->sql($primary, $_) for 'SELECT pg_switch_wal()', 'CHECKPOINT';
my $checkpointer = $c->stop_idle_process($primary, 'checkpointer');
$c->sql($primary, q{INSERT INTO t VALUES ('good record')});
my $segment = current_segment($primary, $primary);
$c->sql($primary, $_) for 'SELECT pg_switch_wal()', q{INSERT INTO t VALUES ('last')};
$c->wait_replayed($_, $primary) for $c->all_but($primary);
damage($primary, $segment);

# No member has a copy for a repair.
damage($_, $c->wal_folder($_) . $segment =~ s{.*/}{/}r) for $c->all_but($primary);
$former = $primary;
my $logged = length $c->log_of($former);
kill 'KILL', $checkpointer;
$c->wait_for(sub { substr($c->log_of($former), $logged) =~ /incorrect resource manager data checksum/ }, 60, 'replay stops');
my $titles = sub { return map { QuantaCluster::slurp("/proc/$_/cmdline") } QuantaCluster::children_of($c->postmaster($former)) };
$c->wait_for(sub { grep { /quantadb coordinator/ } $titles->() }, 30, 'the coordinator starts');
unlike(substr($c->log_of($former), $logged), qr/consistent recovery state reached/,
	'after a crash restart, a node that cannot become consistent has a coordinator');
done_testing();
