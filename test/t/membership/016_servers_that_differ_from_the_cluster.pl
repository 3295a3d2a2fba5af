# A server with quantadb.voters makes up for lower limits and for a new name.  If it cannot be a
# member, it says why, and does not keep joining and leaving.
use strict;
use warnings;
use File::Path qw(remove_tree);
use Test::More;
use QuantaBootstrap;

my $c = QuantaBootstrap->new(n => 5, voters => [ 1, 2, 3 ]);
my %limits = (max_connections => 120, max_worker_processes => 20, max_wal_senders => 40, max_prepared_transactions => 7,
	max_locks_per_transaction => 200);
my @names = sort keys %limits;

sub create_again
{
	my ($i) = @_;
	$c->kill_all($i);
	remove_tree($c->node($i)->{data});
	$c->create_first($i);
	return;
}

# ---- a restored or adopted server has higher limits, and a blank one has other WAL segments ----
$c->configure(1, join("\n", map { "$_ = $limits{$_}" } @names));
$c->create_with_data(1);
$c->stop(1);
$c->create_first(2);
$c->create_first(3, initdb => ['--wal-segsize=1']);
$c->start(1);
$c->await_reason(3, qr/WAL segment size is 16777216 in the cluster, but 1048576 on this server/, 'another segment size is reported');
$c->sql_becomes(1, "SELECT state FROM quantadb_nodes WHERE name = 'n2'", 'replica', 'a server with lower limits joins');
is($c->sql(1, "SELECT count(*) FILTER (WHERE node = 'n3'), count(*) FILTER (WHERE event = 'join') FROM quantadb_journal"), '0|1',
	'the server with the other segment size has not joined');
like($c->log_of(3), qr/HINT: +Run initdb for this server with --wal-segsize=16\./, 'and logs the remedy');

create_again(3);
my $primary = $c->await_cluster(1, 2, 3);
is($c->sql($_, 'SELECT ' . join(', ', map { "current_setting('$_')" } @names)), join('|', @limits{@names}), "n$_ has the cluster's limits")
  for 2, 3;
like($c->log_of(2), qr/raising max_connections from 50 to 120/, 'and logs that it raised them');

# ---- the primary is rebuilt under another name ----
my $rebuilt = $primary;
$c->sql($primary, "BEGIN; INSERT INTO own VALUES (10); PREPARE TRANSACTION 'p'");
$c->configure($rebuilt, '');
$c->node($rebuilt)->{name} = 'rebuilt';
create_again($rebuilt);
$primary = $c->await_primary;
$c->wait_for(sub { $c->write_ok($primary) }, 60, 'the new primary accepts writes');
$c->sql($primary, "COMMIT PREPARED 'p'");
is($c->sql($primary, 'SELECT sum(i) FROM own'), 11, 'a server that raised its limits takes over with all data');
my $expected = join(',', (map { "n$_" } grep { $_ != $rebuilt } 1 .. 3), 'rebuilt');
$c->wait_for(sub { $c->sql($primary, "SELECT string_agg(name, ',' ORDER BY name) FROM quantadb_nodes") eq $expected },
	90, 'the old member is removed');
$c->sql_becomes($primary, 'SELECT can_lose FROM quantadb_status()', 1, 'a server with a new name at a listed address restores the redundancy');

# ---- only the clone finds out that a locale is missing ----
my $joins = "SELECT count(*) FROM quantadb_journal WHERE event = 'join' AND node = 'n4'";
$c->sql($primary, 'CREATE DATABASE elsewhere');
$c->sql($primary, "UPDATE pg_database SET datcollate = 'xx_YY.utf8', datctype = 'xx_YY.utf8' WHERE datname = 'elsewhere'");
$c->wait_replayed($_, $primary, 60) for grep { $_ != $primary } 1 .. 3;
$c->create_first(4);
$c->await_reason(4, qr/^not joining again until the configuration is reloaded: .*locale "xx_YY.utf8"/, 'a refused clone is reported');
is($c->sql($primary, $joins), 1, 'after one attempt');
unlike($c->log_of(4), qr/rollback does not undo/, 'without a warning about a rollback');
$c->sql($primary, 'DROP DATABASE elsewhere');

# The clone may be taken from any member.
$c->wait_replayed($_, $primary, 60) for grep { $_ != $primary } 1 .. 3;
$c->pg_ctl(4, 'reload');
$c->sql_becomes($primary, "SELECT state FROM quantadb_nodes WHERE name = 'n4'", 'replica', 'after a reload the server joins');
is($c->sql($primary, $joins), 2, 'at its second attempt');

# ---- the name is in use ----
$c->node(5)->{name} = 'n4';
$c->create_first(5);
$c->await_reason(5, qr/"n4" already exists at another address.*quantadb\.node_name/, 'a name that is in use is reported');
$c->becomes(sub { $c->log_of(5) }, qr/HINT: +This server keeps trying to join/, 'the hint asks for no call');
unlike($c->log_of(5), qr/quantadb_join/, 'and neither does the reason');

done_testing();
