# A clone does not copy its source's damaged pages, short files, damaged WAL or wrong commit status.
use strict;
use warnings;
use QuantaResync;
use Test::More;

# A comparison in the background would find some of the damage first.
my $c = QuantaResync->with_tables({ conf => "autovacuum = off\nquantadb.scrub_rate = 0\n" }, qw(t torn lost));

$c->damage_page(2, 't', 3);
$c->overwrite(2, 't', 20 * 8192, "\x7f" x 8);
$c->overwrite(2, 't', 30 * 8192, "\0" x 8192);
$c->fail_call(2, 'tear', 'torn');
$c->reclone(3);
my $log = $c->returns_intact(3, 'damaged and zeroed pages');
is(join(' ', $log =~ /block (\d+) of relation \S+ is damaged on node "n2"/g), '3 20',
	'damage is reported even in an LSN, and a torn read is not');
ok(!$c->fail_call(2), 'a read was torn');

$c->sql(1, q{SELECT pg_logical_emit_message(true, '', repeat('marker', 3)); INSERT INTO torn VALUES (0)});
$c->wait_replayed(2, 1);
$c->damage_record(2, 'marker');
$c->reclone(3);
like($c->returns_intact(3, 'damaged WAL'), qr/WAL at \S+ is damaged on node "n2"/, 'the record is reported');

my $xid = $c->settled_commit(1);
$c->checkpoint(1);
$c->flip_commit(2, $xid);
$c->reclone(3);
like($c->returns_intact(3, 'a lost commit'), qr/transaction $xid is damaged on node "n2"\n/, 'the transaction is reported');
is($c->sql(3, "SELECT pg_xact_status('$xid')"), 'committed', 'and has committed on the clone');
$c->flip_commit(2, $xid);

# As quantadb verify marks a member.  The pause keeps the primary from handing over.
$c->sql(1, 'SELECT quantadb_pause()');
QuantaCluster::append_file($c->file($_, 'quantadb/differs'), "1 test\n") for 1, 2;
$c->reclone(3);
like($c->clone_fails(3), qr/damaged on node "n1": quantadb verify/, 'a marked primary is no source');
unlink(map { $c->file($_, 'quantadb/differs') } 1, 2) == 2 or die "unlink: $!";
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_journal WHERE event = 'clone_failed'}, 1, 'n3 keeps its data');
$c->sql_becomes($_, q{SELECT count(why_not) FROM quantadb_nodes}, 0, "n$_ knows of no mark") for 1, 2;
$c->sql(1, 'SELECT quantadb_resume()');
$c->wait_complete;

truncate($c->file(2, 'lost'), 10 * 8192) or die "truncate: $!";
$c->reclone(3);
like($c->returns_intact(3, 'a short file'), qr/is damaged on node "n2": block 10 is missing/, 'its end is reported');
done_testing();
