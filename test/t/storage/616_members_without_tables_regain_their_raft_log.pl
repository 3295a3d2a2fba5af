# A witness and a router member get their Raft logs back from the others (I31), and the witness then votes.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaCluster;
use QuantaFiles;
use Test::More;

my $c = QuantaCluster->new(n => 4);
my $can_lose = 'SELECT can_lose FROM quantadb_status()';

sub own { my ($i) = @_; return $c->node($i)->{data} . '/quantadb_witness/pg_replslot/quantadb' }

$c->create_first($_) for 1, 4;
$c->init(1);
$c->join_copy(2);
$c->join_witness(3, 1);
$c->sql(4, 'CREATE EXTENSION quantadb');
my ($code, undef, $err) = $c->ask_join(4, 1, token => $c->sql(1, q{SELECT quantadb_join_token('router')}));
die "quantadb_join on n4: $err" if $code != 0;
$c->becomes(sub { $c->witness_state(4) }, 'router', 'a router member');
$c->sql_becomes(1, $can_lose, 1, 'and three voters');
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
is($c->sql(1, q{SELECT count(*) FROM quantadb_journal WHERE event ~ 'damage|lost'}), 0, 'joining is no damage');

$c->stop($_) for 3, 4;
flip_bit(own(3) . "/$_") for qw(pgsql_tmp_raft/raft.log promise identity);
remove_tree(own(4) . '/pgsql_tmp_raft');
$c->start($_) for 3, 4;
$c->sql_becomes(1, q{SELECT string_agg(DISTINCT node, ' ') FROM quantadb_journal
	WHERE event = 'damage_repaired' AND reason ~ 'quantadb/pgsql_tmp_raft'}, 'n3 n4', 'both are repaired');
$c->sql_becomes(1, $can_lose, 1, 'the witness counts again');

flip_bit(own(3) . '/promise');
$c->kill_all(1);
is($c->await_primary, 2, 'and elects a primary, although its promise was damaged just before');
is($c->sql(2, 'SELECT x FROM t'), 1, 'which has the commit');

# A member reports a missing worker only after its first 10 s.
$c->wait_for(sub { $c->sql(4, q{SELECT now() - pg_postmaster_start_time() > '15 s'}) eq 't' }, 30, 'n4 is older');
$c->sql_becomes(2, q{SELECT cause FROM quantadb_problems WHERE node = 'n4' AND severity <> 'notice'}, '',
	'the router member has no fault, although it runs no streamer');

done_testing();
