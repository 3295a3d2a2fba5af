# A session that asks for a replica never sees older data than before, and never writes.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.router_timeout = 2min\n");
$c->await_routers;
$c->sql(1, q{CREATE TABLE t (x int); CREATE SEQUENCE s; SELECT setval('s', 1000)});
$c->sql(1, 'CREATE DATABASE shop');
$c->wait_replayed($_, 1) for 2, 3;
my @replica = (options => '-c quantadb.route=replica');
my $ask = q{SELECT count(*), current_setting('quantadb.node_name') FROM t};
my $reader;
$c->wait_for(sub { $reader = QuantaSession->new($c, 3, @replica); $reader->sql($ask) eq '0|n2' }, 60, 'a session reads on n2');

$c->sql(3, 'SELECT pg_wal_replay_pause()');
$c->sql_becomes(3, 'SELECT pg_get_wal_replay_pause_state()', 'paused', 'replay on n3 is paused');
$c->sql(1, 'INSERT INTO t VALUES (1)');
$c->wait_replayed(2, 1);
is($reader->sql($ask), '1|n2', 'the session sees a row that n3 lacks');
$c->stop(2);
is($reader->sql($ask), '1|n1', 'it moves to the primary, and not to n3');

my $direct = do { local @{ $c->node(3) }{qw(host router)} = @{ $c->node(1) }{qw(host sql)}; QuantaSession->new($c, 3, @replica) };
for my $s ($reader, $direct)
{
	is($s->sql('SHOW transaction_read_only'), 'on', 'on the primary its transactions are read-only');
	like($s->ask($_), qr/E:25006 Z:I$/, "refused: $_")
	  for q{SELECT setval('s', 1)}, q{SET TRANSACTION READ WRITE; SELECT nextval('s')}, 'DROP DATABASE shop', 'VACUUM t';
}
is($c->sql(1, 'SELECT last_value FROM s'), 1000, 'the sequence is unchanged');
is((QuantaCluster::psql($c->conninfo(1) . ' dbname=shop', 'SELECT 1'))[1], 1, 'and so is the database');
like(eval { QuantaSession->new($c, 3, options => "-c\xc2\xa0quantadb.route=replica") } // $@, qr/FATAL:42601/,
	'a no-break space in the option does not lead to a session that may write');
done_testing();
