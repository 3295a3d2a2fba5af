# An incremental clone keeps no local damage, and waits while a page has no intact copy.
use strict;
use warnings;
use QuantaResync;
use Test::More;

my $c = QuantaResync->with_tables(qw(flipped shared short missing locked unreadable));
$c->stop(3);
$c->remove_old_wal(1, 2);
$c->damage_page(3, 'flipped', 3);
$c->damage_page($_, 'shared', 5) for 1, 2, 3;
truncate($c->file(3, 'short'), 30 * 8192 + 100) and unlink($c->file(3, 'missing')) and chmod(0, $c->file(3, 'locked'))
  or die "could not damage the files: $!";
$c->fail_call(3, 'pread', 'unreadable');
my $inode = (stat $c->file(3, 'flipped'))[1];
# While the file is open, no other one can get its inode number.
open(my $unreadable, '<', $c->file(3, 'unreadable')) or die "open: $!";
$c->forget_log(3);
$c->start(3);

$c->sql_becomes(1, "SELECT why_not ~ 'block 5 of relation $c->{path}{shared} is damaged' FROM quantadb_nodes WHERE name = 'n3'",
	't', 'why_not names the page that is damaged everywhere');
$c->await_log(3, qr/is damaged on node "n1", and no other member/);
unlike($c->log_of(3), qr/Clone is complete/, 'the clone waits');
rmdir $c->file(3, 'pg_commit_ts') or die "rmdir: $!";
$c->overwrite(2, 'shared', 5 * 8192 + 8000, 'a');
$c->returns_intact(3, 'with one intact copy');
is((stat $c->file(3, 'flipped'))[1], $inode, 'the clone was incremental');
close $unreadable;
done_testing();
