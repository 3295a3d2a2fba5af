# Members report differences in their configuration, and a switchover that would do harm is refused.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession;
use Symbol ();
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "archive_mode = on\narchive_command = 'true'\n");
my $differing = "SELECT coalesce(string_agg(DISTINCT setting, ' '), 'none') FROM quantadb_differences";

sub configure
{
	my ($i, $name, $value) = @_;
	my (undef, undef, $said) = $c->sql_try($i, defined $value ? "ALTER SYSTEM SET $name = '$value'" : "ALTER SYSTEM RESET $name");
	$c->sql($i, 'SELECT pg_reload_conf()');
	return $said;
}

like(configure(2, 'TimeZone', 'Asia/Tokyo'), qr/changes node "n2" only/, 'ALTER SYSTEM says whom it changes');
$c->sql_becomes(3, "SELECT value FROM quantadb_differences WHERE setting = 'TimeZone' AND node = 'n2'", 'Asia/Tokyo', 'every member has the value');
$c->sql_becomes(1, $differing, 'TimeZone', 'members that were configured alike differ in nothing else');
like(($c->sql_try(1, "SELECT * FROM quantadb_rehearse('n2')"))[2], qr/differs from the primary in TimeZone/, 'the dry run names it');
like(($c->http(1, '/metrics'))[1], qr/^quantadb_member_differences\{node="n2"\} 1$/m, 'a metric counts it');
$c->sql_becomes(1, "SELECT count(*) > 0 FROM quantadb_journal WHERE event = 'differs' AND node = 'n2' AND reason ~ 'TimeZone'", 't', 'the journal has it');
configure(2, 'quantadb.ignore_differences', 'timezone');
$c->sql_becomes(1, $differing, 'none', 'an intended difference can be ignored');

configure(3, 'max_connections', 60);
$c->sql_becomes(1, "SELECT node FROM quantadb_differences WHERE pending_restart", 'n3', 'a pending restart is a difference');

configure(2, 'archive_command', '');
$c->sql_becomes(1, "SELECT why_not FROM quantadb_rehearse('n2')", qr/would not archive/, 'the dry run warns of a node that does not archive');
like(($c->sql_try(1, "SELECT quantadb_promote('n2')"))[2], qr/would not archive/, 'and the switchover is refused');
configure(2, 'archive_command', undef);

$c->sql(1, 'CREATE ROLE staff; CREATE ROLE team IN ROLE staff; CREATE ROLE app LOGIN IN ROLE team');
my $hba = $c->node(2)->{data} . '/pg_hba.conf';
my $rules = QuantaCluster::slurp($hba);
truncate($hba, 0);
QuantaCluster::append_file($hba, "host all app 10.0.0.0/8 trust\nhost all app 127.0.0.0/8 reject\n$rules");
$c->sql(2, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, $differing, qr/pg_hba\.conf/, 'other rules are a difference');
$c->await_routers(3);
my $session = QuantaSession->new($c, 3, user => 'app');
like(($c->sql_try(1, "SELECT quantadb_promote('n2')"))[2], qr/would refuse user "app" on database "postgres" from 127\.0\.0\.1/,
	'a switchover that would lock a client out is refused');

# Replaces the rules for "app" on n2, and returns the primary's reason for refusing a switchover.
sub objection_with
{
	my ($lines) = @_;
	my $digest = "SELECT value FROM quantadb_differences WHERE setting = 'pg_hba.conf' AND node = 'n2'";
	my $old = $c->sql(1, $digest);
	truncate($hba, 0);
	QuantaCluster::append_file($hba, "$lines\nlocal all postgres trust\nhost all postgres all trust\n");
	$c->sql(2, 'SELECT pg_reload_conf()');
	$c->wait_for(sub { $c->sql(1, $digest) ne $old }, 30, 'the primary has the new rules');
	return $c->sql(1, "SELECT why_not FROM quantadb_rehearse('n2')");
}

my $refused = qr/pg_hba\.conf would refuse user "app"/;
like(objection_with($_->[0]), $refused, "refused: $_->[1]")
  for ([ 'host all other all trust', 'no rule for the user' ],
	[ 'host template1 app all trust', 'no rule for the database' ],
	[ 'host all +pg_monitor all trust', 'only a rule for another group' ],
	[ "host all +staff all reject\nhost all all all trust", 'an indirect group is rejected' ],
	[ 'host samerole,sameuser,replication app all trust', 'the keywords do not match the database' ],
	(QuantaCluster::server_version() >= 16 ? [ "host all /^a.p\$ all reject\nhost all all all trust", 'rejected by a regular expression' ] : ()),
	[ 'local all app trust', 'only a rule for Unix sockets' ],
	[ 'host all app ::/0 trust', 'only a rule for IPv6' ],
	[ 'host all app 127.0.0.2/31 trust', 'the address is just outside the network' ],
	[ "host template1,postgres other,app all reject\nhost all all all trust", 'rejected through lists' ]);
unlike(objection_with($_->[0]), $refused, "not refused: $_->[1]")
  for ([ 'host all app 127.0.0.0/31 trust', 'the address is inside the network' ],
	[ "host all app all scram-sha-256\nhost all app all reject", 'the first matching rule decides' ],
	[ "hostssl all app all reject\nhost all app all trust", 'a rejection depends on TLS' ],
	[ qq{host "old db" all all reject\nhost all app all trust}, 'a rejection for a name with a space' ],
	[ 'hostnossl all app all trust', 'an admission depends on TLS' ],
	[ 'host all +staff all trust', 'the user is in the group' ],
	[ 'host all app 127.0.0.0 255.0.0.0 trust', 'a separate netmask' ]);
like(objection_with('host all app all reject'), $refused, 'refused: rejected from any address');
undef $session;
$c->sql_becomes(1, "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'", '0', 'the client leaves');

my $input = Symbol::gensym();
my $receiver = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', $c->conninfo(1) . ' host=127.0.0.1 replication=true' ], '<pipe', $input, '>&', \my $output);
$c->sql_becomes(1, "SELECT why_not FROM quantadb_rehearse('n2')", qr/would refuse user "postgres" on database "replication"/,
	'a rule for all databases does not admit physical replication');
close $input;
$receiver->finish;
$c->sql_becomes(1, "SELECT why_not ~ 'refuse' IS NOT TRUE FROM quantadb_rehearse('n2')", 't', 'that client leaves too');
$c->promote(2);
is($c->await_primary, 2, 'other rules alone forbid nothing');

$c->wait_complete;
$c->sql(3, "ALTER SYSTEM SET session_preload_libraries = 'not_installed'");
$c->stop(3);
$c->start(3);
$c->sql_becomes(2, "SELECT why_not FROM quantadb_nodes WHERE name = 'n3'", qr/library "not_installed"/, 'a node on which every login fails says so');
like(($c->sql_try(2, "SELECT quantadb_promote('n3')"))[2], qr/ERROR.*not_installed/s, 'and is not promoted');
done_testing();
