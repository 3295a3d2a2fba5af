# A new cluster has the current cluster version, so a server of 0.5.0 is told which release to install.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.5.0/bin/postgres';
plan(skip_all => 'release 0.5.0 needs the history of this checkout') if !-e $old;

my $c = QuantaCluster->new(n => 2);
$c->create_first;
$c->init(1);
$c->node(2)->{postgres} = $old;
$c->create_first(2);
$c->sql(2, 'CREATE EXTENSION quantadb');
like(($c->ask_join(2, 1))[2], qr/older release than the cluster version requires; install QuantaDB 0[.]6[.]0/,
	'the refusal names the release');
is($c->sql(1, 'SELECT count(*) FROM quantadb_nodes'), 1, 'and the server leaves no entry');

# If 0.5.0 is installed there nevertheless, it skips only the second of these, and not the commands that follow.
my $levels = q{SELECT substring(reason FROM '\d+') FROM quantadb_journal WHERE event = 'level' ORDER BY 1};
is($c->sql(1, $levels), "6\n7", 'the log passes through version 6');
done_testing();
