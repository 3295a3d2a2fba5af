# The transaction IDs run out: the cluster warns, then is unavailable, and the runbook's remedy works on a member.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use Test::More;

plan skip_all => 'the layout of pg_multixact differs' if QuantaCluster::server_version() >= 19;
my $c = QuantaCluster->new(n => 2, conf => "max_prepared_transactions = 1\nautovacuum_naptime = 1s\n");
my ($data, $enter) = @{ $c->node(1) }{qw(data enter)};
$c->create_first;
$c->sql(1, 'CREATE TABLE held (x int); CREATE TABLE t (x int)');
$c->stop(1, 'fast');

my ($oldest) = QuantaCluster::run_ok(@$enter, "$ENV{PG_BINDIR}/pg_controldata", $data) =~ /oldestXID: +(\d+)/;
my ($xid, $multixact) = ($oldest + 2**31 - 3_000_000 - 2000, 2_000_000_000);
QuantaCluster::run_ok(@$enter, "$ENV{PG_BINDIR}/pg_resetwal", '-x', $xid, '-u', $oldest, '-m', "$multixact,1", $data);
QuantaCluster::append_file(sprintf("$data/pg_xact/%04X", $xid / 2**20), "\0" x 2**18);
QuantaCluster::append_file(sprintf("$data/pg_multixact/offsets/%04X", $multixact / 2**16), "\0" x 2**18);
$c->give_to_owner(1);

# The lock keeps autovacuum from freezing one table.  The server is not a member yet.
IPC::Run::run([ @$enter, "$ENV{PG_BINDIR}/postgres", qw(--single -c shared_preload_libraries= -D), $data, 'postgres' ],
	'<', \"BEGIN; LOCK held; PREPARE TRANSACTION 'forgotten'\n", '>&', \my $output) or die 'single-user mode failed';
$c->start(1);
$c->init(1);
$c->join_fresh(2);

my $names = q{SELECT string_agg(name, ' ') FROM quantadb_problems WHERE name ~ 'xid|wrap'};
$c->sql_becomes(2, $names, 'xid_wraparound multixact_wraparound', 'a standby has both warnings');

my (undef, undef, $error) = $c->sql_try(1, 'DO $$ BEGIN FOR i IN 1 .. 3000 LOOP PERFORM pg_current_xact_id(); ROLLBACK; END LOOP; END $$');
like($error, qr/ERROR: .*to avoid wraparound/, 'the primary refuses writes');
$c->sql_becomes(2, $names, 'xids_exhausted multixact_wraparound', 'which a standby knows');
like(join(' ', quantadb($c, 2, 'status')), qr/^2 .*refuses writes to avoid/s, 'the cluster is unavailable');
is(join(' ', ($c->http(1, '/primary'))[0], ($c->http(2, '/cluster/health'))[0]), '503 503', 'and the health checks fail');

my ($section) = ($c->http(1, '/runbook'))[1] =~ /^## QuantadbWraparound\n.*?^```sql\n(.*?)^```/ms;
like($c->sql(1, $section), qr/^forgotten\|postgres\|/m, "the runbook's queries find the transaction");
$c->sql(1, $_) for q{ROLLBACK PREPARED 'forgotten'}, 'VACUUM';
$c->sql_becomes(2, $names, '', 'after VACUUM, the problems leave');
ok($c->write_ok(1), 'and writes work');
done_testing();
