# WAL that no quorum has does not leave the primary: not to pg_recvlogical, a subscriber or pg_receivewal, and
# not as the result of a function.  Slots are not confirmed beyond the quorum, and waiting consumers receive
# keepalives.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaConsumer;
use Test::More;

my $outside = 4;
my $c = QuantaCluster->new(n => 4, conf => "wal_level = logical\nwal_receiver_timeout = 3s\n");
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;
$c->create_first($outside);
$c->sql($_, 'CREATE TABLE t (x bigint PRIMARY KEY)') for 1, $outside;
$c->sql(1, 'CREATE PUBLICATION p FOR TABLE t');
$c->sql(1, qq{SELECT pg_create_logical_replication_slot('$_', 'test_decoding')}) for 'cdc', 'called';
$c->sql(1, q{SELECT pg_create_physical_replication_slot('wal', true)});
QuantaConsumer::consume($c, 'cdc', 'skip-empty-xacts=1');
QuantaConsumer::subscribe($c, $outside);
mkdir "$c->{dir}/wal";
my ($out, $err) = ('', '');
my $receiver = IPC::Run::start(["$ENV{PG_BINDIR}/pg_receivewal", '-d', $c->conninfo(1), '-S', 'wal', '-D', "$c->{dir}/wal", '-n', '--synchronous'],
	'>', \$out, '2>', \$err);
$c->sql(1, 'INSERT INTO t VALUES (1)');
$c->sql_becomes($outside, 'SELECT count(*) FROM t', '1', 'the subscriber gets a row');
$c->becomes(sub { join(' ', QuantaConsumer::numbers($c, 'cdc')) }, '1', 'so does pg_recvlogical');
my $confirmed = q{SELECT bool_and(coalesce(confirmed_flush_lsn, restart_lsn) <= '%s') FROM pg_replication_slots WHERE slot_name !~ '^quantadb_'};
$c->sql_becomes(1, q{SELECT count(*) FROM pg_stat_replication WHERE application_name ~ 'pg_re|^s$' AND state = 'streaming'}, '3', 'all three stream');
$c->sql_becomes($_, q{SELECT count(*) FROM pg_replication_slots WHERE slot_name IN ('cdc', 'called', 'wal', 's')}, '4',
	"n$_ has the slots") for 2, 3;

# Both replicas stop receiving WAL, so later commits are only on the primary.
$c->signal_receivers('STOP', 1);
my $quorum = $c->sql(1, 'SELECT quorum_lsn FROM quantadb_status()');
$c->sql(1, 'SET synchronous_commit = local; INSERT INTO t SELECT generate_series(2, 100)');
my ($code, undef, $why) = $c->sql_try(1, "SET statement_timeout = '2s'; SELECT count(*) FROM pg_logical_slot_get_changes('called', NULL, NULL)");
isnt($code, 0, 'a function that reads changes waits');
like($why, qr/57014/, 'and can be canceled');
($code) = $c->sql_try(1, "SET statement_timeout = '2s'; SELECT pg_replication_slot_advance('called', pg_current_wal_lsn())");
isnt($code, 0, 'so does one that moves a slot on');
is($c->sql($outside, 'SELECT count(*) FROM t'), '1', 'the subscriber got nothing more');
is(join(' ', QuantaConsumer::numbers($c, 'cdc')), '1', 'nor did pg_recvlogical');
is($c->sql(1, sprintf($confirmed, $c->sql(1, 'SELECT quorum_lsn FROM quantadb_status()'))), 't', 'no slot is past the quorum');
unlike(QuantaCluster::slurp($c->node($outside)->{log}), qr/due to timeout/, 'the subscriber receives keepalives');

$c->kill_all(1);
$c->signal_receivers('TERM', 1);
$c->signal_receivers('CONT', 1);
$c->wait_for(sub { my $p = $c->primary; $p && $p != 1 && $c->write_ok($p) }, 60, 'another primary');
my $p = $c->primary;
is($c->sql($p, 'SELECT count(*) FROM t'), '1', 'it does not have those rows');
$c->sql($p, 'INSERT INTO t SELECT generate_series(101, 110)');
$c->sql_becomes($outside, 'SELECT count(*), min(x), sum(x) FROM t', '11|1|1056', 'the subscriber has what the cluster has');
$c->becomes(sub { join(' ', QuantaConsumer::numbers($c, 'cdc')) }, join(' ', 1, 101 .. 110), 'so has pg_recvlogical');
is($c->sql($p, q{SELECT count(*) FROM pg_logical_slot_get_changes('called', NULL, NULL) WHERE data ~ 'INSERT'}), '11', 'a function returns all changes');
$receiver->finish;
$c->start(1);
$c->wait_complete;
pass('the old primary comes back');
done_testing();
