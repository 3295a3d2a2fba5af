# A damaged page is replaced only by the version that was lost.  Without one, the member waits and says so.
use strict;
use warnings;
use QuantaCluster;
use QuantaPages qw(page_cluster make_table settle file_of evict read_page overwrite damage metric);
use QuantaSession;
use Test::More;

my $c = page_cluster();
make_table($c, @$_) for [ 't', 'WITH (fillfactor = 50)' ], map({ [$_] } qw(still cut gone)), [ 'own', 'USING quantadb' ];
$c->sql(1, 'CREATE SEQUENCE s');
settle($c);

my $sum = 'SELECT sum(v) FROM t';
my $update = 'UPDATE t SET v = v + 1 WHERE k = 1';

sub pause
{
	my ($i) = @_;
	$c->wait_replayed($i, 1);
	$c->sql($i, 'SELECT pg_wal_replay_pause()');
	return $c->wait_for(sub { $c->sql($i, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 30, "n$i pauses");
}

sub resume { my ($i) = @_; return $c->sql($i, 'SELECT pg_wal_replay_resume()') }

sub unrepaired
{
	my ($i, $want, $name) = @_;
	return $c->becomes(sub { metric($c, $i, 'unrepaired_pages') }, $want, $name);
}

# Reads these relations at the same time, because each session waits for the repair.
sub stumble
{
	my ($i, @names) = @_;
	my @runs = map { IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-Xc', "TABLE $_", $c->conninfo($i) ], '>&', \my $out) } @names;
	return is(scalar(grep { $_->finish } @runs), 0, "n$i cannot read @names");
}

pause($_) for 2, 3;
$c->sql(1, $update);
damage($c, 1, 't', 0);
my $began = time;
stumble(1, 't');
cmp_ok(time - $began, '>=', 3, 'the session waits for the repair');
unrepaired(1, 1, 'the primary takes no page from a standby that is behind');
resume(2);
$c->sql_becomes(1, $sum, 2001, 'it gets the change that the standby has only in its buffers');
resume(3);

settle($c);
pause(2);
$c->sql(1, $_) for $update, 'DELETE FROM cut', 'VACUUM cut', 'DROP TABLE gone';
my %file = map { $_ => damage($c, 2, $_, 0) } qw(t still cut gone);
stumble(2, sort keys %file);
unrepaired(2, 4, 'a standby takes no page from beyond its replay position');
resume(2);
unrepaired(2, 0, 'replay ends the wait');
$c->wait_replayed(2, 1);
evict($c, 2);
is($c->fingerprint(2), $c->fingerprint(1), 'the rows are current');
ok(-z $file{cut} && !-e $file{gone}, 'a truncated and a dropped table get no page back');

# The standbys lack the command IDs of these rows.
my $session = QuantaSession->new($c, 1);
$session->sql($_) for 'BEGIN', map { "DELETE FROM $_ WHERE k = 1" } qw(still own);
damage($c, 1, $_, 0) for qw(still own);
stumble(1, qw(still own));
unrepaired(1, 2, 'the primary waits for a transaction that has changed the page');
$session->sql('COMMIT');
$c->sql_becomes(1, "SELECT sum(v) FROM $_", 1999, "and then repairs $_") for qw(still own);

$c->sql(1, "SELECT nextval('s')");
$c->wait_replayed(2, 1);
pause(3);
$c->sql(1, $update);
$c->wait_replayed(2, 1);
damage($c, 2, 's', 0);
stumble(2, 's');
resume(3);
$c->sql_becomes(2, 'SELECT last_value FROM s', 33, 'a standby keeps the values that a sequence has reserved');

settle($c);
my $good = read_page(file_of($c, 3, 't'), 2);
my @files = map { damage($c, $_, 't', 2) } $c->all;
stumble(2, 't');
$c->sql_becomes(1, "SELECT why_not FROM quantadb_nodes WHERE name = 'n2'",
	qr/block 2 of relation .* no reachable member has a good/, 'without a good copy, the member says so');
$c->kill_all(2);
$c->start(2);
unrepaired(2, 1, 'a restart does not forget the page');
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
$c->kill_all(1);
$c->await_primary;
overwrite($files[2], 2 * 8192, $good);
unrepaired(2, 0, 'it tries again after a failover');
is($c->sql(2, $sum), 2003, 'and has the rows');

done_testing();
