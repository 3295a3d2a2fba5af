# One voter has a commit that the primary had not flushed when it lost power.  That voter is down while the
# other two continue.  The commit was never acknowledged, so the voter discards it and rejoins.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use ChaosDisk;
use QuantaCluster;
use Test::More;

# The primary must not step down because of a delayed sync.
my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.send_unflushed = on\nquantadb.stall_timeout = 0\n",
	env => sub { ChaosDisk::environment(@_, "$FindBin::Bin/../../chaos") });
my $old = $c->primary;
my ($ahead, $away) = $c->all_but($old);
$c->sql($old, 'CREATE TABLE t (x int)');

# The client's catalog lookups must not prune a page.  Its image can end in zeros, and is then sent only after the flush.
$c->sql($old, 'VACUUM');
$c->sql($old, 'INSERT INTO t VALUES (1)');
$c->wait_replayed($ahead, $old);
$c->kill_all($away);

ChaosDisk::begin($c);
ChaosDisk::order($c, $old, 'set', 'path=pg_wal', 'sync_delay_ms=12000');
my $client = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-d', $c->conninfo($old), '-c', 'INSERT INTO t VALUES (2)' ],
	'<', \undef, '>', \my $out, '2>', \my $err);
$c->wait_for(sub { $c->sql($ahead, 'SELECT count(*) FROM t') eq '2' }, 40, "n$ahead has the commit");
$c->kill_all($old);
$c->kill_all($ahead);
note(ChaosDisk::order($c, $old, 'lose', 0));
$client->finish;
unlike($out, qr/INSERT/, 'the client was told nothing');

ChaosDisk::order($c, $old, 'set', 'sync_delay_ms=0');
$c->start($_) for $old, $away;
my $new = $c->await_primary;
is($c->sql($new, 'SELECT string_agg(x::text, \' \') FROM t'), '1', 'two of three go on without it');
$c->sql($new, 'INSERT INTO t VALUES (3)');

$c->start($ahead);
$c->wait_for(sub { $c->state($ahead) eq 'replica' }, 90, "n$ahead follows");
$c->wait_replayed($ahead, $new);
is($c->sql($ahead, 'SELECT string_agg(x::text, \' \' ORDER BY x) FROM t'), '1 3', 'it has what the others have');
# Internal commits, such as event notifications, may be discarded along with it.
like($c->sql($ahead, 'SELECT * FROM quantadb_lost_writes WHERE transactions >= 1'), qr/INSERT 1\b/, 'and says what it has given up');

done_testing();
