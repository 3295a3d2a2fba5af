# Linked clusters may differ by one release.  Both directions of a link to an older cluster are refused.
use strict;
use warnings;
use QuantaCluster;
use QuantaLinks qw(new_linked_cluster add_link link_session link_sql);
use QuantaSession qw(parse execute sync);
use Test::More;

my ($previous, $older) = map { ($ENV{QUANTADB_RELEASES} // '') . "/$_/bin/postgres" } '0.5.0', '0.4.0';
plan(skip_all => 'earlier releases need the history of this checkout') if !-e $previous || !-e $older;

my $own = new_linked_cluster(n => 1);
my $other = new_linked_cluster(n => 1, postgres => $previous);
for my $case ([ 'to', $own, $other ], [ 'from', $other, $own ])
{
	my ($direction, $from, $to) = @$case;
	my $s = link_session($from, 1, add_link($from, 'previous', $to));
	$s->put(parse('named', 'SELECT 1'), parse('', 'SELECT 2'), sync)->answer;
	$to->stop(1);
	$to->start(1);
	is($s->put(execute('named'), execute(''), sync)->answer, '2 D:1 C:SELECT 1 2 D:2 C:SELECT 1 Z:I',
		"a session $direction the previous release keeps its statements in a restart");
}

$other = new_linked_cluster(n => 1, postgres => $older);
like((link_sql($own, 1, add_link($own, 'older', $other), 'SELECT 1'))[2],
	qr/the server runs a release of QuantaDB before 0\.5\.0.*Install release 0\.5\.0/s, 'an older server is refused');
like((link_sql($other, 1, add_link($other, 'newer', $own), 'SELECT 1'))[2],
	qr/the router runs a release of QuantaDB before 0\.5\.0.*Install release 0\.5\.0/s, 'an older router is refused');
done_testing();
