# pgBackRest checks and backs up a member.  WAL that waits for the archive survives a failover, so
# the backup can be recovered to a point after it.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

QuantaBackup::skip_unless_supported();
my $c = QuantaCluster->new(n => 4);
my $dir = $c->{dir};
my $pgbackrest = "pgbackrest --config=$dir/pgbackrest.conf --stanza=s";
$c->{conf} = "wal_keep_size = 16MB\narchive_mode = on\narchive_command = 'test ! -e $dir/away && $pgbackrest --pg1-path=\"\$PWD\" archive-push %p'\n";
QuantaCluster::append_file("$dir/pgbackrest.conf", "[global]\nrepo1-path=$dir/repo\nlock-path=$dir\nspool-path=$dir\nlog-level-file=off\n"
	  . "repo1-retention-full=2\nstart-fast=y\ncompress-type=lz4\narchive-timeout=120\n[s]\npg1-socket-path=$dir\n");
chmod 0644, "$dir/pgbackrest.conf";

sub pgbackrest
{
	my ($i, @args) = @_;
	my $node = $c->node($i);
	return QuantaCluster::run_ok(@{ $node->{enter} }, split(/ /, $pgbackrest), "--pg1-path=$node->{data}",
		($args[-1] eq 'restore' ? () : "--pg1-port=$node->{sql}"), @args);
}

sub write_segments
{
	my ($p, @values) = @_;
	$c->sql($p, "INSERT INTO t VALUES ($_); SELECT pg_switch_wal()") for @values;
	return;
}

sub checkpoint_all
{
	my ($p) = @_;
	$c->sql($p, 'CHECKPOINT');
	$c->wait_replayed($_, $p) for $c->all_but($p);
	$c->sql($_, 'CHECKPOINT') for $c->all_but($p);
	return;
}

$c->create_first(1);
pgbackrest(1, 'stanza-create');
$c->{n} = 3;
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$c->sql(1, 'CREATE TABLE t (x int)');
for my $command (qw(check backup))
{
	ok(eval { pgbackrest(1, $command); 1 }, "pgbackrest $command works on a member") or diag($@);
}

# No standby takes a restartpoint until the archive has fallen behind.
write_segments(1, 0);
my $early = $c->sql(1, q{SELECT pg_current_wal_lsn() - (pg_walfile_name_offset(pg_current_wal_lsn() + 1)).file_offset + 1});
$c->sql_becomes(1, q{SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name ~ 'ready$'}, '0', 'the archive is current');
QuantaCluster::append_file("$dir/away", '');
write_segments(1, 1 .. 5);
checkpoint_all(1);
my $redo = $c->sql(1, 'SELECT redo_lsn FROM pg_control_checkpoint()');

# The slot can only advance because of these restartpoints, and then only the archive holds it back.
my $slot = "FROM pg_replication_slots WHERE slot_name = 'quantadb_members'";
$c->sql_becomes($_, "SELECT restart_lsn >= '$early' $slot", 't', "the slot of n$_ has advanced") for 2, 3;
is($c->sql(2, "SELECT restart_lsn < '$redo' $slot"), 't', 'a replica keeps WAL for the archive');
checkpoint_all(1);
unlink "$dir/away";
$c->kill_all(1);
my $p = $c->await_primary;
write_segments($p, 6);
$c->sql($p, "SELECT pg_create_restore_point('target')");
write_segments($p, 7);
ok(eval { pgbackrest($p, 'check'); 1 }, 'the next primary archives') or diag($@);

pgbackrest(4, qw(--type=name --target=target --target-action=promote --target-timeline=latest restore));
$c->{conf} = '';
$c->write_settings(4);
$c->start(4);
$c->sql_becomes(4, 'SELECT pg_is_in_recovery(), array_agg(x ORDER BY x) FROM t', 'f|{0,1,2,3,4,5,6}', 'the backup is recovered to a point after the failover');
done_testing();
