# WAL that voters receive before the primary has flushed it is identical to what the primary finally writes,
# including records that span pages, segment switches, and buffer overflows.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.send_unflushed = on\n" .
	"wal_buffers = 64kB\nwal_writer_delay = 10ms\nwal_keep_size = 1GB\ncheckpoint_timeout = 30s\n");
my $p = $c->primary;
$c->sql($p, 'CREATE TABLE long (id bigserial PRIMARY KEY, t text)');
$c->sql($p, 'ALTER TABLE long ALTER t SET STORAGE EXTERNAL');
$c->sql($p, 'CREATE TABLE zeros (x int8, y int8)');

my $script = "$c->{dir}/load.sql";
QuantaCluster::append_file($script, <<'SQL');
\set n random(1, 3000)
\set r random(1, 100)
INSERT INTO zeros VALUES (0, 0);
INSERT INTO long (t) SELECT repeat(md5(:n::text), :n / 8);
SELECT CASE WHEN :r = 1 THEN pg_switch_wal() END;
SELECT CASE WHEN :r = 2 THEN pg_logical_emit_message(false, 'x', repeat('y', 700000)) END;
SQL
chmod 0644, $script;
my $pgbench = IPC::Run::start([ "$ENV{PG_BINDIR}/pgbench", '-n', '-f', $script, '-c', 8, '-T', 15, $c->conninfo($p) ],
	'<', \undef, '>', \my $out, '2>', \my $err);
# A replica that reconnects starts in the middle of the stream.
for my $i ($c->all_but($p))
{
	$c->sql($i, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'walreceiver'");
}
$pgbench->finish;
like($out, qr/number of failed transactions: 0 /, 'the load has run') or diag($err);
my ($done) = $out =~ /transactions actually processed: (\d+)/;
cmp_ok($done, '>', 100, "$done transactions");

my $end = $c->sql($p, 'SELECT pg_current_wal_flush_lsn()');
my @segments = split /\n/, $c->sql($p, "SELECT name FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}\$' AND name < pg_walfile_name('$end') ORDER BY name");
cmp_ok(scalar(@segments), '>=', 2, scalar(@segments) . ' whole segments');

sub wal { return QuantaCluster::slurp($c->node($_[0])->{data} . "/pg_wal/$_[1]") }
for my $i ($c->all_but($p))
{
	$c->wait_replayed($i, $p);
	my @here = grep { -e $c->node($i)->{data} . "/pg_wal/$_" } @segments;
	cmp_ok(scalar(@here), '>=', 2, "n$i has " . scalar(@here) . ' of them');
	is_deeply([ grep { wal($i, $_) ne wal($p, $_) } @here ], [], 'with the same bytes');
}

done_testing();
