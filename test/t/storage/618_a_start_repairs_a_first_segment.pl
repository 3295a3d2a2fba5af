# A start restores the beginning of a timeline's first segment from the parent timeline's copy.
# It never removes the commits that follow the switch point.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1, conf => "autovacuum = off\n");
my $wal = $c->wal_folder(1);

sub flip
{
	my ($path, $offset) = @_;
	my $byte = substr(QuantaCluster::slurp($path), $offset, 1);
	open(my $f, '+<:raw', $path) or die "$path: $!";
	seek($f, $offset, 0);
	print $f $byte ^ "\x10";
	close $f or die "$path: $!";
	return;
}

sub segment { return "$wal/" . $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())') }
sub restart { $c->start(1); return $c->await_primary }

# The segment begins with the last 20 kB or so of a record.
$c->sql(1, q{CREATE TABLE t (v text);
	SELECT pg_logical_emit_message(false, 'x', repeat('x', (16777216 - (pg_current_wal_insert_lsn() - '0/0') % 16777216)::int));
	SELECT pg_logical_emit_message(false, 'x', 'first-record'); INSERT INTO t VALUES ('later-record'), ('last-record')});
my $parent = segment();
$c->stop(1);
restart();
my $rows = 2;
my $bytes = QuantaCluster::slurp($parent);
my ($first, $later, $last) = map { index($bytes, "$_-record") } qw(first later last);

for my $case ([ 'the segment header', 9 ], [ 'a continued record', 100 ], [ 'the first record', $first ], [ 'a later record', $later ])
{
	my ($what, $offset) = @$case;
	$c->sql(1, "INSERT INTO t VALUES ('after')");
	$rows++;
	$parent = segment();
	$c->stop(1);
	my $before = QuantaCluster::slurp($parent);
	flip($parent, $offset);
	restart();
	ok(QuantaCluster::slurp($parent) eq $before, "damage in $what is repaired");
	is($c->sql(1, 'SELECT count(*) FROM t'), $rows, 'all rows are there');
}

# All older copies are damaged too, and in another byte.
my $own = segment();
$c->stop(1);
flip($_, $_ eq $own ? $last : $last + 1) for glob("$wal/????????" . substr($own, -16));
my $before = QuantaCluster::slurp($own);
restart();
ok(QuantaCluster::slurp($own) eq $before, 'a segment without a good copy stays as it is');
is($c->sql(1, 'SELECT count(*) FROM t'), $rows, 'and recovery does not need the damaged record');
done_testing();
