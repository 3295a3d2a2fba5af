# A rewind verifies the pages that it fetches and those that it keeps.
use strict;
use warnings;
use QuantaResync;
use Test::More;

my $c = QuantaResync->with_tables(qw(changed kept unreadable));
is($c->diverge(1, 'DELETE FROM changed WHERE x = 1', 'CHECKPOINT'), 2, 'n2 takes over');
$c->sql_becomes(2, q{SELECT state FROM quantadb_nodes WHERE name = 'n3'}, 'replica', 'n3 follows it');
$c->damage_page(2, 'changed', 0);
$c->damage_page(1, 'kept', 7);
$c->damage_page(1, "$c->{path}{kept}_vm", 0);
$c->overwrite(1, 'kept', 9 * 8192, "\0" x 8192);
$c->fail_call(1, 'pread', 'unreadable');
# While the file is open, no other one can get its inode number.
open(my $unreadable, '<', $c->file(1, 'unreadable')) or die "open: $!";
$c->forget_log(1);
$c->start(1);
my $log = $c->returns_intact(1, 'damage on both sides');
like($log, qr/block 0 of relation \S+ is damaged on node "n2".*copied from node "n3".*Rewind is staged/s,
	"the third node supplied the primary's damaged page");
close $unreadable;
done_testing();
