# A member that catches up neither stores nor acknowledges a record that is damaged on the primary's disk.  The primary
# repairs its files from a third member, and the stream goes on.
use strict;
use warnings;
use QuantaWalDamage;
use Test::More;

my $c = QuantaWalDamage->new_cluster(
	env => sub { ('LD_PRELOAD=' . $_[0]->preload_library('bad_wal_page'), "QDB_BAD_PAGE=$_[0]{dir}/bad") });
$c->stop(3);
my @kinds = qw(flipped zeroed short missing unreadable timeline);
my %segment = map { $_ => $c->write_segment(1, $_) } @kinds;
my $end = $c->sql(1, "SELECT pg_logical_emit_message(true, 'test', repeat('x', 3500000))");
$segment{large} = $c->sql(1, "SELECT pg_walfile_name('$end'::pg_lsn - 3000000)");
$c->write_segment(1, 'last');
my %digest = map { $_ => $c->digest(1, $_) } values %segment;
$c->wait_replayed(2, 1);

$c->flip(1, $segment{flipped}, 'flipped');
$c->overwrite(1, $segment{zeroed}, 8192 * 3, "\0" x 4096);
truncate($c->segment_path(1, $segment{short}), 100000) or die "truncate: $!";
unlink($c->segment_path(1, $segment{missing})) or die "unlink: $!";
symlink($c->segment_path(1, $segment{unreadable}), "$c->{dir}/bad") or die "symlink: $!";
$c->overwrite(1, $segment{timeline}, 8192 + 4, "\x03");
$c->flip(1, $segment{large}, 'xxxxxxxx');

# ---- while the only valid copy is out of reach ----
my $streamer = $c->stop_streamer(2);
$c->start(3);
$c->sql_becomes(1, "SELECT why_not ~ 'is damaged on the sender' FROM quantadb_nodes WHERE name = 'n3'", 't',
	'the member says why it is stuck');
ok(QuantaCluster::slurp($c->segment_path(3, $segment{flipped})) !~ /lipped/, 'it has not stored the record');
my $received = $c->sql(3, 'SELECT pg_last_wal_receive_lsn()');
is($c->sql(1, "SELECT pg_walfile_name('$received')"), $segment{flipped}, 'nor later WAL');
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 0, 'it does not count as a spare voter');

# ---- the repair ----
kill 'CONT', $streamer;
$c->wait_replayed(3, 1);
is($c->marks(3), "@kinds last", 'the member catches up');
for my $kind (sort keys %segment)
{
	is($c->digest($_, $segment{$kind}), $digest{ $segment{$kind} }, "$kind: n$_ has the original bytes") for 1, 3;
}
my @kept = glob($c->node(1)->{data} . "/quantadb/damaged/$segment{flipped}.*");
ok(@kept == 1 && QuantaCluster::slurp($kept[0]) =~ /glipped/, 'the damaged page is kept');
$c->sql_becomes(1, "SELECT event, node, count(*) FROM quantadb_journal WHERE event ~ 'damage|clone' GROUP BY 1, 2 ORDER BY 1",
	"damage_found|n1|7\ndamage_repaired|n1|7", 'each damage is journaled once, and nobody is cloned');
$c->sql_becomes(1, 'SELECT bool_and(eligible) FROM quantadb_nodes', 't', 'all members are healthy again');

done_testing();
