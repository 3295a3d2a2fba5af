# The primary ends the transactions of a router whose machine has vanished, with default settings.
use strict;
use warnings;
use QuantaNet;
use QuantaAddress;
use QuantaSession qw(query);
use Test::More;

my $net = QuantaNet->new(3);
my $c = QuantaAddress->new($net)->{cluster};
$c->sql(1, 'CREATE TABLE t (x int PRIMARY KEY)');
$c->await_routers(1);

sub through
{
	my ($i) = @_;
	return QuantaAsyncSession->new($net->host($i), QuantaAddress::PORT, database => 'postgres');
}

my $waits = 'SELECT count(*) FROM pg_stat_activity WHERE wait_event =';
my $slow = through(3)->put(query(q{SELECT repeat('x', 100000) FROM generate_series(1, 300)}));
$c->sql_becomes(1, "$waits 'ClientWrite'", 1, 'a client of another router does not read its response');

my ($idle, $busy, $wordy, $blocker) = map { through($_) } 2, 2, 2, 1;
$idle->sql('BEGIN; INSERT INTO t VALUES (1)');
$blocker->sql('SELECT pg_advisory_lock(1)');
$busy->sql(q{BEGIN; INSERT INTO t VALUES (2) RETURNING repeat('x', 100000)});
$busy->put(query('SELECT pg_advisory_xact_lock_shared(1)'));
$wordy->sql('BEGIN; INSERT INTO t VALUES (3)');
$wordy->put(query(q{SELECT repeat('x', 100000) FROM pg_advisory_xact_lock_shared(1)}));
$c->sql_becomes(1, "$waits 'advisory'", 2, 'statements are running');

# TCP sends no keepalive while data is unacknowledged.
my @links = ($net->enter(1), 'ss', '-Htn', 'state', 'established', 'dst', $net->host(2), 'sport', $c->node(1)->{sql});
$c->wait_for(sub { QuantaAddress::output_of(@links) !~ /^\d+\s+[1-9]/m }, 30, 'the router acknowledges the response');
$net->unplug(2);
$blocker->sql('SELECT pg_advisory_unlock(1)');
my $insert = sub { ($c->sql_try(1, "SET lock_timeout = '60s'; INSERT INTO t VALUES ($_[0])"))[2] };
is($insert->(1), '', 'another session can insert the row of an idle transaction');
is($insert->(2), '', 'and that of one whose response was never acknowledged');
is($insert->(3), '', 'even if that response was long');
is(substr($slow->answer, -16), 'C:SELECT 300 Z:I', 'the slow client has kept its session meanwhile');
done_testing();
