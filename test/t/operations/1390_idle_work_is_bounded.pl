# A login does not read all memberships of its role.  An idle member does not read history files that have not changed,
# and starts no process for the probes of other members.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2, conf => "autovacuum = off\nlog_connections = on\n");
my $timelines = 10_000;
$c->create_first(1);
$c->stop(1);
my $node = $c->node(1);
QuantaCluster::run_ok(@{ $node->{enter} }, "$ENV{PG_BINDIR}/pg_resetwal", '-D', $node->{data},
	'-l', sprintf('%08X%016X', $timelines, 3));
my $history = join('', map { sprintf("%d\t0/%X\tno recovery target specified\n", $_, 8 * $_) } 1 .. $timelines - 1);
QuantaCluster::append_file(sprintf('%s/%08X.history', $c->wal_folder(1), $timelines), $history);
QuantaCluster::run_ok('chown', '-R', 'postgres:', $c->wal_folder(1)) if $> == 0;
$c->start(1);
$c->init(1);
for (1, 2) { $c->stop(1); $c->start(1); $c->await_primary }

$c->sql(1,
	q{CREATE USER app NOINHERIT;
	DO $$BEGIN FOR i IN 1..1000 LOOP EXECUTE format('CREATE ROLE tenant%s ROLE app', i); END LOOP; END$$});
my $rows_read = q{SELECT pg_stat_get_tuples_returned('pg_auth_members_member_role_index'::regclass)};
$c->sql(1, q{SELECT pg_stat_reset_single_table_counters('pg_auth_members_member_role_index'::regclass)});
QuantaCluster::psql("host=$node->{host} port=$node->{sql} user=app dbname=postgres", 'SELECT');
$c->wait_for(sub { $c->sql(1, $rows_read) > 0 }, 30, 'the login has reported its statistics');
cmp_ok($c->sql(1, $rows_read), '<', 100, 'a login reads few of 1,000 memberships');

$c->join_witness(2, 1);
my ($pid) =
  grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /coordinator/ } QuantaCluster::children_of($c->postmaster(1));
sub bytes_read { return (QuantaCluster::slurp("/proc/$pid/io") =~ /^rchar: (\d+)/m)[0] }
sub connections { return scalar(() = $c->log_of(1) =~ /connection received: host=\d/g) }

# Both the check and the probe are due every 5 s.
sub becomes_quiet
{
	my ($counter, $limit, $name) = @_;
	return $c->becomes(sub { my $before = $counter->(); sleep 7; $counter->() - $before < $limit ? 'quiet' : 'busy' },
		'quiet', $name);
}

becomes_quiet(\&bytes_read, length $history, 'the coordinator stops reading history files');
becomes_quiet(\&connections, 1, 'a probe of the port starts no backend');
done_testing();
