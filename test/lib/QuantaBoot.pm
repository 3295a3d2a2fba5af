# For tests of members whose recovery fails.
package QuantaBoot;
use strict;
use warnings;
use Exporter 'import';
use QuantaCluster;
use Test::More;

our @EXPORT = qw(checkpoint_all flip_control_record is_cloned settle);

# A checkpoint on n1, and a restartpoint on the given standbys or on all.
sub checkpoint_all
{
	my ($c, @standbys) = @_;
	$c->sql(1, 'CHECKPOINT');
	for my $i (@standbys ? @standbys : $c->all_but(1))
	{
		$c->wait_replayed($i, 1);
		$c->sql($i, 'CHECKPOINT');
	}
	return;
}

# Flips a bit of the record that pg_controldata shows as "Latest $name location".  A second call undoes that.
sub flip_control_record
{
	my ($c, $i, $name) = @_;
	my $control = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_controldata", $c->node($i)->{data});
	my ($lsn) = $control =~ m{Latest $name location: +0/(\w+)} or die $control;
	my $path = (glob sprintf('%s/????????%016X', $c->wal_folder($i), hex($lsn) >> 24))[-1];
	my $offset = hex($lsn) % (1 << 24) + 4;
	my $byte = substr(QuantaCluster::slurp($path), $offset, 1);
	open(my $f, '+<:raw', $path) or die "$path: $!";
	seek($f, $offset, 0);
	print $f $byte ^ "\x01";
	close $f or die "$path: $!";
	return;
}

# Waits until node $i streams and has replayed everything.  Returns the primary.
sub settle
{
	my ($c, $i) = @_;
	my $p = $c->await_primary;
	$c->wait_for(sub { $c->state($i) eq 'replica' && $c->sql($p, 'SELECT can_lose FROM quantadb_status()') == 1 },
		60, "n$i streams");
	$c->wait_replayed($i, $p);
	return $p;
}

sub is_cloned
{
	my ($c, $i, $reason, $what) = @_;
	$c->sql_becomes($c->await_primary,
		"SELECT event, reason FROM quantadb_journal WHERE node = 'n$i' AND event IN ('clone_due', 'clone_done') ORDER BY number",
		qr/^clone_due.*$reason.*\nclone_done.*\z/m, "n$i is cloned after $what");
	my $p = settle($c, $i);
	return is($c->fingerprint($i), $c->fingerprint($p), 'it has the same tables as the primary');
}

1;
