# A primary that may have been replaced shows no rows, and neither does a replica whose lag is limited and unknown.
# The status views still work, and so does quantadb_recover().
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
$c->sql(1, $_) for 'CREATE TABLE t AS SELECT 1 x', q{SELECT lo_from_bytea(1020, 'a')},
  'CREATE TABLE owned (x int); ALTER EXTENSION plpgsql ADD TABLE owned';
$c->wait_replayed($_, 1) for 2, 3;

sub answer
{
	my ($i, $sql) = @_;
	my ($code, $out, $err) = $c->sql_try($i, $sql);
	return $code ? $err : $out;
}

sub direct
{
	my (@parameters) = @_;
	local $c->node(1)->{router} = $c->node(1)->{sql};
	return QuantaSession->new($c, 1, @parameters);
}

sub limited { my ($i, $limit) = @_; return answer($i, "SET quantadb.max_read_lag = '$limit'; TABLE t") }

$c->becomes(sub { limited(2, $_) }, 1, "a current replica answers within $_") for '1MB', '1h';

# ---- the coordinator cannot raise the fence ----
$c->sql(1, 'SELECT quantadb_pause()');
$c->sql(1, q{SELECT quantadb_set('failover_timeout', '1min')});
my $session = direct();
my $waiting = q{SELECT count(*) FROM pg_stat_activity WHERE query = 'TABLE t' AND wait_event_type = 'Extension'};
my $hung = $c->hang_worker(1, 'coordinator');
$c->wait_for(sub { $c->state_now(1) eq 'fenced' }, 30, 'the confirmation by a majority expires');
$session->put(query('TABLE t'));
$c->sql_becomes(1, $waiting, 1, 'a read waits when no majority has confirmed the primary lately');
kill 'CONT', $hung;
is($session->answer, 'T D:1 C:SELECT 1 Z:I', 'and continues when one has');
$c->wait_complete;
$c->be_patient(1);

# ---- the primary is alone ----
$c->stop($_) for 2, 3;
$c->wait_for(sub { $c->state(1) eq 'fenced' }, 30, 'n1 is fenced');
my %refused = map { $_ => direct()->put(query($_)) } 'TABLE t', 'COPY t TO STDOUT', 'EXPLAIN TABLE t', 'TABLE owned',
  'SELECT lo_get(1020)', 'DO $$ BEGIN PERFORM FROM t; END $$';
my @replica = (options => '-c quantadb.route=replica');
$refused{'a session for a replica with a lag limit'} =
  direct(@replica, 'quantadb.max_read_lag' => '1h')->put(query('TABLE t'));
is(direct(@replica)->sql('TABLE t'), 1, 'a session for a replica accepts old rows');
is(answer(1, 'SET quantadb.read_if_fenced = on; TABLE t'), 1, 'any session can ask for them');
is(answer(1, 'SELECT count(*) FROM quantadb_nodes, pg_class WHERE oid = 1259'), 3, 'status views and catalogs work');
is($refused{$_}->answer, 'E:25006 Z:I', "a fenced primary refuses $_") for sort keys %refused;

# ---- a replica is alone ----
$c->kill_all(1);
$c->start(2);
$c->becomes(sub { answer(2, 'TABLE t') }, 1, 'a replica without a primary answers');
like(limited(2, $_), qr/55000.*lag is unknown/s, "but not within $_") for '1MB', '1h';
like(answer(2, "SET quantadb.max_read_lag = '1h'; $_"), qr/55000/, "nor for $_")
  for 'TABLE owned', 'SELECT lo_get(1020)';

$c->start(1);
$c->wait_for(sub { ($c->sql_try(1, 'SELECT quantadb_resume()'))[0] == 0 }, 60, 'a majority is back');
my $primary = $c->await_primary;
my $replica = 3 - $primary;
$c->becomes(sub { limited($replica, '1MB') }, 1, 'the lag is known again');
$c->freeze($primary);
$c->becomes(sub { limited($replica, '1MB') }, qr/lag is unknown/, 'until the heartbeats end');
$c->kill_all($replica);
$c->thaw($primary);

$c->wait_for(sub { $c->state($primary) eq 'fenced' }, 30, 'the primary is fenced');
$c->becomes(sub { answer($primary, q{SELECT quantadb_recover('shop')}) }, qr/^[\da-f-]{36}$/, 'it can be recovered');
$c->becomes(sub { $c->state($primary) }, 'primary', 'and is the primary again');
is(answer($primary, 'TABLE t'), 1, 'which shows its rows');
done_testing();
