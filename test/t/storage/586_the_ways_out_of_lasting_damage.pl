# The operator's steps in docs/operate/damage.md, for acknowledged WAL that no running voter has, and for a stopped
# member with a damaged pg_control.
use strict;
use warnings;
use File::Copy qw(copy);
use QuantaFiles;
use QuantaWalDamage;
use Test::More;

# Only n1, which is down, and n2 had the row "lost".  It is damaged on n2.  Returns the cluster and the segment.
sub stalled_cluster
{
	my (%args) = @_;
	my $c = QuantaWalDamage->new_cluster(n => 3, conf => "checkpoint_timeout = 1h\n",
		conf_of => sub { "archive_mode = on\narchive_command = 'cp %p ../%f.tmp && mv ../%f.tmp ../%f'\n" });
	$c->sql(1, $_) for q{INSERT INTO t VALUES ('kept')}, q{SELECT quantadb_set('open_timeout', '3s')};
	$c->wait_replayed($_, 1) for 2, 3;
	$c->kill_all(3);
	my $segment = $c->write_segment(1, 'lost row');
	$c->sql(1, 'CREATE TABLE later ()');
	$c->wait_for(sub { -e "$c->{dir}/$segment" }, 60, 'the segment is archived');

	# The replay of a DROP advances the minimum recovery point, which then lies after the damage.
	if ($args{inconsistent})
	{
		$c->sql(1, 'DROP TABLE later');
		$c->wait_replayed(2, 1);
	}
	$c->kill_all($_) for 2, 1;
	$c->flip(2, $segment, 'lost row');
	$c->start(3);
	$c->pg_ctl(2, '-W', '-l', $c->node(2)->{log}, 'start') or die 'could not start n2';
	$c->wait_logged(2, qr/WAL is damaged between/);
	$c->sql_becomes(3, q{SELECT count(*) > 0 FROM quantadb_journal WHERE reason LIKE '%without the WAL up to%'},
		't', 'the journal names the missing WAL') unless $args{inconsistent};
	return ($c, $segment);
}

subtest 'the segment is restored from the archive' => sub {
	my ($c, $segment) = stalled_cluster();
	$c->stop(2);
	copy("$c->{dir}/$segment", $c->segment_path(2, $segment)) or die "$segment: $!";
	$c->start(2);
	$c->await_primary;
	$c->becomes(sub { $c->marks($_) }, 'kept lost row', "n$_ has all commits") for 2, 3;

	$c->start(1);
	$c->wait_complete;
	$c->stop(1);
	my $data = $c->node(1)->{data};
	flip_bit("$data/global/pg_control", 20);
	ok(!$c->starts(1), 'a damaged pg_control keeps a member from starting');
	rename($data, "$data.damaged") or die "$data: $!";
	$c->create_first(1, initdb => ['--wal-segsize=1']);
	$c->join_fresh(1, $c->await_primary);
	$c->wait_complete;
	is($c->marks(1), 'kept lost row', 'its replacement has the data, and votes');
	$c->teardown;
};

subtest 'a promotion is forced' => sub {
	my ($c) = stalled_cluster();
	$c->sql(3, q{SELECT quantadb_promote('n3', force => true)});
	is($c->await_primary, 3, 'the undamaged member is promoted');
	$c->sql(3, q{INSERT INTO t VALUES ('new')});
	$c->start(1);
	$c->becomes(sub { $c->marks($_) }, 'kept new', "n$_ has lost the commit, and follows") for $c->all;
	$c->teardown;
};

subtest 'the undamaged member recovers alone' => sub {
	my ($c) = stalled_cluster(inconsistent => 1);
	like(($c->sql_try(2, 'SELECT 1'))[2], qr/not yet accepting connections/, 'n2 accepts no session');
	$c->wait_for(sub { $c->sql(3, q{SELECT connected AND why_not IS NOT NULL FROM quantadb_nodes WHERE name = 'n2'}) eq 't' },
		60, 'n3 reaches n2');
	like(($c->sql_try(3, q{SELECT quantadb_recover('new')}))[2], qr/majority of voters is reachable/, 'n2 must be stopped first');
	$c->stop(2);

	# The call is refused until n3 has noticed that the majority is gone.
	$c->wait_for(sub { ($c->sql_try(3, q{SELECT quantadb_recover('new')}))[2] !~ /ERROR/ }, 60, 'n3 recovers');
	is($c->await_primary, 3, 'n3 is the primary of a new cluster');
	$c->sql(3, q{INSERT INTO t VALUES ('new')});
	is($c->marks(3), 'kept new', 'without the lost commit');
	$c->teardown;
};
done_testing();
