# n2 dies after it has left recovery, but before it has written its epoch record.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

# A written page or a changed parameter would advance the minimum recovery point of a standby.
my $settings = "autovacuum = off\nbgwriter_lru_maxpages = 0\nmax_wal_senders = 32\nwal_log_hints = on\n";

# A primary whose streamer is stopped must not step down, however slow the machine is.
$settings .= "quantadb.stall_timeout = 0\n";

sub new_cluster
{
	my $c = QuantaCluster->new_cluster(n => 3, conf => $settings,
		conf_of => sub { $_[0] == 2 ? "quantadb.priority = 200\n" : '' },
		env => sub { $_[1]{name} eq 'n2' ? $_[0]->killer_env('rename', '00000002.history', stop => 1) : () });
	$c->stop_background_wal(1);
	$c->sql(1, 'CREATE TABLE t (x int)');
	return $c;
}

sub switch_segments
{
	my ($c, $count) = @_;
	return $c->sql(1, q{SELECT pg_logical_emit_message(false, 'x', 'x'), pg_switch_wal();} x $count);
}

sub lose_n1_and_n2
{
	my ($c) = @_;
	$c->arm_killer;
	$c->kill_all(1);
	$c->wait_for(sub { -e $c->wal_folder(2) . '/00000002.history' && !-e "$c->{dir}/armed" }, 60, 'n2 is being promoted');
	$c->signal_children('STOP', 2, 'quantadb coordinator');
	$c->wait_for(sub { $c->signal_children('CONT', 2, 'startup'); $c->log_of(2) =~ /timeline ID: 2.*ready to accept connections/s },
		60, 'n2 leaves recovery');
	return $c->kill_all(2);
}

subtest 'it wins again, and its timeline stays in the history' => sub {
	my $c = new_cluster();
	switch_segments($c, 2);
	my $segment = $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn() - 1)');
	$c->sql(1, 'INSERT INTO t VALUES (0)');
	$c->wait_replayed($_, 1) for 2, 3;
	lose_n1_and_n2($c);
	$c->start(2);
	is($c->await_primary, 2, 'n2 is the primary');
	like($c->log_of(2), qr/Promoting to PRIMARY role: timeline 3, .* of timeline 2/, 'on a child of that timeline');
	$c->start(1);
	$c->wait_complete;
	$c->stop(1);
	$c->sql(2, 'INSERT INTO t VALUES (1)');
	$c->kill_all($_) for 2, 3;

	my $offset = length $c->log_of(3);
	$c->arm_killer;
	$c->start_with_killer(3, 'pread', $segment, stop => 1);
	$c->wait_for(sub { !-e "$c->{dir}/armed" }, 60, 'n3 stops replay on timeline 1');
	$c->start(1);
	$c->wait_for(sub { substr($c->log_of(3), $offset) =~ /reporting WAL position/ }, 60, 'n3 reports');
	$c->signal_children('CONT', 3, 'startup');
	is($c->sql($c->await_primary, 'SELECT max(x) FROM t'), 1, 'a voter that is still replaying reports the commits on the child');
	$c->teardown;
};

subtest 'the old primary returns with more segments' => sub {
	my $c = new_cluster();
	$c->wait_replayed($_, 1) for 2, 3;
	$c->signal_children('STOP', 1, 'quantadb streamer');
	switch_segments($c, 3);
	lose_n1_and_n2($c);
	$c->start(1);
	is($c->await_primary, 1, 'n1 is the primary');
	$c->sql(1, 'INSERT INTO t VALUES (1)');
	$c->start(2);
	$c->sql_becomes(2, 'TABLE t', 1, 'n2 follows');
	unlike($c->log_of(2), qr/Cloning/, 'without a clone');
	$c->teardown;
};

subtest 'it also loses its floor' => sub {
	my $c = new_cluster();
	$c->sql(1, 'INSERT INTO t VALUES (0)');
	$c->wait_replayed($_, 1) for 2, 3;
	lose_n1_and_n2($c);
	unlink $c->node(2)->{data} . '/quantadb/floor' or die "floor: $!";
	$c->start(2);
	$c->sql_becomes(3, q{SELECT count(*) > 0 FROM quantadb_journal WHERE reason LIKE 'n3 fetches missing WAL from n2%'}, 't',
		'n3 is told to fetch its WAL');
	$c->start(1);
	$c->sql($c->await_primary, 'INSERT INTO t VALUES (1)');
	$c->sql_becomes($_, 'SELECT count(*) FROM t', 2, "n$_ has both rows") for 1, 3;
	unlike($c->log_of(3), qr/received missing WAL|without its epoch record/, 'n3 has not replayed that timeline');
	$c->teardown;
};

done_testing();
