# A replayed transaction uses, closes and replaces statements that its new backend has yet to get.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(message query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf => "quantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min\nquantadb.switchover_grace = 50ms");
$c->await_routers;
$c->sql(1, 'CREATE SCHEMA shop; CREATE TABLE shop.orders AS SELECT 9 AS id');

my $s = QuantaSession->new($c, 3);
$s->sql('BEGIN; SET LOCAL search_path = shop; PREPARE orders AS TABLE orders; COMMIT');
$s->put((map { parse("s$_", "SELECT $_") } 1 .. 5), parse('begin', 'BEGIN'), parse('', 'SELECT 0'), sync)->answer;
is(join(', ', map { $s->put($_)->answer }
			execute('begin') . execute('') . sync, query('SET LOCAL search_path = shop; EXECUTE orders; SAVEPOINT a'),
			execute('missing') . execute('s1') . sync, query('ROLLBACK TO a; DEALLOCATE s2'),
			execute('s1') . message('C', "Ss3\0") . parse('s3', 'SELECT 33') . sync),
	'2 C:BEGIN 2 D:0 C:SELECT 1 Z:T, C:SET T D:9 C:SELECT 1 C:SAVEPOINT Z:T, E:26000 Z:E, C:ROLLBACK C:DEALLOCATE Z:T, 2 D:1 C:SELECT 1 3 1 Z:T',
	'a transaction uses earlier statements');

for my $target (2, 1)
{
	$c->promote($target);
	$c->wait_complete;
	is($s->put(execute('s3'), execute('s4'), execute('orders'), sync)->answer, '2 D:33 C:SELECT 1 2 D:4 C:SELECT 1 2 D:9 C:SELECT 1 Z:T',
		"it is replayed on n$target");
}
is($s->sql(q{COMMIT; SELECT string_agg(name, ' ' ORDER BY name) FROM pg_prepared_statements}), 'begin orders s1 s3 s4 s5', 'and leaves the right statements');
is($s->put(execute(''), sync)->answer, 'E:26000 Z:I', 'without the unnamed one');
done_testing();
