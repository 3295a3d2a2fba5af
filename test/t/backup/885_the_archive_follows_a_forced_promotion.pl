# A forced promotion goes back behind the end of the archive.  The new timeline is archived from its start all the
# same.  The newest backup may be of the discarded WAL, so the new primary takes another.
use strict;
use warnings;
use QuantaArchive;
use Test::More;

my $c = QuantaArchive->new;
$c->add_row(1, 'a');
$c->sql_becomes(3, 'SELECT count(*) FROM t', '1', 'n3 has the first row');
$c->stop(3);
$c->add_row(1, 'lost') for 1 .. 4;
$c->await_archiver(1);
$c->becomes(sub { $c->archived_lsn(2) }, $c->archived_lsn(1), 'n2 knows how far the archive is');

$c->force(3, 1);
$c->add_row(3, $_) for qw(b c);
is($c->restored_rows(3), 'a b c', 'a restore has the rows of the new timeline');
$c->becomes(sub { $c->last_backup }, 'n3', 'the new primary takes a backup');
$c->becomes(sub { $c->archived_lsn(2) }, $c->archived_lsn(3), 'the archived position has gone back on n2 too');
is($c->sql(3, q{SELECT count(*) FROM quantadb_journal WHERE event = 'archive_gap'}), '0', 'there is no gap');
done_testing();
