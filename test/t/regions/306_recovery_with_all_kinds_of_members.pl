# The recovery of a region takes its witness and its router member along, although quantadb.voters
# names the former region.  It does not silently leave out a node with a mistyped region.  Former
# members that must be cloned report their lost commits.
use strict;
use warnings;
use QuantaRegions;
use Test::More;

# n4 is a witness, and n5 a router member.
my $c = QuantaRegions->new(regions => [ eu => 1, us => 4, US => 1 ], conf => "wal_keep_size = 1MB\n");
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->join_copy($_, 1, role => 'replica') for 2, 3, 6;
$c->join_witness(4, 1);
$c->create_first(5);
$c->sql(5, 'CREATE EXTENSION IF NOT EXISTS quantadb');
my ($code, undef, $err) = $c->ask_join(5, 1, keep => 1, token => $c->sql(1, q{SELECT quantadb_join_token('router')}));
die "quantadb_join on n5: $err" if $code != 0;
$c->sql_becomes($_, 'SELECT count(region) FROM quantadb_nodes', '6', "n$_ knows the regions") for 2, 3, 6;
$c->sql(1, q{CREATE TABLE k AS SELECT 'all' AS x});
$c->wait_replayed($_, 1) for 2, 3;

sub configure { my ($i, $line) = @_; return QuantaCluster::append_file($c->node($i)->{data} . '/node.conf', "$line\n") }
sub recover { return $c->sql_try(2, "SELECT quantadb_recover('shop', region => 'us'" . ($_[0] // '') . ')') }

# Writes WAL on node $i until the nodes have removed the segment that is current now.
sub outrun
{
	my ($i, @nodes) = @_;
	my $segment = $c->sql($i, 'SELECT substr(pg_walfile_name(pg_current_wal_lsn() + 1), 9)');
	$c->wait_for(
		sub {
			$c->sql($i, q{SELECT pg_logical_emit_message(false, 'test', repeat('x', 8000000)), pg_switch_wal()});
			$c->sql($_, 'CHECKPOINT') for @nodes;
			return !grep { $c->sql($_, "SELECT count(*) FROM pg_ls_waldir() WHERE length(name) = 24 AND substr(name, 9) <= '$segment'") } @nodes;
		}, 90, "segment $segment is removed");
	return;
}

# ---- commits that reach only n6; n1 also removes the WAL of the first three ----
$c->stop($_, 'immediate') for 2 .. 4;
configure($_, "quantadb.voters = '" . $c->node(1)->{host} . ':' . $c->node(1)->{http} . "'") for 2 .. 4;
$c->sql(1, "INSERT INTO k VALUES ('lost $_')") for 1 .. 3;
$c->wait_replayed(6, 1);
$c->stop(6, 'immediate');
configure(1, 'quantadb.wal_retention_limit = 64MB');
$c->pg_ctl(1, 'reload') or die 'could not reload n1';
outrun(1, 1);
$c->sql(1, "INSERT INTO k VALUES ('lost $_')") for 4, 5;
$c->stop(1, 'immediate');

# ---- the recovery ----
$c->start($_) for 2 .. 4, 6;
$c->sql_becomes($_, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'startup'}, '1', "n$_ runs") for 2, 3, 6;
$c->sql_becomes($_, q{SELECT wal_end > pg_last_wal_replay_lsn() AND connected FROM quantadb_nodes WHERE name = 'n6'}, 't', "n$_ reaches n6") for 2, 3;
like((recover())[2], qr/55000.*node "n6" is reachable and has \d+ bytes more WAL than region "us", but is in region "US".*HINT.*force/s,
	'the call is refused while a node outside the region has more WAL');
$c->stop(6, 'immediate');
$c->sql_becomes($_, q{SELECT connected FROM quantadb_nodes WHERE name = 'n6'}, 'f', "n$_ has lost n6") for 2, 3;
like((recover())[1], qr/^[0-9a-f-]{36}$/, 'it succeeds without that node');
my $new;
$c->wait_for(sub { ($new) = grep { $c->state($_) eq 'primary' } 2, 3 }, 60, 'the region has a primary');
$c->sql_becomes($new, q{SELECT string_agg(name || ' ' || role, ',' ORDER BY name) FROM quantadb_nodes WHERE connected},
	'n2 voter,n3 voter,n4 witness,n5 router', 'the witness and the router member have followed');
$c->sql_becomes($new, 'SELECT can_lose FROM quantadb_status()', '1', 'the witness counts');
$c->becomes(sub { (QuantaCluster::psql($c->conninfo_routed(5), 'SELECT count(*), pg_is_in_recovery() FROM k'))[1] }, '1|f',
	'the router member leads to the new primary');

# ---- the new cluster removes the WAL that a rewind would need ----
outrun($new, $new, 5 - $new);
$c->start($_) for 1, 6;
for my $i (1, 6)
{
	$c->sql_becomes($i, q{SELECT why_not ~ 'superseded' AND pg_is_in_recovery() FROM quantadb_status()}, 't', "n$i stops");
	unlike(($c->ask_join($i, $new, token => $c->sql($new, q{SELECT quantadb_join_token('replica')})))[2], qr/ERROR/, "n$i joins");
}
for my $i (1, 6)
{
	$c->wait_for(sub { $c->state($i) eq 'replica' }, 90, "n$i streams");
}
$c->sql_becomes($new, q{SELECT string_agg(DISTINCT node, ',') FROM quantadb_journal WHERE event = 'clone_done' AND node IN ('n1', 'n6')},
	'n1,n6', 'both were cloned');
$c->sql_becomes($_, 'SELECT string_agg(x, \',\') FROM k', 'all', "n$_ has the new cluster's data") for 1, 6;

my $report = 'SELECT transactions, relations FROM quantadb_lost_writes';
like($c->sql(6, $report), qr/^\d+\|(?!incomplete).*INSERT 3\b/, 'n6 reports its three lost rows');
like($c->sql(1, $report), qr/^\d+\|incomplete: the WAL from \S+ to \S+ had already been removed; .*INSERT 2\b/,
	'n1 reports the last two, and says that there may have been more');
my ($directory, $timeline, $from, $to) = split /\|/, $c->sql(6, 'SELECT folder, timeline, start_lsn, end_lsn FROM quantadb_lost_writes');
my $dump = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_waldump", '-p', $c->node(6)->{data} . "/$directory", '-t', $timeline, '-s', $from, '-e', $to);
is(scalar(() = $dump =~ /desc: COMMIT/g), $c->sql(6, 'SELECT transactions FROM quantadb_lost_writes'), 'pg_waldump finds the commits in the saved WAL');
done_testing();
