# Every alert has a runbook section, every SQL statement in the runbook runs, and its procedures for
# a cluster without a primary restore writes.
use strict;
use warnings;
use FindBin;
use QuantaCluster;
use Test::More;

my $docs = "$FindBin::RealBin/../../../docs";
my $runbook = QuantaCluster::slurp("$docs/runbook.md");
my $alerts = QuantaCluster::slurp("$docs/../packaging/monitoring/alerts.yml");
my @alerts = $alerts =~ /- alert: (\w+)/g;
is_deeply([ $runbook =~ /^## (Quantadb\w+)$/mg ], \@alerts, 'each alert has a section');
is_deeply([ $alerts =~ m{runbook: docs/runbook\.md#(\S+)}g ], [ map { lc } @alerts ], 'and links to it');

my @statements = map { /(\S.*?);$/msg } $runbook =~ /^```sql\n(.*?)^```/msg;
my $changes = qr/^ALTER|^SELECT (?:quantadb_|pg_reload_conf|pg_drop_)/;
my %unused = map { $_ => 1 } grep { /$changes/ } @statements;
my @queries = grep { !/$changes/ } @statements;

my $c = QuantaCluster->new_cluster(n => 3);
is(($c->http(1, '/runbook'))[1], $runbook, 'the server has the current runbook');

# Run the runbook's statement that contains this text.
sub run
{
	my ($i, $text) = @_;
	my ($statement) = grep { index($_, $text) >= 0 } @statements or die "the runbook has no statement with \"$text\"";
	delete $unused{$statement};
	return $c->sql($i, $statement);
}

sub queries_work
{
	my ($i, $where) = @_;
	my ($status, undef, $errors) = $c->sql_try($i, join(";\n", @queries));
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is("$status$errors", '0', scalar(@queries) . " queries run on $where");
}

sub triage { my ($i, $want, $name) = @_; return $c->becomes(sub { run($i, 'AS needed') }, $want, $name) }

$c->sql(1, "SELECT pg_create_physical_replication_slot('cdc', true)");
queries_work(1, 'the primary');
queries_work(2, 'a standby');
triage(1, 'n1|primary|n1|f|3|2', 'a healthy cluster');
like(run(1, 'FROM pg_replication_slots, quantadb_nodes'), qr/^cdc\|f\|\d+ \w+$/m, 'WAL retained by a slot is listed');
run(1, $_) for 'pg_drop_replication_slot', "'webhooks', ''";
run(2, "quantadb_promote('n2')");
is($c->await_primary, 2, 'a switchover');
$c->wait_complete;
$c->promote(1);
$c->wait_complete;

# The primary dies while failover is paused and neither standby is eligible.
$c->sql($_, 'ALTER SYSTEM SET quantadb.priority = 0') for 2, 3;
$c->sql($_, 'SELECT pg_reload_conf()') for 2, 3;
$c->sql_becomes(2, 'SELECT count(*) FROM quantadb_nodes WHERE priority = 0', '2', 'both standbys have priority 0');
$c->sql(1, "SELECT quantadb_set('open_timeout', '2s')");
run(1, 'quantadb_pause');
$c->kill_all(1);
triage(2, qr/\|t\|2\|2$/, 'failover is paused');
run(2, 'quantadb_resume');
$c->becomes(sub { run(2, 'FROM quantadb_journal ORDER BY') }, qr/\|no_candidate\|/, 'no node can be promoted');
queries_work(2, 'a standby without a primary');
$c->sql(2, "SELECT quantadb_set('open_timeout', '30s')");
run(3, $_) for 'quantadb.priority = 100', 'pg_reload_conf';
is($c->await_primary, 3, 'raising a priority ends the outage');
$c->start(1);
run(2, $_) for 'quantadb.priority = 100', 'pg_reload_conf';
$c->wait_complete;
$c->sql_becomes(3, 'SELECT count(*) FROM quantadb_nodes WHERE eligible', '3', 'all nodes are eligible again');
run(2, 'force => true');
is($c->await_primary, 2, 'a forced promotion');
$c->wait_complete;

# n3 is lost and removed.  Then n2 is lost too, which leaves no majority.
run(2, $_) for "'failover_timeout'", "'lease_duration'";
$c->kill_all(3);
$c->becomes(sub { run(2, 'WHERE NOT connected') }, qr/^n3\|/, 'the lost member is listed');
run(2, 'quantadb_remove');
$c->sql_becomes(1, 'SELECT count(*) FROM quantadb_nodes', '2', 'and removed');
$c->kill_all(2);
triage(1, qr/\|f\|1\|2$/, 'the majority is down');
queries_work(1, 'a node without a majority');
run(1, 'quantadb_recover');
$c->becomes(sub { run(1, 'SELECT state FROM quantadb_status()') }, 'primary', 'the survivor becomes the primary');
ok($c->write_ok(1), 'and accepts writes');

is(join('; ', sort keys %unused), '', 'no statement of the runbook was left out');
done_testing();
