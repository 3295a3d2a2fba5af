# A failover with async durability loses commits in completed segments.  A restore does not bring them back.
use strict;
use warnings;
use QuantaArchive;
use Test::More;

my $c = QuantaArchive->new;
my $closes = q{SELECT count(*) FROM quantadb_journal WHERE event = 'membership_close'};
my $before = $c->sql(1, $closes);
$c->sql(1, "SELECT quantadb_set($_)") for q{'durability', 'async'}, q{'max_lag_on_failover', '64MB'};
$c->wait_for(sub { $c->sql(1, $closes) > $before }, 60, 'commits are asynchronous');
$c->add_row(1, 'a');
$c->await_archiver(1);
$c->wait_replayed($_, 1) for 2, 3;

$c->signal_children('STOP', $_, 'walreceiver') for 2, 3;
$c->add_row(1, 'lost') for 1 .. 3;
$c->wait_for(sub { $c->log_of(1) =~ /postponing archiving/ }, 60, 'the archiver waits for a quorum');
$c->kill_all(1);
for my $i (2, 3)
{
	$c->signal_children($_, $i, 'walreceiver') for qw(TERM CONT);
}
my $p = $c->await_primary;
$c->add_row($p, 'b');
is($c->restored_rows($p), 'a b', 'a restore has the rows of the new primary');

# The old primary had marked the lost segments as ready.
$c->start(1);
$c->wait_complete;
$c->promote(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 accepts writes');
$c->add_row(1, 'c');
is($c->restored_rows(1), 'a b c', 'also after the old primary has returned');
is($c->sql(1, q{SELECT count(*) FROM quantadb_journal WHERE event IN ('archive_gap', 'backup_needed')}),
	'0', 'no backup is needed');
done_testing();
