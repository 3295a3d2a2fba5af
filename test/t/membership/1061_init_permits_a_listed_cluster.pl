# A blank voter that has the extension waits for a permission, and quantadb_init() takes its place.
use strict;
use warnings;
use QuantaBootstrap;
use Test::More;

my $c = QuantaBootstrap->new(n => 1, voters => [1], unpermitted => 1);
$c->create_with_data(1, 'CREATE EXTENSION quantadb');
$c->await_reason(1, qr/all listed servers are blank/, 'a blank voter waits');
$c->sql(1, q{SELECT quantadb_init('shop')});
is($c->await_cluster(1), 1, 'quantadb_init() needs no other permission');
done_testing();
