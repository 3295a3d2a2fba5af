# Names, values and requests are accepted in the forms that users commonly write.  A call that names no node
# changes nothing, and neither does a call in a transaction that could be rolled back.
use strict;
use warnings;
use Encode qw(encode);
use IPC::Run;
use JSON::PP;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);

sub refused
{
	my ($query, $pattern, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my ($code, undef, $err) = $c->sql_try(1, $query);
	ok($code != 0 && $err =~ $pattern, $name) or diag($err);
	return;
}

# ---- NULL arguments are rejected ----
for my $call ('init(NULL)', 'join(NULL, NULL)', 'join_token(NULL)', 'promote(NULL)', "set_role(NULL, 'voter')", "set_role('n2', NULL)",
	'remove(NULL)', "remove((SELECT name FROM quantadb_nodes WHERE name = 'N2'))", 'recover(NULL)', "set('failover_timeout', NULL)",
	'api_token(NULL)', 'revoke_api_token(NULL)', 'rehearse(NULL)')
{
	refused("SELECT quantadb_$call", qr/22004: argument "\w+" of quantadb_\w+\(\) is NULL/, "$call is refused, and the argument named");
}

# ---- nontransactional functions are rejected in a transaction that can be rolled back ----
for my $call ("init('x')", "join('x', 'x')", "promote('n2')", "set_role('n2', 'replica')", "remove('n2')", "recover('x')", 'pause()',
	'resume()', "set('failover_timeout', '3s')", "revoke_api_token('1')", 'rotate_certificates()')
{
	my ($function) = $call =~ /^(\w+)/;
	refused("BEGIN READ ONLY; SELECT quantadb_$call", qr/25001: quantadb_$function\(\) cannot run inside a transaction block/, "after BEGIN: $call");
}
refused("BEGIN\\; SELECT quantadb_remove('n2')\\; ROLLBACK;", qr/25001/, 'also where the client sends all of it at once');
is($c->sql(1, 'SELECT count(*) FROM quantadb_nodes'), '3', 'nobody was removed');
sub setting { return $c->sql(1, "SELECT value FROM quantadb_settings WHERE name = '$_[0]'") }
my (undef, undef, $said) = $c->sql_try(1, "SELECT quantadb_set('open_timeout', '7s')\\; SELECT 1 / 0;");
like($said, qr/WARNING.*does not undo.*change the setting/s, 'without BEGIN it works, and a failure later on says what stays');
is(setting('open_timeout'), '7000ms', 'as it does');
$c->sql(1, q{DO $$ BEGIN PERFORM quantadb_set('open_timeout', '6s'); END $$});
is(setting('open_timeout'), '6000ms', 'a function may call it');

# ---- values as in postgresql.conf ----
# They take effect, so the timeouts must allow for a stall of n1.
for my $case ([ 'failover_timeout', '6.5s', '6500ms' ], [ 'failover_timeout', ' 6800ms ', '6800ms' ], [ 'FAILOVER_TIMEOUT', '6900000us', '6900ms' ],
	[ 'quantadb.failover_timeout', '5000.0', '5000ms' ], [ 'max_lag_on_failover', '0.5GB', '536870912B' ],
	[ 'max_lag_on_failover', '5.5GB', '5905580032B' ], [ 'auto_failover', 'F', 'off' ], [ 'auto_failover', 'True', 'on' ],
	[ 'durability', ' ASYNC', 'async' ], [ 'durability', 'Quorum', 'quorum' ])
{
	my ($name, $typed, $kept) = @$case;
	$c->wait_for(sub { ($c->sql_try(1, "SELECT quantadb_set('$name', '$typed')"))[0] == 0 }, 30, "$name = '$typed'");
	is(setting(lc($name =~ s/^quantadb\.//r)), $kept, "$name = '$typed' is $kept");
}
my $nowhere = 'http://127.0.0.1:1';
$c->sql(1, "SELECT quantadb_set('webhooks', '$nowhere/one;$nowhere/two')");
like(setting('webhooks'), qr/^\S+127\.0\.0\.1:1\S* \S+127\.0\.0\.1:1\S*$/, 'two URLs with a semicolon between them are two');
$c->sql(1, "SELECT quantadb_set('webhooks', '')");
refused("SELECT quantadb_set('max_lag_on_failover', '16mb')", qr/units for this setting are "B", "kB", "MB", "GB", and "TB"/, 'the units are named');
refused("SELECT quantadb_set('priority', '5')", qr/unrecognized cluster setting.*quantadb\.priority is a per-server parameter/s, 'and so is the place of others');

# ---- the 33rd token ----
my $admin = $c->sql(1, "SELECT quantadb_api_token(' Admin ')");
$c->sql(1, 'SELECT quantadb_api_token() FROM generate_series(1, 31)');
refused('SELECT quantadb_api_token()', qr/at most 32 HTTP tokens.*quantadb_revoke_api_token/s, 'the 33rd token is refused with the call that helps');
$c->sql(1, "SELECT quantadb_revoke_api_token(' $admin ')\\; SELECT quantadb_revoke_api_token(id) FROM quantadb_api_tokens LIMIT 3;");
$admin = $c->sql(1, "SELECT quantadb_api_token('admin')");

# ---- join tokens ----
my @joins = split(/\n/, $c->sql(1, "SELECT quantadb_join_token('replica') FROM generate_series(1, 16)"));
refused('SELECT quantadb_join_token()', qr/16 unused join tokens.*quantadb_revoke_join_token/s, 'the 17th join token is refused with the call that helps');
is($c->sql(1, "SELECT count(*), min(role), min(expires) > now() FROM quantadb_join_tokens"), '16|replica|t', 'they are listed');
$c->sql(1, "SELECT quantadb_revoke_join_token(' $joins[0] ')\\; SELECT quantadb_revoke_join_token(id) FROM quantadb_join_tokens LIMIT 3;");
is($c->sql(1, 'SELECT count(*) FROM quantadb_join_tokens'), '12', 'and revoked, by the whole token or by its id');
refused("SELECT quantadb_revoke_join_token('$joins[0]')", qr/quantadb_join_tokens/, 'once');

# ---- HTTP ----
sub call { my ($path, @args) = @_; my ($code, $text) = $c->http(1, $path, @args); return ($code, eval { decode_json($text) } || {}) }
my @as = ('-H', "Authorization: Bearer $admin");
my %bodies = ('plain' => '', 'with a byte-order mark' => encode('UTF-8', "\x{feff}"), 'UTF-16' => 'UTF-16', 'UTF-16 without a mark' => 'UTF-16LE',
	'UTF-16, the other way round' => 'UTF-16BE');
my $value = 4000;
for my $form (sort keys %bodies)
{
	my $text = sprintf('{"failover_timeout": "%dms"}', ++$value);
	my $file = "$c->{dir}/body";
	unlink $file;
	QuantaCluster::append_file($file, $bodies{$form} =~ /^UTF/ ? encode($bodies{$form}, $text) : $bodies{$form} . $text);
	my ($code, $answer) = call('/cluster/settings', '-X', 'PATCH', @as, '--data-binary', "\@$file");
	is("$code " . setting('failover_timeout'), "200 ${value}ms", "a body $form") or diag(encode_json($answer));
}
my ($code, $answer) = call('/cluster/resume', '-X', 'POST', '-H', "Authorization: Bearer $admin \r");
# Since version 1.0, libmicrohttpd rejects a header with a bare CR before any handler sees it.
is($code, system(qw(pkg-config --atleast-version=1.0 libmicrohttpd)) == 0 ? 400 : 200, 'a token from a file with CRLF');
for my $path ('/primary/', '//primary', '/cluster//status/')
{
	is((call($path))[0], 200, $path);
}
is((call('/', '--request-target', "http://127.0.0.1:1/cluster/nodes"))[0], 200, 'a request line with the whole URL');
for my $path ('/primary?nocache=1', '/cluster/status?node=n1', '/metrics?x', '/liveness?x=1')
{
	is((call($path))[0], 200, "$path, where no argument could be meant");
}
for my $path ('/replica?max_lag=10MB', '/read-only?x', '/cluster/rehearse?name=n1')
{
	($code, $answer) = call($path);
	ok($code == 400 && $answer->{hint} =~ /^This path accepts /, "$path is refused, and what is known named") or diag($code);
}

# ---- a promotion with a misplaced or empty node name fails; one without a name promotes the local node ----
my $epoch = $c->sql(1, 'SELECT epoch FROM quantadb_status()');
for my $call ([ '/cluster/promote?node=n2', '' ], [ '/cluster/promote', '{"node": null}' ], [ '/cluster/promote', '{"node": " "}' ])
{
	my ($status, $text) = $c->http(2, $call->[0], '-X', 'POST', @as, '-d', $call->[1]);
	is($status, 400, "POST $call->[0] $call->[1]") or diag($text);
}
is($c->sql(1, 'SELECT epoch FROM quantadb_status()'), $epoch, 'the primary is as before');
$c->sql_try(1, "SELECT quantadb_promote(' N2 ')");
$c->wait_for(sub { $c->state(2) eq 'primary' && $c->state(1) eq 'replica' }, 60, 'a name counts in another letter case, and with a space');
$c->sql_try(1, 'SELECT quantadb_promote()');
$c->wait_for(sub { $c->state(1) eq 'primary' && $c->state(2) eq 'replica' }, 60, 'without a name it is this node');

# ---- notifications reach a database with another encoding, and name no role ----
$c->sql(1, "CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0");
$admin = $c->sql(1, qq{CREATE ROLE "J\xc3\xbcrgen" IN ROLE quantadb_admin; SET ROLE "J\xc3\xbcrgen"; SELECT quantadb_api_token('admin')});
my ($in, $heard, $err) = ("LISTEN quantadb;\n\\echo listens\n", '', '');
my $listener = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-XAtq', '-d', $c->conninfo(1) =~ s/dbname=postgres/dbname=latin/r ], '<', \$in, '>', \$heard, '2>', \$err);
$c->wait_for(sub { $listener->pump_nb; $heard =~ /listens/ }, 30, 'a session listens');
$c->http(1, '/cluster/resume', '-X', 'POST', '-H', "Authorization: Bearer $admin");
$c->wait_for(sub { $in .= "SELECT 1;\n"; $listener->pump_nb; $heard =~ /"event": "control".*\}/ },
	30, 'and hears the event');
unlike($heard, qr/rgen|reason/, 'but not its reason, which needs pg_monitor');
$listener->kill_kill(grace => 1);
done_testing();
