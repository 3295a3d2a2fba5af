# PostgreSQL accepts a location below pg_tblspc with a warning.  A rewind must not take it for a tablespace that the
# primary lacks, and a clone must not fill it, because it replaces pg_tblspc.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
my $node = $c->node(1);

# Each server resolves this path to its own data directory, as if it had a machine to itself.
QuantaCluster::run_ok(@{ $node->{enter} }, 'mkdir', "$node->{data}/pg_tblspc/space");
$c->sql(1, $_)
  for q{CREATE TABLESPACE space LOCATION '/proc/self/cwd/pg_tblspc/space'},
  'CREATE TABLE far (k int, v int) TABLESPACE space', 'INSERT INTO far SELECT generate_series(1, 2000), 1',
  'CHECKPOINT';
$c->wait_replayed($_, 1) for 2, 3;

# Does the node survive the step, and log this?
sub completes
{
	my ($i, $pattern) = @_;
	$c->wait_for(sub { $c->log_of($i) =~ /applying \d+ steps.*($pattern|FATAL:  \[(storage|failover)\])/s }, 120,
		"n$i applies its plan");
	return $c->log_of($i) !~ /FATAL:  \[(storage|failover)\]/;
}

my $p = $c->diverge(1, 'DELETE FROM far WHERE k < 100', 'CHECKPOINT');
$c->pg_ctl(1, '-W', '-l', $node->{log}, 'start') or die 'could not start n1';
ok(completes(1, 'Stream connected'), 'the former primary is rewound') or die "n1 is lost\n";
$c->wait_complete;
is($c->sql(1, 'SELECT sum(v) FROM far'), 2000, 'and has its rows');

my $standby = 5 - $p;
$c->sql($standby, "SELECT quantadb_reclone('n$standby')");
ok(completes($standby, 'Stream connected'), 'a standby is cloned') or die "n$standby is lost\n";
$c->wait_complete;
is($c->sql($standby, 'SELECT sum(v) FROM far'), 2000, 'and has its rows');
like($c->sql($standby, q{SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'space'}),
	qr{/n$standby/quantadb_tablespaces/}, 'in another directory');

done_testing();
