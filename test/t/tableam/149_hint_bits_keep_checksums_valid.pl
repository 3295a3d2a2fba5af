# A reader sets hint bits on a page while that page is being written.  The checksum that reaches the disk is
# still valid (postgres.md 80).
use strict;
use warnings;
use DBD::Pg qw(:async);
use File::Basename qw(basename);
use QuantaTable;
use Test::More;

my $server = QuantaTable->server(conf => "bgwriter_lru_maxpages = 0\n");
my $c = $server->{c};
my $file = basename($c->sql(1, q{CREATE TABLE t (x int) USING quantadb; SELECT pg_relation_filepath('t')}));
$c->stop(1);
$c->start_with_killer(1, 'pwrite', $file, stop => 1);
is($c->sql(1, 'INSERT INTO t VALUES (1); SHOW data_checksums'), 'on', 'pages have checksums');

$c->arm_killer;
my $session = $server->connect_to(1);
$session->do('CHECKPOINT', { pg_async => PG_ASYNC });
$c->wait_for(sub { !-e "$c->{dir}/armed" }, 60, 'the checkpointer is about to write the page');
is($c->sql(1, 'SELECT x FROM t'), 1, 'a reader does not wait for that');
$c->wait_for(sub { $c->signal_children('CONT', 1, 'checkpointer'); $session->pg_ready }, 60, 'the checkpoint ends');
$session->pg_result;
$session->disconnect;

is($c->sql(1, q{SELECT checksum = page_checksum(page, 0) FROM pg_read_binary_file(pg_relation_filepath('t')) page, page_header(page)}),
	't', 'the page on the disk has its checksum');
done_testing();
