# A single server does not take a damaged commit for the end of its WAL.  It waits until the segment is restored, or
# the administrator accepts the loss.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c;

sub replace_text
{
	my ($path, $old, $new) = @_;
	my $offset = index QuantaCluster::slurp($path), $old;
	open my $file, '+<', $path or die "$path: $!";
	seek $file, $offset, 0 or die "$path lacks the record";
	print {$file} $new;
	close $file or die "$path: $!";
	return;
}

# Leaves a new server stopped, and returns the damaged segment.  A server that has been promoted would soon request a
# checkpoint, after which recovery does not read the damaged record.
sub crash_with_damage
{
	my (@later) = @_;
	$c->teardown if $c;
	$c = QuantaCluster->new_cluster(n => 1, conf => "autovacuum = off\ncheckpoint_timeout = 1h\n");
	$c->sql(1, $_) for 'CREATE TABLE t (v text)', 'SELECT pg_switch_wal()', 'CHECKPOINT';
	$c->sql(1, "INSERT INTO t VALUES ('$_')") for 'earlier', 'good record';
	my $segment = $c->wal_folder(1) . '/' . $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
	$c->sql(1, $_) for @later;
	$c->kill_all(1);
	replace_text($segment, 'good record', 'food record');
	my $logged = length $c->log_of(1);
	$c->pg_ctl(1, '-W', '-l', $c->node(1)->{log}, 'start') or die 'could not start the server';
	$c->wait_for(sub { substr($c->log_of(1), $logged) =~ /WAL is damaged between/ }, 60, 'the log names the damage');
	unlike(substr($c->log_of(1), $logged), qr/consistent recovery state reached/, 'the server answers no query');
	$c->kill_all(1);
	return $segment;
}

sub rows_after_start
{
	$c->start(1);
	$c->await_primary;
	return $c->sql(1, q{SELECT string_agg(v, ', ' ORDER BY v) FROM t});
}

replace_text(crash_with_damage(), 'food record', 'good record');
is(rows_after_start(), 'earlier, good record', 'a restored segment brings the commit back');

crash_with_damage('SELECT pg_switch_wal()', q{INSERT INTO t VALUES ('later')});
my $signal = $c->node(1)->{data} . '/accept_wal_loss.signal';
QuantaCluster::append_file($signal, '');
is(rows_after_start(), 'earlier', 'with the signal file, the WAL ends at the damage');
ok(!-e $signal, 'the file counts once');
ok((grep { QuantaCluster::slurp($_) =~ /later/ } glob $c->wal_folder(1) . '/*.lost'), 'the later segment is kept');
done_testing();
