# Citus derives max_prepared_transactions from max_connections, which must not look like a pending change.
use strict;
use warnings;
use QuantaCitus qw(require_citus);
use QuantaCluster;
use QuantaRestart qw(roll everywhere);
use Test::More;

require_citus();
my $c = QuantaCluster->new_cluster(n => 3, conf => "shared_preload_libraries = 'citus, quantadb'\nmax_worker_processes = 24");

sub alter
{
	my ($name, $value) = @_;
	return ($c->sql_try(1, "SELECT string_agg(DISTINCT status, ', ') FROM quantadb_alter_system('$name', '$value')"))[ 1, 2 ];
}

like((alter('shared_preload_libraries', 'quantadb, citus'))[1], qr/22023: .*unless citus is first/, 'Citus must stay first');
alter('max_connections', 40);
is(roll($c, 1), 'completed||{}|', 'a restart that lowers max_connections completes');
is(everywhere($c, 'max_prepared_transactions'), '80 80 80', 'and lowers the derived limit');
is((alter('work_mem', '5MB'))[0], 'applied', 'no change remains pending');

done_testing();
