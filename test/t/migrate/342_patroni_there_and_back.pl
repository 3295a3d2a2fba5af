# The steps of docs/deploy/migrate.md with Patroni in synchronous mode and etcd, under load.  The primary
# is killed after each step.
use strict;
use warnings;
use MIME::Base64 ();
use HTTP::Tiny;
use JSON::PP;
use POSIX ();
use QuantaCluster;
use QuantaMigration qw(await_writes crash_keeps_commits longest_pause run_step slots_of steps_of);
use QuantaTiming qw(timing_ok);
use Test::More;

my $c = QuantaCluster->new(n => 3);
my ($client_port, $peer_port, @rest_ports) = QuantaCluster::free_ports(6);
my %running;
my $owner = $$;

# With setpriv there is no process in between, so signals reach the program itself.
sub spawn
{
	my ($name, $log, @command) = @_;
	QuantaCluster::append_file($log, '');
	QuantaCluster::run_ok('chown', 'postgres:', $log) if $> == 0;
	my $pid = fork() // die "fork: $!";
	if ($pid == 0)
	{
		chdir $c->{dir};
		open(STDIN, '<', '/dev/null');
		open(STDOUT, '>>', $log);
		open(STDERR, '>&', \*STDOUT);
		exec(($> == 0 ? qw(setpriv --reuid=postgres --regid=postgres --init-groups) : ()), 'env', "HOME=$c->{dir}", @command)
		  or POSIX::_exit(127);
	}
	$running{$name} = $pid;
	return;
}

END
{
	kill 'KILL', values %running if $$ == $owner;
}

sub start_patroni
{
	my ($i) = @_;
	my $node = $c->node($i);
	my $file = "$c->{dir}/patroni$i.yml";
	my $config = {
		scope => 'test', name => "n$i",
		restapi => { listen => "127.0.0.1:$rest_ports[$i]", connect_address => "127.0.0.1:$rest_ports[$i]" },
		etcd3 => { hosts => "127.0.0.1:$client_port" },
		watchdog => { mode => 'off' },
		bootstrap => {
			dcs => { ttl => 120, loop_wait => 1, retry_timeout => 40, synchronous_mode => JSON::PP::true },
			initdb => [ 'data-checksums', 'no-sync', { auth => 'trust' } ] },
		postgresql => {
			listen => "127.0.0.1:$node->{sql}", connect_address => "127.0.0.1:$node->{sql}",
			data_dir => $node->{data}, bin_dir => $ENV{PG_BINDIR}, pgpass => "$c->{dir}/pgpass$i",
			basebackup => { checkpoint => 'fast' },
			authentication => { superuser => { username => 'postgres' }, replication => { username => 'replicator' } },
			parameters => {
				unix_socket_directories => $c->{dir}, shared_buffers => '16MB', wal_retrieve_retry_interval => '100ms',
				'quantadb.node_name' => "n$i",
				'quantadb.listen_addresses' => '127.0.0.1', 'quantadb.heartbeat_interval' => '300ms',
				map { ("quantadb.${_}_port" => $node->{$_}) } qw(raft replication http router) } } };
	QuantaCluster::append_file($file, encode_json($config)) unless -e $file;
	chmod 0644, $file;
	spawn("patroni$i", $node->{log}, 'patroni', $file);
	return;
}

sub patronictl { return QuantaCluster::run_ok('patronictl', '-c', "$c->{dir}/patroni2.yml", @_) }

# What "patronictl list" shows, without starting Python for each poll.
sub members { return @{ decode_json(HTTP::Tiny->new(no_proxy => '127.0.0.1')->get("http://127.0.0.1:$rest_ports[2]/cluster")->{content})->{members} } }

sub member
{
	my ($name) = @_;
	return (grep { $_->{name} eq $name } members())[0];
}

sub with_role
{
	my ($role) = @_;
	return join ' ', map { $_->{name} } grep { $_->{role} eq $role } members();
}

sub patroni_roles
{
	return join ', ', sort map { $_->{state} =~ /^(?:running|streaming)$/ ? $_->{role} : $_->{state} } members();
}

sub switch_over
{
	my ($i) = @_;
	patronictl(qw(switchover --force --candidate), "n$i");
	$c->wait_for(sub { $c->sql($i, 'SELECT pg_is_in_recovery()') eq 'f' }, 60, "Patroni promotes n$i");
	await_streams($i);
	return;
}

sub await_streams
{
	my ($primary) = @_;
	$c->wait_for(sub { $c->sql($primary, q{SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'}) == 2 }, 60, 'two streams');
	return;
}

spawn('etcd', "$c->{dir}/etcd.log", 'etcd', "--data-dir=$c->{dir}/etcd", "--initial-cluster=default=http://127.0.0.1:$peer_port",
	map({ "--$_-client-urls=http://127.0.0.1:$client_port" } qw(listen advertise)),
	map({ "--$_-peer-urls=http://127.0.0.1:$peer_port" } qw(listen initial-advertise)));
start_patroni(2);
$c->wait_for(sub { $c->sql(2, q{SELECT count(*) FROM pg_roles WHERE rolname = 'replicator'}) }, 90, 'Patroni creates the primary');
start_patroni(1);
$c->wait_for(sub { patroni_roles() eq 'leader, sync_standby' }, 120, 'Patroni has a synchronous standby');
start_patroni(3);
await_streams(2);
# Patroni does not notice that a change needs a restart if it is still starting the server.
$c->wait_for(sub { $c->log_of(3) =~ /no action\. I am \(n3\)/ }, 60, 'Patroni has started n3');
$c->sql(2, 'CREATE TABLE w (x bigint PRIMARY KEY)');
$c->start_writers(2, 'w');
await_writes($c);

patronictl(qw(edit-config --force -p shared_preload_libraries=quantadb -p max_wal_senders=32 -p max_replication_slots=32),
	'-s', 'slots={backup: {type: physical}}');
for my $i (1, 3, 2)
{
	$c->wait_for(sub { member("n$i")->{pending_restart} }, 60, "n$i has the new settings");
}
for my $i (3, 1)
{
	patronictl(qw(restart --force test), "n$i");
	await_streams(2);
}

# Patroni switches only to its synchronous standby.
$c->wait_for(sub { patroni_roles() eq 'leader, replica, sync_standby' && $c->sql(2, 'SHOW synchronous_standby_names') eq with_role('sync_standby') },
	60, 'Patroni has a synchronous standby again');
my ($p) = with_role('sync_standby') =~ /(\d)/;
note('the switchover pauses writes for ', longest_pause($c, sub { switch_over($p) }), ' ms');
$c->wait_for(sub { patroni_roles() eq 'leader, replica, sync_standby' && $c->sql($p, 'SHOW synchronous_standby_names') ne '' },
	60, 'the new primary has a synchronous standby');

# A step of the adoption ends no session on the primary.
sub goes_on
{
	my ($name, $step) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my $checkpointer = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'};
	my $before = $c->sql($p, $checkpointer);
	timing_ok(longest_pause($c, $step), '<', 1000, "$name: longest pause of writes in ms");
	return is($c->sql($p, $checkpointer), $before, "$name: the primary did not restart");
}

patronictl(qw(pause --wait));
$c->sql($p, 'CREATE EXTENSION quantadb');
unlike(($c->sql_try($p, q{SELECT quantadb_adopt('test', dry_run => true)}))[2], qr/WARNING|ERROR/, 'the dry run has no objection');
my @joins;
goes_on('adoption', sub { @joins = steps_of($c, $p, q{SELECT standby, statement FROM quantadb_adopt('test')}) });
is(scalar @joins, 2, 'the primary is adopted beside a paused Patroni');
$c->be_patient($p);
$c->becomes(sub { ($c->http($p, '/primary'))[0] }, 200, "QuantaDB's health check finds it");
$c->becomes(sub { with_role('leader') }, "n$p", 'and so does Patroni');
for my $i ($c->all)
{
	kill 'TERM', $running{"patroni$i"};
	waitpid(delete $running{"patroni$i"}, 0);
}
crash_keeps_commits($c, $p, 'adopted');

await_streams($p);
goes_on('first join', sub { run_step($c, $joins[0], 'replica') });
$c->becomes(sub { slots_of($c, $p) }, "backup:false n$joins[1][0]:true", "Patroni's slot for that standby is dropped");
crash_keeps_commits($c, $p, 'one standby has joined');
await_streams($p);
goes_on('second join', sub { run_step($c, $joins[1], 'replica'); $c->wait_complete });
$c->becomes(sub { slots_of($c, $_) }, 'backup:false', "n$_ has only the permanent slot") for $c->all;
is($c->sql($p, q{SELECT count(*) FROM quantadb_journal WHERE event ~ 'clone|rewind'}), 0, 'no data was copied');
crash_keeps_commits($c, $p, 'complete');
$c->wait_complete;

# Patroni gets back another primary than the one that it remembers.
$c->promote(2) if $c->await_primary != 2;
$c->wait_complete;
my @steps = steps_of($c, 2, q{SELECT node, statement FROM quantadb_dissolve('user=replicator')});
for my $step (@steps)
{
	my $i = $step->[0];
	run_step($c, $step, 'inert');
	crash_keeps_commits($c, 2, "n$i has left");
	next if $step != $steps[0];

	# With two voters, either can win the election.
	if ($c->await_primary != 2)
	{
		$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams');
		$c->promote(2);
	}
	$c->wait_for(sub { $c->state($steps[1][0]) eq 'replica' }, 60, 'the other voter streams');
}

await_streams(2);

# Patroni may never replace a record of synchronous standbys that names another leader.
my $deleted = HTTP::Tiny->new(no_proxy => '127.0.0.1')->post("http://127.0.0.1:$client_port/v3/kv/deleterange",
	{ content => encode_json({ key => MIME::Base64::encode_base64('/service/test/sync', '') }) });
is(decode_json($deleted->{content})->{deleted}, 1, "Patroni's record of synchronous standbys is deleted");
start_patroni($_) for $c->all;
$c->becomes(sub { with_role('leader') }, 'n2', 'Patroni finds the primary');
patronictl(qw(resume --wait));
$c->sql_becomes(2, q{SELECT count(*) FROM pg_file_settings WHERE name = 'synchronous_standby_names' AND sourcefile LIKE '%/postgresql.conf'
	AND setting IN ('n1', 'n3')}, 1, 'and chooses a synchronous standby');
$c->sql(2, $_) for 'ALTER SYSTEM RESET synchronous_standby_names', 'SELECT pg_reload_conf()';
$c->becomes(\&patroni_roles, 'leader, replica, sync_standby', 'Patroni manages all three servers');
$c->becomes(sub { slots_of($c, 2) }, 'backup:false n1:true n3:true', 'with the slots that it expects');
await_writes($c);

my ($candidate) = with_role('sync_standby') =~ /(\d)/;
switch_over($candidate);
await_writes($c);
$c->stop_writers;
for my $i ($c->all)
{
	$c->wait_replayed($i, $candidate) if $i != $candidate;
	is(scalar($c->missing_numbers($i, 'w')), 0, "n$i has every acknowledged row");
}

done_testing();
