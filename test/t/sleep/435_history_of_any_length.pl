# A timeline history that needs several messages reaches clones, rewound nodes, replicas and witnesses unchanged.
# Old history files shrink to placeholders.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => 'autovacuum = off');
my ($first, @old) = (200, 100, 101, 102);

sub path_of { my ($i, $timeline) = @_; return sprintf('%s/%08X.history', $c->wal_folder($i), $timeline) }
sub history { my @of = @_; my $path = path_of(@of); return -e $path ? QuantaCluster::slurp($path) : '' }
sub timeline { my ($i) = @_; return hex substr($c->sql($i, 'SELECT pg_walfile_name(pg_current_wal_lsn())'), 0, 8) }

sub has_history_of
{
	my ($primary, $i, $name) = @_;
	my $timeline = timeline($primary);
	my $expected = history($primary, $timeline);
	$c->becomes(sub { length $expected > 128 * 1024 && history($i, $timeline) eq $expected ? 'same' : 'other' },
		'same', $name);
	return;
}

# Long reasons give 200 timelines the size of 3,000.
$c->create_first(1);
$c->stop(1);
my ($node, $text) = ($c->node(1), '');
QuantaCluster::run_ok(@{$node->{enter}}, "$ENV{PG_BINDIR}/pg_resetwal", '-D', $node->{data},
	'-l', sprintf('%08X%016X', $first, 3));
for my $timeline (2 .. $first)
{
	$text .= sprintf("%d\t0/%X\t%s\n", $timeline - 1, 0x1000000 + 8 * $timeline, "$timeline " x 200);
	QuantaCluster::append_file(path_of(1, $timeline),
		$timeline >= 198 || grep({ $_ == $timeline } @old) ? $text : "# omitted\n");
}
QuantaCluster::run_ok('chown', '-R', 'postgres:', $c->wal_folder(1)) if $> == 0;
$c->start(1);
$c->init(1);
$c->sql(1, 'CREATE TABLE t (x int); INSERT INTO t VALUES (1)');

$c->join_fresh(2, 1);
has_history_of(1, 2, 'a clone has the history');
$c->join_witness(3, 1);
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 1, 'a witness joins');

$c->becomes(
	sub {
		$c->sql($_, 'CHECKPOINT') for 1, 2;
		return scalar grep { history(1, $_) !~ /\A#.*\n\z/ } @old;
	}, 0, 'old history files become placeholders');
cmp_ok(length history(1, 198), '>', 128 * 1024, 'recent ones stay');

$c->wait_replayed(2, 1);
is($c->diverge(1, 'INSERT INTO t SELECT 0 FROM generate_series(1, 1000)', 'CHECKPOINT'), 2, 'a failover succeeds');
has_history_of(2, 3, 'the witness receives the new history');
$c->start(1);
$c->wait_for(sub { $c->state(1) eq 'replica' }, 120, 'n1 streams again');
has_history_of(2, 1, 'so does the former primary');
$c->sql_becomes(2, q{SELECT count(*) FROM quantadb_journal WHERE event = 'rewind_done'}, 1, 'by a rewind');

$c->sql_becomes(2, q{SELECT eligible FROM quantadb_nodes WHERE name = 'n1'}, 't', 'it is eligible');
$c->promote(1);
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
has_history_of(1, 2, 'a replica receives the history after a switchover');
$c->sql(1, 'INSERT INTO t VALUES (2)');
$c->sql_becomes(2, 'SELECT sum(x) FROM t', 3, 'and the commits');
done_testing();
