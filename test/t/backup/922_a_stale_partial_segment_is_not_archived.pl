# A promotion that never completes leaves a .partial file behind, and the next primary archives another of that name.
# If the first node becomes the primary later, its file must not block the archive.
use strict;
use warnings;
use QuantaArchive;
use Test::More;

my $c = QuantaArchive->new;
$c->add_row(1, 'a');
$c->sql(1, $_) for q{INSERT INTO t VALUES ('b')}, q{SELECT quantadb_set('open_timeout', '1h')};
$c->await_archiver(1);
$c->wait_replayed($_, 1) for 2, 3;

# Only n1 has the first of these records.  The second makes it flush that one.
$c->signal_children('STOP', $_, 'walreceiver') for 3, 2;
my ($end) = map { $c->sql(1, q{SELECT pg_logical_emit_message(false, 'test', repeat('x', 20000))}) } 1, 2;
$c->wait_for(sub { $c->sql(1, "SELECT pg_current_wal_flush_lsn() >= '$end'") eq 't' }, 60, 'n1 has flushed the record');

# n3 can vote, but its postmaster starts no walreceiver, so the promotion of n2 reaches no quorum.
QuantaCluster::halt($c->postmaster(3));
$c->kill_all(1);
for my $i (2, 3)
{
	$c->signal_children($_, $i, 'walreceiver') for qw(TERM CONT);
}
$c->wait_for(sub { my @ready = glob $c->wal_folder(2) . '/archive_status/*.partial.ready' }, 60, 'n2 is promoted');
$c->kill_all(2);
kill 'CONT', $c->postmaster(3);
$c->start(1);
$c->wait_for(sub { my @partial = glob "$c->{dir}/archive/*.partial" }, 60, 'the next primary archives its file');
$c->start(2);
$c->wait_complete;

$c->promote(2);
$c->wait_for(sub { $c->write_ok(2) }, 60, 'n2 accepts writes');
$c->add_row(2, 'c');
is($c->restored_rows(2), 'a b c', 'a restore has all rows');
done_testing();
