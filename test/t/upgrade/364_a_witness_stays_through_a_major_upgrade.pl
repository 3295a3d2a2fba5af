# Two data nodes and a witness go to PostgreSQL 18 while pgbench writes through all three routers.  The
# witness stays a member, on a host that keeps the old version, and hands commits over in a failover.
use strict;
use warnings;
use IPC::Run;
use QuantaUpgrade qw(old_bindir new_bindir begin_upgrade end_upgrade upgrade start_node);
use QuantaWitness;
use Test::More;

my $new = new_bindir();
my $old = old_bindir();
my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, conf => "archive_mode = on\narchive_command = 'true'\n");
my $dir = $c->{dir};
my $host = $c->node(3)->{data};
my $host_version = $c->sql(3, 'SHOW server_version');
my $witness = "$host/quantadb_witness/pg_replslot";

sub witness_version { return QuantaCluster::slurp("$witness/PG_VERSION") + 0 }
sub witness_identity { return join ' ', QuantaCluster::slurp("$witness/quantadb/identity") =~ /^(?:member|incarnation)=(\d+)/mg }
my $identity = witness_identity();
my $old_version = witness_version();

like(join(' ', upgrade($c, 3, ['--check'])), qr/^0 The rehearsal succeeded/, '--check works on the host of a witness');
is(join(' ', glob("$witness/quantadb/pgsql_tmp_upgrade/*")), '', 'and leaves nothing');
like(join(' ', upgrade($c, 3)), qr/^0 This witness switches to PostgreSQL 18/, 'the witness is prepared');

# An attempt that is aborted must not cost the witness its WAL.
my $p = $c->await_primary;
$c->sql($_, 'SELECT quantadb_upgrade_ready(1, 18, 900000)') for 1, 2;
$c->sql_becomes($p, 'SELECT count(*) FROM quantadb_upgrade WHERE progress = \'ready\'', 2, 'an attempt begins');
$c->sql_try($p, 'SELECT quantadb_upgrade_start(1)');
$c->sql_becomes(3 - $p, 'SELECT DISTINCT phase FROM quantadb_upgrade', 'frozen', 'the cluster is frozen');
$c->wait_for(sub { $c->sql($p, 'SELECT pg_is_in_recovery()') eq 't' && $c->state($p) ne '' }, 60, 'the primary has stepped down');
$c->sql(3 - $p, 'SELECT quantadb_upgrade_abort()');
$c->wait_complete;
is(witness_version(), $old_version, 'after an abort the witness has the old version');

# Each client numbers its transactions, and ends when it sees a row in the table "finished".
$p = $c->await_primary;
$c->sql($p, 'CREATE TABLE acked (client int, n int); CREATE TABLE finished (x int)');
$c->wait_replayed(3 - $p, $p);
QuantaCluster::append_file("$dir/script", <<'END');
\set n :n + 1
INSERT INTO acked VALUES (:node, :n);
SELECT count(*) AS finished FROM finished \gset
\if :finished > 0
\shell echo :node :n >> $QUANTADB_ACKED; exit 1
\endif
\sleep 20 ms
END
$c->await_routers;
my @load = map {
	my $said = '';
	local $ENV{QUANTADB_ACKED} = "$dir/counts";
	[ IPC::Run::start([ "$old/pgbench", qw(-n -T 3000 -D n=0 -D), "node=$_", '-f', "$dir/script", $c->conninfo_routed($_) ], '<', \undef, '>&', \$said), \$said ]
} $c->all;
$c->wait_for(sub { $c->sql($p, 'SELECT count(DISTINCT client) FROM acked') == 3 }, 60, 'all clients write');

# The archive then ends in WAL that no node keeps.
my $segment = $c->sql($p, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');
$c->sql_becomes($p, "SELECT last_archived_wal >= '$segment' FROM pg_stat_archiver", 't', 'the old version archives');

my @runs = map { begin_upgrade($c, $_) } 1, 2;
for my $i (1, 2)
{
	my ($status, $said) = end_upgrade($runs[ $i - 1 ]);
	is($status, 0, "the program succeeds on n$i") or BAIL_OUT($said);
}
$c->wait_complete;
is(witness_version(), 18, 'the witness runs PostgreSQL 18, and the cluster can lose a node');
is(witness_identity(), $identity, 'it is the same member');
is($c->sql(3, 'SHOW server_version'), $host_version, 'its host has not changed');
like(join(' ', upgrade($c, 3)), qr/^0 This witness already runs PostgreSQL 18/, 'the command can be repeated');

$p = $c->await_primary;
my $r = 3 - $p;
$c->sql($p, 'INSERT INTO finished VALUES (1)');
for my $client (@load)
{
	$client->[0]->finish;
	is(join("\n", grep { /error|abort|fatal/i && !/meta-command|could not launch shell|Run was aborted/ } split /\n/, ${ $client->[1] }), '', 'pgbench saw no error');
}
my $counts = join "\n", sort map { my ($node, $n) = split; "$node|$n|$n|$n" } split /\n/, QuantaCluster::slurp("$dir/counts");
is($counts =~ tr/\n//, 2, 'all three clients kept their connections');

$c->wait_replayed($r, $p);
$c->promote($r);
$c->wait_complete;
is($c->await_primary, $r, 'a switchover works before the new version has archived anything');
($p, $r) = ($r, $p);

# Only the primary and the witness have this commit, and the witness restarts before it is needed.
$c->stop($r);
$c->sql($p, 'INSERT INTO finished VALUES (2)');
$c->kill_all($_) for $p, 3;
$c->start(3);
start_node($c, $r);
$c->wait_for(sub { $c->write_ok($r) }, 60, 'a failover');
is($c->sql($r, 'SELECT sum(x) FROM finished'), 3, 'the witness hands over a commit of the new version');
is($c->sql($r, 'SELECT client, count(*), count(DISTINCT n), max(n) FROM acked GROUP BY 1 ORDER BY 1'), $counts, 'each acknowledged row exists once');

# The host moves to the new version whenever that suits it.
$c->stop(3);
rename($host, "$host.old") or die "could not rename $host: $!";
QuantaCluster::use_servers($new);
$c->create_first(3, initdb => []);
$c->stop(3);
rename("$host.old/quantadb_witness", "$host/quantadb_witness") or die "could not move the witness: $!";
$c->start(3);
$c->wait_for(sub { $c->write_ok($r) }, 60, 'the witness confirms commits');
is(witness_identity(), $identity, 'it can be moved into a host of the new version');
done_testing();
