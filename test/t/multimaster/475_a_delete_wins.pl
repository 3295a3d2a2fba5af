# With delete_wins, a delete wins against every concurrent write, and a region that has seen it can
# insert the key again.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(ap eu us)]);
my $share = "SELECT quantadb_share('t', 'latest', delete_wins => true)";
my $rows = "SELECT string_agg(k || '=' || v, ' ' ORDER BY k) FROM t";
my $lost = "SELECT string_agg(concat_ws(':', key ->> 'k', lost_region, coalesce(lost_row ->> 'v', 'delete')), ' '
	ORDER BY key, lost_region) FROM quantadb_conflicts WHERE table_name = 'public.t'";

sub error_of { my ($region, $query) = @_; return ($p->sql_try($region, $query))[2] }

# Runs statements in this order, while no region sees another.
sub concurrently
{
	my (@steps) = @_;
	$p->sql_all('DELETE FROM quantadb_conflicts');
	$p->cut(@$_) for [qw(ap eu)], [qw(ap us)], [qw(eu us)];
	$p->sql(splice @steps, 0, 2) while @steps;
	$p->heal;
	$p->converge;
	return;
}

$p->sql_all("CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t SELECT generate_series(1, 6), 'old';
	CREATE TABLE c (k int PRIMARY KEY, v text, n bigint NOT NULL); INSERT INTO c VALUES (1, 'old', 5), (2, 'old', 5);
	CREATE TABLE o (r text PRIMARY KEY)");
like(error_of('eu', "SELECT quantadb_share('o', 'owned', by => 'r', delete_wins => true)"), qr/22023/,
	'an owned table cannot have the option');
like(error_of('eu', "SELECT quantadb_share('t', 'latest', delete_wins => NULL)"), qr/22004/, 'it cannot be null');
$p->sql('eu', $share);
like(error_of('us', "SELECT quantadb_share('t', 'latest')"), qr/42P16.*delete wins" there/s,
	'regions must agree on it');
$p->sql($_, $share) for qw(ap us);
$p->sql_all("SELECT quantadb_share('c', 'latest', counters => '{n}', delete_wins => true),
	quantadb_share('o', 'owned', 'r')");
$p->converge;
$p->all_are("SELECT string_agg(table_name, ' ' ORDER BY table_name) FROM quantadb_shared_tables WHERE delete_wins",
	'public.c public.t', 'the view shows it');
is($p->sql('eu', "SELECT bool_or(has_function_privilege('public', oid, 'EXECUTE'))
	FROM pg_proc WHERE proname = 'quantadb_share'"), 'f', 'ordinary roles cannot share a table');

concurrently(
	eu => "DELETE FROM t WHERE k <= 4; INSERT INTO t VALUES (2, 'again'), (4, 'again'), (7, 'first');
		DELETE FROM t WHERE k = 7; UPDATE t SET v = 'early' WHERE k = 5;
		DELETE FROM c WHERE k = 1; UPDATE c SET n = n + 1",
	ap => "DELETE FROM t WHERE k IN (3, 4); INSERT INTO t VALUES (3, 'again'), (4, 'again')",
	us => "UPDATE t SET v = 'late' WHERE k IN (1, 2, 5); INSERT INTO t VALUES (7, 'late');
		UPDATE c SET v = 'late', n = n + 10");
$p->all_are($rows, '2=again 5=late 6=old',
	'only writes that have seen all deletes remain, and the latest of them wins');
$p->all_are($lost, '1:us:late 2:us:late 3:ap:again 4:ap:again 4:eu:again 5:eu:early 7:eu:first 7:us:late',
	'each loser is reported');
$p->all_are('SELECT k, v, n FROM c', '2|late|16', 'counters add up, and a delete wins against them');

is($p->sql('us', 'SELECT quantadb_purge_deleted()'), 0, 'the deleted keys are not purged');
$p->sql('us', "INSERT INTO t VALUES (1, 'new'), (4, 'new'); INSERT INTO c VALUES (1, 'new', 1)");
$p->converge;
$p->all_are($rows, '1=new 2=again 4=new 5=late 6=old', 'a region that has seen the deletes can insert the keys');
$p->all_are('SELECT n FROM c WHERE k = 1', 1, 'a counter then starts again');

# One region misses changes, and gets them with the copies.
$p->sql('ap', "SELECT quantadb_unshare('t')");
$p->converge;
$p->sql_all('DELETE FROM quantadb_conflicts');
$p->sql('eu', 'DELETE FROM t WHERE k = 2');
$p->sql('ap', "UPDATE t SET v = 'alone' WHERE k = 2; INSERT INTO t VALUES (3, 'alone')");
$p->converge;
$p->sql('ap', $share);
$p->converge;
$p->sql('us', "SELECT quantadb_resync_peer('eu')");
$p->converge;
$p->all_are($rows, '1=new 3=alone 4=new 5=late 6=old', 'sharing again and resynchronizing follow the same rule');
$p->all_are($lost, '2:ap:alone', 'and report only the row that was lost');

for my $option (qw(false true))
{
	$p->sql_all("SELECT quantadb_unshare('t')");
	$p->converge;
	$p->sql_all("SELECT quantadb_share('t', 'latest', delete_wins => $option)");
	$p->converge;
	$p->sql('eu', "INSERT INTO t VALUES (7, '$option'); DELETE FROM t WHERE k = 7");
	$p->converge;
}
concurrently(eu => 'DELETE FROM t WHERE k = 1',
	us => "UPDATE t SET v = 'late' WHERE k = 1; INSERT INTO t VALUES (2, 'back')");
$p->all_are($rows, '2=back 3=alone 4=new 5=late 6=old', 'the option can be turned off and on');
is($p->sql('eu', "SELECT count(*) FROM quantadb_compare('t')"), 0, 'the copies are equal');
done_testing();
