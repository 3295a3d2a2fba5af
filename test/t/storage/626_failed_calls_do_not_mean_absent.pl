# A start that cannot examine a staged clone refuses to run, and completes the clone when the fault is gone.
use strict;
use warnings;
use QuantaResync;
use Test::More;

my $c = QuantaResync->with_tables('t');
$c->stop(3);
QuantaCluster::append_file($c->file(3, 'node.conf'), "quantadb.debug_apply_stop = 0\n");
$c->start(3);
$c->wait_complete;
unlink $c->file(2, 't') or die "unlink: $!";
$c->reclone(3);
$c->wait_for(sub { !$c->postmaster(3) }, 60, 'n3 dies before the first step');
like($c->log_of(3), qr/is damaged on node "n2": block 0 is missing/, 'a source that has lost a file is not used');
$c->write_settings(3);

for (['stat', 'quantadb/stage/journal'], ['readdir', 'pg_wal'], ['readdir', 'pg_tblspc'], ['stat', 'quantadb/stage/new/pg_control'])
{
	my ($call, $name) = @$_;
	$c->fail_call(3, $call, $name);
	$c->forget_log(3);
	ok(!$c->starts(3) && -e $c->file(3, 'quantadb/stage/journal'), "the plan remains if $call fails for $name");
	like($c->log_of(3), qr{"\Q$name\E": Input/output error}, 'the log names the file');
}
$c->fail_call(3);

QuantaCluster::append_file($c->file(3, 'node.conf'), 'quantadb.debug_apply_stop = ' . 3 * 120 . "\n");
ok(!$c->starts(3) && -d $c->file(3, 'quantadb/stage/old/pg_xact'), 'n3 dies after it has moved the directories');
$c->overwrite(3, 'quantadb/stage/progress', 4, 'bad!');
$c->write_settings(3);
$c->start(3);
$c->returns_intact(3, 'with a damaged record of its progress');

$c->stop(3);
my $segment = 'pg_wal/' . $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
$c->fail_call(3, 'pread', $segment);
$c->pg_ctl(3, '-W', '-l', $c->node(3)->{log}, 'start');
ok($c->await_log(3, qr/could not read WAL file "$segment" at offset 8192/), 'the rewrite of the last segment continues after a bad page');
done_testing();
