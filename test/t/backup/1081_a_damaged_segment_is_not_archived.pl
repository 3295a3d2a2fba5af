# A segment that no member can repair is left out of the archive.  The journal names the gap, and a backup follows.
use strict;
use warnings;
use QuantaWalDamage;
use Test::More;

my $c = QuantaWalDamage->new_cluster(n => 1,
	conf => "archive_mode = on\narchive_command = 'test ! -e ../away && cp %p ../%f'\n"
	  . "quantadb.backup_command = 'true'\n");
my $events = q{SELECT string_agg(event, ' ' ORDER BY number)
	FROM quantadb_journal WHERE event IN ('archive_gap', 'backup')};
$c->sql_becomes(1, $events, 'backup', 'the first backup is taken');

# An earlier segment holds the archiver back.
QuantaCluster::append_file("$c->{dir}/away", '');
$c->write_segment(1, 'earlier');
my ($damaged, $next) = map { $c->write_segment(1, $_) } qw(flipped sound);
$c->flip(1, $damaged, 'flipped');
unlink "$c->{dir}/away" or die "could not remove the mark: $!";
$c->wait_for(sub { $c->sql(1, 'SELECT pg_reload_conf()'); -e "$c->{dir}/$next" }, 60, 'the next segment is archived');
ok(!-e "$c->{dir}/$damaged", 'the damaged segment is not');
$c->sql_becomes(1, $events, 'backup archive_gap backup', 'a backup closes the gap');
done_testing();
