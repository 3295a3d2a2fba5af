# quantadb_dissolve() names a standby's slot as Patroni would, which drops slots that it does not know.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $name = "Db-1.x+\xC3\x9C" . ('@' x 12);
my $c = QuantaCluster->new(n => 2, conf_of => sub { $_[0] == 2 ? "quantadb.node_name = '$name'\n" : '' });
$c->create_first(1);
$c->init(1);
$c->join_copy(2, 1);

my $slot = substr('db_1_xu0043u0252' . ('u0064' x 12), 0, 63);
$c->sql_becomes(1, q{SELECT statement FROM quantadb_dissolve('user=postgres', dry_run => true) WHERE step = 1}, qr/, '$slot'\);\z/,
	'other characters become their code points, and the name is cut to fit');

done_testing();
