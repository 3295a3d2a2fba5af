# A voter reports all of its WAL in an election, even if it can no longer read the records around the start
# of its timeline.  If it reported less, a voter that lacks acknowledged commits would win.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

# n1 fails right after a segment switch, and n2 takes over.
sub start_timeline
{
	my (%options) = @_;
	my $c = QuantaCluster->new_cluster(%options, n => 3, conf => "autovacuum = off\n",
		conf_of => sub { { 1 => "wal_keep_size = 1GB\n", 2 => "quantadb.priority = 200\n", 3 => "wal_keep_size = 0\n" }->{ $_[0] } });
	$c->stop_background_wal(1);
	$c->sql(1, 'CREATE TABLE t (x int); CHECKPOINT');
	my $segment = $c->sql(1, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');
	$c->wait_replayed($_, 1) for 2, 3;
	$c->kill_all(1);
	is($c->await_primary, 2, 'n2 takes over');
	like($c->log_of(2), qr{Promoting to PRIMARY role: .* from \w+/\w+000000 of}, 'at the start of a segment');
	$c->start(1);
	$c->wait_complete;
	return ($c, $segment);
}

sub commit_without_n1
{
	my ($c) = @_;
	$c->wait_replayed(1, 2);
	$c->stop(1);
	return $c->sql(2, 'INSERT INTO t VALUES (1)');
}

sub replace_n2_by_n1
{
	my ($c) = @_;
	$c->kill_all(2);
	return $c->start(1);
}

sub commit_survives
{
	my ($c, $what) = @_;
	is($c->sql($c->await_primary, 'TABLE t'), 1, "the commit survives if $what");
	return $c->teardown;
}

{
	my ($c, $segment) = start_timeline();
	$c->wait_for(sub { $c->sql($_, 'CHECKPOINT') for 2, 1, 3; !-e $c->wal_folder(3) . "/$segment" }, 60, 'n3 removes the old segment');
	commit_without_n1($c);
	replace_n2_by_n1($c);
	commit_survives($c, 'the segment before the timeline has been removed');
}

{
	my ($c) = start_timeline();
	$c->sql(2, 'CHECKPOINT');
	$c->wait_replayed($_, 2) for 1, 3;
	$c->sql($_, 'CHECKPOINT') for 1, 3;
	my $path = $c->wal_folder(3) . '/' . $c->sql(2, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
	my $crc_of_first_record = 40 + 20;
	open(my $file, '+<', $path) or die "$path: $!";
	sysseek($file, $crc_of_first_record, 0) and syswrite($file, 'oops') or die "$path: $!";
	close $file;
	commit_without_n1($c);
	replace_n2_by_n1($c);
	commit_survives($c, 'the first record of the timeline is damaged after its replay');
}

{
	my ($c) = start_timeline(env => sub { ('LD_PRELOAD=' . $_[0]->preload_library('bad_read'), "QDB_READ_ARMED=$_[0]{dir}/$_[1]{name}.armed") });
	commit_without_n1($c);
	QuantaCluster::append_file("$c->{dir}/n3.armed", '');
	replace_n2_by_n1($c);
	$c->wait_for(sub { $c->log_of(3) =~ m{could not read WAL: Input/output error} || $c->primary }, 60, 'n3 scans its WAL');
	unlink "$c->{dir}/n3.armed" or die "unlink: $!";
	commit_survives($c, 'reads fail for a while');
}

done_testing();
