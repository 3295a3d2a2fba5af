# "quantadb-backup branch" makes a writable copy of a running or stopped member.  The original keeps running,
# and the branch reaches none of its archive, tablespaces, subscriptions, links, webhooks and members.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;
use WebhookReceiver;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
my $c = QuantaCluster->new(n => 2, conf => "autovacuum = off\n");
my $backups = QuantaBackup->new($c);
my $dir = $c->{dir};
my $remote = QuantaCluster->new_cluster(n => 1, conf => "wal_level = logical\n");
my $branches = QuantaCluster->new(n => 3);
my $hooks = WebhookReceiver->new(secret => 'secret');

# A branch needs four ports in a row.  These are below those that QuantaCluster gives out.
$branches->node($_)->{sql} = 9000 + 10 * $_ for $branches->all;

sub branch
{
	my ($i, $source) = @_;
	my $node = $branches->node($i);
	return $backups->run([ 'branch', $source, $node->{data}, $node->{sql} ]);
}

sub start_branch
{
	my ($i) = @_;
	my $data = $branches->node($i)->{data};
	unlink "$data/pg_hba.conf" or die "could not remove pg_hba.conf: $!";
	QuantaCluster::append_file("$data/pg_hba.conf", "local all all trust\nhost all all 127.0.0.1/32 trust\n");
	QuantaCluster::append_file("$data/postgresql.conf", "unix_socket_directories = '$branches->{dir}'\nshared_buffers = 16MB\n");
	return $branches->start($i);
}

sub stored_clusters { return join(' ', glob "$dir/store/*/*") }

$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->join_copy(2, 1, role => 'replica');
mkdir "$dir/space" or die "could not create a directory: $!";
$remote->sql(1, 'CREATE TABLE fed (n int PRIMARY KEY); CREATE TABLE far (n int); CREATE PUBLICATION p FOR TABLE fed');
my ($link) = QuantaCluster::free_ports(1);
my $port = $remote->node(1)->{sql};
my $token = $remote->sql(1, 'SELECT quantadb_link_token()');
$c->sql(1, $_) for "SELECT quantadb_set('webhooks', '" . $hooks->url . "')", 'CREATE EXTENSION amcheck', 'CREATE EXTENSION postgres_fdw',
  'CREATE TABLE w (x bigint PRIMARY KEY)', 'CREATE TABLE fed (n int PRIMARY KEY)', q{CREATE DATABASE "it's -a\b"},
  "CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port=$port user=postgres dbname=postgres' PUBLICATION p WITH (copy_data = false)",
  "CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host 'localhost', port '$link', dbname 'postgres')",
  'CREATE USER MAPPING FOR postgres SERVER far', 'CREATE FOREIGN TABLE far (n int) SERVER far',
  q{SELECT pg_create_physical_replication_slot('consumer', true)};
$c->wait_replayed(2, 1);
$c->stop(2);
$c->sql(1, "SELECT quantadb_add_link('far', '127.0.0.1:$port', '$token', $link)");
$c->sql(1, 'INSERT INTO far VALUES (1)');

# ---- a stopped member, and a snapshot of one that runs ----
my $stopped = $c->node(2)->{data};
QuantaCluster::append_file("$stopped/postmaster.pid", QuantaCluster::slurp($c->node(1)->{data} . '/postmaster.pid'));
like(branch(3, $stopped), qr/^1 .*if it is a snapshot, remove/s, "a directory with another server's PID file is refused");
unlink "$stopped/postmaster.pid" or die "could not remove the file: $!";
like(branch(3, $stopped), qr/^0 /, 'a stopped member is branched');
start_branch(3);
is($branches->sql(3, 'INSERT INTO w VALUES (1) RETURNING x'), 1, 'and the branch accepts writes');
$branches->stop(3);
like(branch(1, $branches->node(3)->{data}), qr/^1 .*not the data directory of a cluster member/s, 'another directory is refused');
like($backups->run([ 'branch', $stopped, "$stopped/b", 5000 ]), qr/^1 .*must be outside/s, 'so is a branch inside its source');
{
	local $c->{conf} = "$c->{conf}quantadb.link_address = '127.0.0.2'\n";
	$c->write_settings(2);
}
$c->start(2);

# ---- the primary and a replica, while clients write ----
$c->sql(1, $_) for "CREATE TABLESPACE space LOCATION '$dir/space'", 'CREATE TABLE spaced TABLESPACE space AS SELECT generate_series(1, 1000) n';
$backups->archive(1);
my $stored = stored_clusters();
my $epoch = $c->sql(1, 'SELECT epoch FROM quantadb_status()');
$c->start_writers(1, 'w');
$c->wait_for(sub { scalar $c->acknowledged }, 60, 'a write is acknowledged');
for my $i (1, 2)
{
	my @before = map { $_->[0] } $c->acknowledged;
	$c->wait_replayed(2, 1);
	like(branch($i, $c->node($i)->{data}), qr/^0 .*branch complete/s, "n$i is branched while it runs");
	start_branch($i);
	my %rows = map { $_ => 1 } split /\n/, $branches->sql($i, 'SELECT x FROM w');
	is(scalar(grep { !$rows{$_} } @before), 0, 'the branch has all earlier commits');
	is($branches->amcheck($i), '', 'amcheck finds nothing');
	is(QuantaCluster::run_ok('find', $branches->node($i)->{data}, qw{( -name *.key -o -name *.pem -o -name identity -o -lname}, "$dir/*", ')'),
		'', 'it has no key, no identity, and no link into the original');
}
$c->stop_writers;
$branches->stop(2);

# ---- what a developer might do in a branch ----
is($branches->sql(1, 'SELECT count(*) FROM pg_replication_slots'), 0, 'a branch has no slots');
is($branches->sql(1, 'SHOW archive_mode'), 'off', 'and does not archive');
like(($branches->sql_try(1, 'INSERT INTO far VALUES (2)'))[2], qr/disabled_in_a_branch/, "a foreign table does not use the original's link");
like(($branches->sql_try(1, 'ALTER SUBSCRIPTION s ENABLE'))[2], qr/does not have a slot/, 'the subscription cannot be enabled');
$branches->sql(1, $_) for 'DROP SUBSCRIPTION s', 'DELETE FROM w', 'DROP TABLE spaced', 'CHECKPOINT', 'DROP TABLESPACE space';
$branches->init(1);
my $id = $branches->sql(1, q{SELECT substring(pg_read_file('quantadb/identity') FROM 'cluster=(\S+)')});
is($branches->sql(1, 'SELECT (SELECT count(*) FROM quantadb_nodes), count(*) FROM quantadb_links'), '1|0',
	'a branch can become a cluster, with no other member and no link');
is($branches->sql(1, q{SELECT coalesce(value, '') FROM quantadb_settings WHERE name = 'webhooks'}), '', 'and no webhook');
like($backups->run([qw(pgbackrest stanza-create)], PGDATA => $branches->node(1)->{data}), qr/^1 .*is a clone of "shop"/s,
	"it cannot store backups under the original's name");
$branches->stop(1);

is(stored_clusters(), $stored, 'the store has only the original');
is(scalar(grep { $_->{id} =~ /^\Q$id/ } $hooks->events), 0, 'the webhook has not heard of the branch');
is($c->sql(1, 'SELECT epoch FROM quantadb_status()'), $epoch, 'the original has had no election');
is(scalar($c->missing_numbers(1, 'w')), 0, 'it has all its commits');
is($c->sql(1, 'SELECT count(*) FROM spaced'), 1000, 'and its tablespace');
is($c->sql(1, 'SELECT array_agg(n) FROM far'), '{1}', 'its link works, and leads to unchanged data');
$remote->sql(1, 'INSERT INTO fed VALUES (1)');
$c->sql_becomes(2, 'SELECT count(*) FROM fed', 1, 'its subscription and its replica still work');
$c->sql_becomes($_, q{SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ '^branch'}, 0, "no slot remains on n$_") for 1, 2;

# The test for Citus needs only its name in the catalog.
$c->sql(1, q{UPDATE pg_extension SET extname = 'citus' WHERE extname = 'amcheck'});
QuantaCluster::run_ok('rm', '-r', $branches->node(2)->{data});
like(branch(2, $c->node(1)->{data}), qr/^1 .*uses Citus/s, 'a database with Citus is refused');
is(QuantaCluster::run_ok('ls', '-A', $branches->node(2)->{data}), '', 'and nothing of the branch remains');
done_testing();
