# The primary dies in the middle of a WAL record that spans several segments.  The standbys have the
# incomplete record, and still follow the new primary.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
$c->sql(1, 'CREATE TABLE t (id int)');
my $begin = $c->sql(1, 'SELECT pg_current_wal_insert_lsn()');
my ($out, $err) = ('', '');
my $long = IPC::Run::start([ ($ENV{PG_BINDIR} || '/usr/lib/postgresql/15/bin') . '/psql', '-X', '-q', '-d', $c->conninfo(1),
		'-c', q{SELECT pg_logical_emit_message(false, 'x', repeat('x', 700000000))} ], '<', \undef, '>', \$out, '2>', \$err);
$c->wait_for(sub { $c->sql(2, "SELECT pg_last_wal_receive_lsn() >= '$begin'::pg_lsn + 20000000") eq 't' }, 60, 'n2 has the beginning of the record');
$c->kill_all(1);
eval { $long->finish };
my $p = $c->await_primary;
my ($other) = grep { $_ != 1 && $_ != $p } $c->all;
$c->wait_for(sub { $c->state($other) eq 'replica' }, 60, "n$other streams");
$c->sql($p, 'INSERT INTO t VALUES (1)');
$c->wait_replayed($other, $p);
is($c->sql($other, 'SELECT count(*) FROM t'), 1, 'the other replica has what the new primary writes');
$c->start(1);
$c->wait_for(sub { $c->state(1) eq 'replica' }, 90, 'n1 streams');
$c->wait_replayed(1, $p);
is($c->sql(1, 'SELECT count(*) FROM t'), 1, 'and so has the old one');
is($c->sql($p, q{SELECT count(*) FROM quantadb_journal WHERE event ~ 'clone'}), '0', 'nobody was cloned');
done_testing();
