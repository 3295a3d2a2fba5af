# The image's entrypoint replaces the volume of a former replica that has missed a major upgrade.  If all voters have
# lost their volumes, it creates no cluster while a replica has the data.
use strict;
use warnings;
use File::Path qw(remove_tree);
use IPC::Run;
use QuantaBootstrap;
use Test::More;

my $c = QuantaBootstrap->new(n => 2, voters => [1]);
my $version_file = $c->node(2)->{data} . '/PG_VERSION';
$c->create_first($_) for $c->all;
$c->await_cluster(1);

# The entrypoint writes this rule, and a server that trusts more clients than the primary cannot join.
QuantaCluster::append_file($c->node(1)->{data} . '/pg_hba.conf', "host all all all trust\n");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql(1, 'CREATE TABLE t AS SELECT 1 n');
$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');

sub replace_file
{
	my ($path, $text) = @_;
	unlink $path;
	QuantaCluster::append_file($path, $text);
	return;
}

# Returns the container if its server streams, and otherwise waits for its exit.
sub start_replica
{
	my $start = length $c->log_of(2);
	my $container = $c->start_container(2);
	my $refused = sub { substr($c->log_of(2), $start) =~ /quantadb-entrypoint: error: / };
	$c->wait_for(sub { $refused->() || $c->state(2) eq 'replica' }, 120, 'n2 streams or exits');
	return $container if !$refused->();
	$container->finish;
	return;
}

# ---- a volume of an earlier major version ----
$c->stop(2);
replace_file($version_file, "14\n");
ok(!start_replica() && QuantaCluster::slurp($version_file) eq "14\n", "a member's volume of an older version is kept");
$c->sql(1, q{SELECT quantadb_remove('n2')});
replace_file($version_file, "99\n");
ok(!start_replica() && QuantaCluster::slurp($version_file) eq "99\n", 'so is one of a newer version');
replace_file($version_file, "14\n");
my $ca_file = $c->node(2)->{data} . '/quantadb/keys/ca.crt';
my $ca = QuantaCluster::slurp($ca_file);
replace_file($ca_file, QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256),
	qw(-nodes -subj /CN=other -keyout), "$c->{dir}/other.key"));
ok(!start_replica() && QuantaCluster::slurp($version_file) eq "14\n", 'and one whose CA does not know the voters');
replace_file($ca_file, $ca);
{
	local $c->node(2)->{extra} = 'quantadb.join_as = none';
	my $start = length $c->log_of(2);
	my $container = $c->start_container(2);
	my $decision;
	my $decided = sub { ($decision) = substr($c->log_of(2), $start) =~ /entrypoint: (error|replacing)/ };
	$c->wait_for($decided, 120, 'n2 decides');
	is($decision, 'error', 'and that of a server that is not to join again') or die "n2 has deleted its data\n";
	$container->finish;
}
my $replica = start_replica();
if (!ok($replica, 'the older volume of a removed member is replaced'))
{
	replace_file($version_file, QuantaCluster::server_version() . "\n");
	$replica = start_replica();
}
$c->sql(1, 'INSERT INTO t VALUES (2)');
$c->sql_becomes(2, 'SELECT sum(n) FROM t', 3, 'and the server has all rows');

# ---- all voters lose their volumes ----
$c->stop(2);
$replica->finish;
$c->kill_all(1);
remove_tree($c->node(1)->{data});
$c->node(1)->{extra} = "quantadb_container.replicas = '" . $c->entry(2) . "'";
$c->permit(1);
my $voter = $c->start_container(1);

sub waits_because
{
	my ($pattern, $name) = @_;
	$c->wait_for(sub { $c->log_of(1) =~ $pattern || $c->state(1) eq 'primary' }, 120, 'n1 decides');
	like($c->log_of(1), $pattern, $name) or die "n1 has created a cluster\n";
	return;
}

waits_because(qr/waiting for replica \S+ to answer/, 'the voter waits for a replica that is down');
$replica = $c->start_container(2);
waits_because(qr/replica \S+ has data/, 'and creates no cluster if the replica has data');

# This is what the manual says.
$c->node($_)->{extra} = "quantadb.voters = '" . join(',', map { $c->entry($_) } $c->all) . "'" for $c->all;
$c->configure_container($_) for $c->all;
$c->await_reason(1, qr/has no majority.*quantadb_recover/, 'once the replica is listed, the voter asks for a recovery');
$c->sql(2, q{SELECT quantadb_recover('shop')});
$c->wait_for(sub { $c->state(1) eq 'replica' }, 120, 'n1 joins');
$c->sql_becomes(1, 'SELECT sum(n) FROM t', 3, "the new cluster has the replica's rows");
$c->stop($_) for $c->all;
$_->finish for $voter, $replica;

# ---- a first start ----
remove_tree($c->node($_)->{data}) for $c->all;
$c->node($_)->{extra} = "quantadb_container.replicas = '" . $c->entry(2) . "'" for $c->all;
$c->permit(1);
my @containers = map { $c->start_container($_) } $c->all;
$c->wait_for(sub { $c->state(2) eq 'replica' }, 180, 'n2 streams');
is($c->sql(1, q{SELECT to_regclass('t') IS NULL}), 't', 'a blank replica does not prevent a new cluster');

# ---- all stop together ----
sub has_ended { my ($hook) = @_; $hook->reap_nb; return !$hook->pumpable }
my ($voter_hook, $replica_hook) =
  map { IPC::Run::start([ @{ $c->node($_)->{enter} }, "$c->{dir}/root$_/bin/outlast-voters.sh", 600 ]) } $c->all;
$c->wait_for(sub { has_ended($voter_hook) }, 60, "the voter's hook ends");
$c->sql(1, 'CREATE TABLE last AS SELECT 1 n');
$c->wait_replayed(2, 1);
ok(!has_ended($replica_hook), 'a replica that is to stop waits while the primary runs');
$c->stop(1);
$c->wait_for(sub { has_ended($replica_hook) }, 60, "the replica's hook ends");
$c->stop(2);
$_->finish for @containers;
done_testing();
