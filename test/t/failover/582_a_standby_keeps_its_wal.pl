# A damaged record on the primary does not replace the good copy of a standby that reconnects, restarts or
# follows a new timeline.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\ncheckpoint_timeout = 1h\n");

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
	my ($primary) = @_;
	my $path = current_segment($primary, $primary);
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
done_testing();
