# A recovery, and forced promotions that abandon a whole timeline, leave an archive from which all rows are restored.
use strict;
use warnings;
use QuantaArchive;
use Test::More;

sub with_cluster
{
	my ($name, $code) = @_;
	my $c = QuantaArchive->new;
	$c->add_row(1, 'a');
	$c->sql(1, q{INSERT INTO t VALUES ('b')});
	$c->wait_replayed(3, 1);
	$c->await_archiver(1);
	is(eval { $code->($c) } // $@, 'a b c', $name);
	$c->kill_all($_) for $c->all;
	return;
}

# The survivor hears how far the archive is, but does not get that WAL.
with_cluster(
	'after a recovery on a standby that was behind the archive',
	sub {
		my ($c) = @_;
		$c->signal_children('STOP', 3, 'walreceiver');
		$c->add_row(1, 'lost') for 1 .. 4;
		$c->await_archiver(1);
		$c->wait_for(sub { $c->archived_lsn(3) eq $c->archived_lsn(1) }, 60, 'n3 knows how far the archive is');
		$c->kill_all($_) for 1, 2;
		$c->signal_children($_, 3, 'walreceiver') for qw(TERM CONT);
		$c->wait_for(sub { $c->sql(3, 'SELECT count(*) FROM quantadb_nodes WHERE connected') eq '1' },
			60, 'n3 is alone');
		$c->sql(3, q{SELECT quantadb_recover('shop')});
		$c->wait_for(sub { $c->write_ok(3) }, 60, 'n3 accepts writes');
		$c->sql(3, q{DELETE FROM t WHERE s = 'lost'});
		$c->add_row(3, 'c');
		return $c->restored_rows(3);
	});

# Recovery stops its search for the newest timeline at a missing history file.
with_cluster(
	'if the history file of the abandoned timeline was never archived',
	sub {
		my ($c) = @_;
		$c->stop(3);
		$c->take_away;
		$c->promote(2);
		$c->wait_for(sub { $c->write_ok(2) }, 60, 'n2 accepts writes');
		$c->sql(2, q{INSERT INTO t VALUES ('lost')});
		$c->force(3, 2);
		$c->bring_back;
		$c->add_row(3, 'c');
		return $c->restored_rows(3);
	});

# Each promotion renames the last segment of the first timeline to .partial, with other contents.
with_cluster(
	'if the abandoned timeline began in the same segment',
	sub {
		my ($c) = @_;
		$c->stop(3);
		$c->sql(1, q{INSERT INTO t VALUES ('lost')});
		$c->promote(2);
		$c->wait_for(sub { $c->write_ok(2) }, 60, 'n2 accepts writes');
		$c->wait_for(sub { my @partial = glob "$c->{dir}/archive/*.partial" }, 60, 'the partial segment is archived');
		$c->force(3, 2);
		$c->add_row(3, 'c');
		return $c->restored_rows(3);
	});
done_testing();
