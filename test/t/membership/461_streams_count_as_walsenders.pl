# A member's stream occupies a walsender entry.  A replication connection for which none remains is
# refused, and does not crash the server.
use strict;
use warnings;
use DBI;
use QuantaCluster;
use Test::More;

# The server that creates the cluster keeps this value until it is restarted.
my $c = QuantaCluster->new(n => 2, conf => "max_wal_senders = 5\n");
$c->create_first(1);
$c->init(1);
$c->join_copy(2, 1, role => 'replica');
my $conninfo = $c->conninfo(1) . ' replication=database';

sub identify { return QuantaCluster::psql($conninfo, 'IDENTIFY_SYSTEM') }

$c->sql_becomes(1, q{SELECT string_agg(application_name, ' ') FROM pg_stat_replication}, 'n2', 'only the member streams');
my @connections = map { DBI->connect("dbi:Pg:$conninfo", '', '', { RaiseError => 1 }) } 1 .. 4;
like((identify())[2], qr/exceeds "max_wal_senders".*Each member that streams/s, 'the connection after the last entry is refused');
is($connections[0]->selectrow_array('SELECT 1'), 1, 'the others continue');
pop(@connections)->disconnect;
$c->becomes(sub { (identify())[0] }, 0, 'a freed entry can be used');

$_->disconnect for @connections;
$c->sql_becomes(1, 'SELECT count(*) FROM pg_stat_replication', 1, 'the connections have ended');
$c->stop(2);
$c->start(2);
$c->sql_becomes(1, q{SELECT string_agg(application_name, ' ') FROM pg_stat_replication}, 'n2', 'and no longer count against a stream');
done_testing();
