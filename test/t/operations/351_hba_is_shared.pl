# quantadb_share_hba() gives all members the same host rules, keeps their local rules, and does not
# lock out its caller.  The configuration reaches a member through a witness, and survives a recovery.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3);
$c->create_first(1);
$c->init(1);
$c->join_copy(2, 1);
$c->join_witness(3, 1);
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', '1', 'two data nodes and a witness vote');
$c->sql(1, "CREATE ROLE app LOGIN PASSWORD 'secret'");
$c->sql_becomes(2, "SELECT count(*) FROM pg_roles WHERE rolname = 'app'", '1', 'the role is replicated');

sub hba { my ($i) = @_; return $c->node($i)->{data} . '/pg_hba.conf' }
sub socket_of { my ($i) = @_; return $c->conninfo($i) . " host=$c->{dir}" }
sub share { my ($conninfo, $rules) = @_; return QuantaCluster::psql($conninfo, "SELECT * FROM quantadb_share_hba(\$r\$$rules\$r\$)") }

sub admits
{
	my ($user) = @_;
	return join(' ', map { (QuantaCluster::psql($c->conninfo($_) . " user=$user password=wrong", 'SELECT 1'))[0] == 0 ? 'yes' : 'no' } 1, 2);
}

QuantaCluster::append_file(hba(2), "local all own_rule reject # mine\n");
my $original = QuantaCluster::slurp(hba(2));
my $admin = "host all postgres 127.0.0.0/8 trust\n";
is(admits('app'), 'yes yes', 'at first, app needs no password');
is((share($c->conninfo(1), "# two rules\n${admin}host all app all \\\n scram-sha-256"))[1], "n1|applied\nn2|applied", 'rules are shared');
is(admits('app'), 'no no', 'and are in effect when the call returns');
like(QuantaCluster::slurp(hba(2)), qr/^local all own_rule reject # mine\n.*^# two rules\n/ms, "a member's local rules stay");
is(QuantaCluster::slurp(hba(2) . '.unshared'), $original, 'its former file is kept');
like((share($c->conninfo(1), "\xEF\xBB\xBFlocal all all reject\n${admin}host all app all scram-sha-256"))[2], qr/\A(?!.*ERROR).*NOTICE: .*skipping the "local" rules/s,
	'a whole file can be shared, even with a byte order mark');
unlike(QuantaCluster::slurp(hba(2)), qr/local all all reject/, 'but its local rules are not');

for (
	[ "${admin}host all all 10.0.0.0/99 trust", qr/F0000: invalid rule .*invalid CIDR mask/, 'a syntax error' ],
	[ "${admin}hostssl all all all trust", qr/F0000: invalid rule .*SSL is disabled/, 'a rule that cannot match' ],
	[ "${admin}include other.conf", qr/22023: shared rules must begin.*Line 2 does not/s, 'an include directive' ],
	[ '', qr/28000: .*lock out user "postgres".*No rule matches/s, 'no rule' ],
	[ 'host all postgres 10.0.0.0/8 trust', qr/28000: .*No rule matches/s, 'another address' ],
	[ 'host template1,replication postgres all trust', qr/28000: .*No rule matches/s, 'another database' ],
	[ 'host all all all scram-sha-256', qr/28000: .*does not accept/s, 'another method' ],
	[ "host all +postgres samenet reject\n$admin", qr/28000: .*does not accept/s, 'a rule that might reject the caller' ])
{
	like((share($c->conninfo(1), $_->[0]))[2], $_->[1], "$_->[2] is refused");
}
like((share(socket_of(1), $_))[2], qr/22023: there are no host rules/, 'a text without rules is refused on a socket too')
  for "\n", "# continued \\\r\nhost all all all trust\r\n";
$c->await_routers(2);
like((share($c->conninfo_routed(2), 'host all app all trust'))[2], qr/28000/, 'a routed caller is protected too');

QuantaCluster::append_file($c->node(1)->{data} . '/admins', "app\n");
$c->give_to_owner(1);
like((share($c->conninfo(1), "${admin}host all \@admins all trust"))[2], qr/node "n2" refused the change: .*admins/, 'each member parses the rules');
chmod 0400, hba(2);
like((share($c->conninfo(1), $admin))[2], qr/node "n2" refused the change: could not write file/, 'a read-only file is left alone');
chmod 0640, hba(2);
is(admits('postgres') . ', ' . admits('app'), 'yes yes, no no', 'the refused calls have changed nothing');

is((share(socket_of(1), 'host all all all reject'))[0], 0, 'a caller on a Unix socket can reject all TCP clients');
is(admits('postgres'), 'no no', 'which takes effect');
is((share(socket_of(2), $admin))[0], 0, 'and can be undone on any member');
is((stat hba(2))[2] & oct(777), oct(640), 'the file keeps its permissions');

$c->stop(2);
QuantaCluster::append_file(hba(1), "host all app all trust\n");
is($c->sql(1, 'SELECT * FROM quantadb_share_hba()'), "n1|applied\nn2|not yet applied", "without an argument, this node's file is shared");
$c->kill_all(1);
$c->start(2);
is($c->await_primary, 2, 'the member that was away takes over');
is((QuantaCluster::psql($c->conninfo(2) . ' user=app', 'SELECT 1'))[0], 0, 'with the rules that only the witness could give it');

$c->kill_all(3);
$c->stop(2, 'immediate');
$c->start(2);
$c->wait_for(sub { ($c->sql_try(2, "SELECT quantadb_recover('test')"))[2] !~ /Try again in a few/ }, 60, 'the recovery is accepted');
$c->wait_for(sub { $c->write_ok(2) }, 60, 'n2 is the primary of a new cluster');
$c->sql_becomes(2, "SELECT count(*) FROM quantadb_journal WHERE reason LIKE 'kept the configuration%'", '1', 'it publishes its configuration');
is($c->sql(2, 'SELECT name, value FROM quantadb_configuration'), "pg_hba.conf|${admin}host all app all trust\n", 'with the same rules');

my $file = QuantaCluster::slurp(hba(2));
$c->sql(2, 'SELECT quantadb_unshare_hba()');
is($c->sql(2, 'SELECT count(*) FROM quantadb_configuration'), 0, 'sharing can be stopped');
is(QuantaCluster::slurp(hba(2)), $file, 'which leaves the file as it is');

done_testing();
