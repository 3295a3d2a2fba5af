# With the route auto, a read on the primary is strict by default.  If that is cut off, the read waits for the next one.
use strict;
use warnings;
use QuantaNet;
use QuantaAsyncSession;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(message query parse sync);
use Test::More;

my $net = QuantaNet->new(3);
my $c = QuantaCluster->new_cluster(net => $net,
	conf => "quantadb.router_timeout = 10min\nquantadb.read_timeout = 10min");
$c->await_routers(1);
$c->sql(1, $_) for 'CREATE TABLE t AS SELECT 1 AS x; CREATE TABLE wider (x int)',
  q{SELECT quantadb_set('failover_timeout', '4s')};
my ($early, $late, $migrated, $described, $explained) = map { QuantaAuto->new($c, 1) } 1 .. 5;
my ($strict, $session) = map { QuantaAuto->new($c, 1, 'read_consistency=session') } 1, 2;
my $direct = QuantaAsyncSession->new(@{ $c->node(1) }{qw(host sql)}, database => 'postgres',
	'quantadb.read_consistency' => 'strict');

# The router does not offer EXECUTE to a replica.
$_->sql('PREPARE r AS TABLE t') for $early, $late, $strict, $session;
$strict->sql('SET quantadb.read_consistency = strict');
$described->sql('PREPARE w AS TABLE wider');
my $read = query('EXECUTE r');
sub answer_with { my ($x) = @_; return "T D:$x C:SELECT 1 Z:I" }

# Nothing has asked for a lease yet, so the primary cannot confirm this read before it is fenced either.
$net->isolate(1);
$early->put($read);
my $change = 'UPDATE t SET x = 2; CREATE TABLE IF NOT EXISTS added (); ALTER TABLE wider ADD IF NOT EXISTS y int';
$c->wait_for(sub { grep { ($c->sql_try($_, $change, timeout => 30))[0] == 0 } 2, 3 }, 90, 'the next primary commits');
$c->wait_for(sub { $c->state_now(1) eq 'fenced' }, 30, 'the former primary is fenced');
$_->put($read) for $late, $strict;
$migrated->put(query('PREPARE a AS TABLE added'));

# A Close of a named statement keeps a request from the replicas.
$described->put(message('C', "Snone\0"), message('D', "Sw\0"), sync);
$explained->put(query('EXPLAIN (VERBOSE, COSTS off) TABLE wider'));
is($session->put($read)->answer, answer_with(1), 'the level session accepts the former primary');
is($direct->put(parse('', 'TABLE wider'), message('D', "S\0"), sync)->answer, 'E:55000 Z:I',
	'a strict session without a router gets no description from it');
$net->heal;
is($early->answer, answer_with(2), 'a read that began before the fence runs on the next primary');
is($late->answer, answer_with(2), 'so does one that began after it');
is($strict->answer, answer_with(2), 'and one that asks for the level strict');
is($migrated->answer, 'C:PREPARE Z:I', 'a new table is found');
is($described->answer, '3 t E:0A000 Z:I', 'a description comes from the next primary, where the result has changed');
like($explained->answer, qr/Output: x, y /, 'and so does a plan');

# With asynchronous durability, only a session that has asked for the level strict waits for a quorum.
my $primary = $c->await_primary;
my $closes = q{SELECT count(*) FROM quantadb_journal WHERE event = 'membership_close'};
for my $i ($c->all_but($primary))
{
	# After its rewind, the former primary can have all the WAL before it has a receiver.
	$c->wait_for(sub { $c->state($i) eq 'replica' }, 120, "n$i streams");
	$c->wait_replayed($i, $primary, 120);
}
my $before = $c->sql($primary, $closes);
$c->sql($primary, q{SELECT quantadb_set('durability', 'async')});
$c->wait_for(sub { $c->sql($primary, $closes) > $before }, 30, 'commits are asynchronous');
my ($default, $asking) = map { QuantaAuto->new($c, $primary, @$_) } [], ['read_consistency=strict'];
$_->sql('PREPARE r AS TABLE t') for $default, $asking;
$asking->sql(q{SET quantadb.read_timeout = '500ms'});
my @receivers = map { $c->sql($_, 'SELECT pid FROM pg_stat_wal_receiver') } $c->all_but($primary);
$c->signal('STOP', @receivers);
$c->sql($primary, 'UPDATE t SET x = 3');
is($default->put($read)->answer, answer_with(3), 'with async, the default level shows a commit that no quorum has');
like($asking->put($read)->answer, qr/^E:55000 /, 'and the level strict does not');
$c->signal('CONT', @receivers);
$asking->sql('RESET quantadb.read_timeout');
is($asking->put($read)->answer, answer_with(3), 'until a quorum has it');
done_testing();
