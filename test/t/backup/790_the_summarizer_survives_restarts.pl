# The WAL summarizer of early minor releases needs the last segment of every timeline in pg_wal.  It keeps up
# although a member has removed some of those, and although promotions rename them for the archive.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

plan skip_all => 'needs PostgreSQL 17' if QuantaCluster::server_version() < 17;
my $c = QuantaCluster->new_cluster(n => 1, conf => "autovacuum = off\nwal_keep_size = 1GB\n");
my $rows = 0;

sub restart
{
	$c->stop(1);
	$c->start(1);
	$c->await_primary;
	$c->sql(1, $_) for 'INSERT INTO t VALUES (' . ++$rows . ')', 'CHECKPOINT';
	return;
}

sub catches_up
{
	my ($name) = @_;
	$c->sql(1, $_) for 'UPDATE t SET n = n', 'CHECKPOINT';
	my $redo = $c->sql(1, 'SELECT redo_lsn FROM pg_control_checkpoint()');
	return $c->sql_becomes(1, "SELECT summarized_lsn >= '$redo' FROM pg_get_wal_summarizer_state()", 't', $name);
}

sub has_second_timeline { my @files = glob($c->wal_folder(1) . '/00000002' . '?' x 16); return scalar @files }

$c->sql(1, 'CREATE TABLE t (n int)');
restart() for 1 .. 4;
$c->becomes(sub { $c->sql(1, $_) for 'UPDATE t SET n = n', 'CHECKPOINT'; has_second_timeline() }, 0,
	'the segment of a short timeline is removed');
$c->sql(1, $_) for 'ALTER SYSTEM SET summarize_wal = on', 'SELECT pg_reload_conf()';
catches_up('a summarizer that is turned on afterward catches up');

$c->sql(1, "ALTER SYSTEM SET $_") for 'archive_mode = on', "archive_command = 'echo %f >>$c->{dir}/archived'";
for my $round (1 .. 3)
{
	restart();
	catches_up("and does so after restart $round with an archive");
}
my %archived = map { $_ => 1 } split ' ', QuantaCluster::slurp("$c->{dir}/archived");
is(join(' ', grep { /^00000002[0-9A-F]{16}$/ || $archived{"$_.partial"} } keys %archived), '',
	'which gets no segment that its timeline has not completed');
is($c->sql(1, 'SELECT count(*) FROM t'), $rows, 'all rows are there');
done_testing();
