# The WAL writer flushes whole pages, so the primary's WAL can end within a record for as long as a transaction is open.
# A voter that receives ahead of replay reports and relays that part too.  Otherwise it would seem to store no WAL.
use strict;
use warnings;
use DBI;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 4, conf => "autovacuum = off\n",
	conf_of => sub { $_[0] == 4 ? "quantadb.upstream = 'n3'\n" : '' });
$c->create_first;
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->join_copy(4, 1, role => 'replica');
my $upstream = q{SELECT upstream FROM quantadb_nodes WHERE name = 'n4'};
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', '1', 'n2 and n3 vote');
$c->sql_becomes(1, $upstream, 'n3', 'n4 streams from n3');
$c->stop_background_wal(1);
$c->wait_replayed($_, 1) for 3, 4;

my $startup = $c->stop_idle_process(3, 'startup');
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 10000) AS x');
$c->signal_children('TERM', 3, 'walreceiver');
$c->wait_for(sub { $c->log_of(3) =~ /ahead of replay/ }, 60, 'n3 receives ahead of replay');

# The first use of a catalog page can write WAL, which would be flushed to its end.  So one session does everything,
# and runs each query once before the record.
my $session = DBI->connect('dbi:Pg:' . $c->conninfo(1), '', '', { RaiseError => 1, AutoCommit => 0 });
my $emit = q{SELECT pg_logical_emit_message(false, 'x', repeat('x', ?))};
my $beyond = 'SELECT pg_current_wal_flush_lsn() - ?::pg_lsn';
sub flushed_beyond { my ($lsn) = @_; return scalar $session->selectrow_array($beyond, undef, $lsn) }
flushed_beyond($session->selectrow_array($emit, undef, 1));
my $end = $session->selectrow_array($emit, undef, 100000);
$c->wait_for(sub { flushed_beyond($end) > -8192 }, 60, 'the primary has flushed whole pages');
for my $i (2 .. 4)
{
	$c->becomes(sub { flushed_beyond($c->sql($i, "SELECT wal_end FROM quantadb_nodes WHERE name = 'n$i'")) }, 0,
		"n$i reports all that the primary has flushed");
}
is($c->sql(1, $upstream), 'n3', 'n4 has it from n3');

$session->do('INSERT INTO t VALUES (0)');
$session->commit;
$session->disconnect;
kill 'CONT', $startup;
$c->sql_becomes($_, 'SELECT count(*) FROM t', '10001', "n$_ replays the rest") for 3, 4;
done_testing();
